// Package podexectest runs a pod's commands as local processes.
package podexectest

import (
	"context"
	"io"
	"os/exec"
)

// Exec implements podexec.Pod.Exec. As in Kubernetes, the end of ctx does not kill the process, which exits at the end of its input.
func Exec(ctx context.Context, command []string, stdin io.Reader, stdout, stderr io.Writer) error {
	process := exec.Command(command[0], command[1:]...)
	process.Stdout, process.Stderr = stdout, stderr
	input, err := process.StdinPipe()
	if err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(input, stdin) // The process may exit first.
		input.Close()
	}()
	exited := make(chan error, 1)
	go func() { exited <- process.Wait() }()
	select {
	case err := <-exited:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
