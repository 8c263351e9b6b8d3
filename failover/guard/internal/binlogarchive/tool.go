package binlogarchive

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Tool describes a binary of the database that ends with the archiver, and gets none of its environment except the library path.
func Tool(ctx context.Context, programs, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(programs, name), args...)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}, time.Minute
	return cmd
}

// maxLogBytes is how much of a tool's log is kept, and maxErrorLines how much of that an error quotes.
const maxLogBytes, maxErrorLines = 64 << 10, 5

// Run returns the end of a tool's standard error.
func Run(cmd *exec.Cmd) (string, error) {
	var log []byte
	cmd.Stderr = writerFunc(func(p []byte) (int, error) {
		log = append(log[max(0, len(log)-maxLogBytes):], p...)
		return len(p), nil
	})
	if err := cmd.Run(); err != nil {
		lines := strings.Split(strings.TrimSpace(string(log)), "\n")
		return "", fmt.Errorf("%s failed (%w): %s", filepath.Base(cmd.Path), err, strings.Join(lines[max(0, len(lines)-maxErrorLines):], "; "))
	}
	return string(log), nil
}
