package testevents

import (
	"bufio"
	"errors"
	"io"
	"os/exec"
)

// Run runs a command and passes its standard output and standard error to read, which must read them to the end.
func Run(command *exec.Cmd, read func(io.Reader) error) error {
	output, input := io.Pipe()
	command.Stdout, command.Stderr = input, input
	done := make(chan error, 1)
	go func() { done <- read(output) }()
	err := command.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // The command has succeeded, and a daemon that it started still has the pipe open.
	}
	return errors.Join(err, input.Close(), <-done)
}

// Lines calls visit for each line of a stream, however long it is. A line includes its newline.
func Lines(stream io.Reader, visit func(line string)) error {
	lines := bufio.NewReader(stream)
	for {
		line, err := lines.ReadString('\n')
		if line != "" {
			visit(line)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
