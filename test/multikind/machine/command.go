package machine

import (
	"context"
	"os/exec"
	"strconv"

	"tripod.dev/tripod/test/toolbox/rootfs"
)

// Command prepares a command for the namespaces of the machine whose first process has the host PID pid.
func Command(ctx context.Context, toolbox rootfs.Root, pid int, arguments ...string) *exec.Cmd {
	enter := []string{"--target", strconv.Itoa(pid), "--mount", "--uts", "--ipc", "--net", "--pid", "--", "/usr/bin/env", SearchPath}
	return toolbox.Command(ctx, "nsenter", append(enter, arguments...)...)
}
