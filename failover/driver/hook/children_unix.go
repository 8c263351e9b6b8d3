//go:build unix

package hook

import (
	"os/exec"
	"syscall"
)

// endWithChildren kills what a command has started when its call is given up: a promotion that
// a fence has interrupted must not go on behind the fence.
func endWithChildren(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
}
