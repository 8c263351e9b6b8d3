package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"tripod.dev/tripod/test/toolbox/debian"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

// enterCommand is the second half of run, in the new mount namespace.
const enterCommand = "enter"

// exitCode is the failure of the program that run started, which has printed its own message.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit status %d", int(c)) }

func run(ctx context.Context, cache rootfs.Cache, sets []debian.Set, argv []string) error {
	if os.Geteuid() != 0 {
		return errors.New("a mount namespace needs root; use sudo")
	}
	if directory, err := os.Getwd(); err != nil || strings.HasPrefix(directory, "/usr/") || strings.HasPrefix(directory, "/etc/") {
		return errors.Join(err, fmt.Errorf("the toolbox hides %s; move the checkout out of /usr and /etc", directory))
	}
	root, err := cache.Ensure(ctx, report, sets...)
	if err != nil {
		return err
	}
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if !rootfs.Inside() {
		goRoot, _ := exec.CommandContext(ctx, "go", "env", "GOROOT").Output() // a program that needs Go reports its absence
		command = exec.CommandContext(ctx, "/proc/self/exe", append([]string{enterCommand, string(root)}, argv...)...)
		// Go makes every mount of the new namespace private.
		command.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
		command.Env = append(os.Environ(), rootfs.CacheVariable+"="+string(cache), debian.MirrorVariable+"="+debian.Mirror(ctx))
		command.Env = append(command.Env, rootfs.Environment(strings.TrimSpace(string(goRoot)))...)
	}
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	err = command.Run()
	if exited, ok := errors.AsType[*exec.ExitError](err); ok {
		return exitCode(max(exited.ExitCode(), 1))
	}
	return err
}

func enter(root rootfs.Root, argv []string) error {
	own, err := os.Readlink("/proc/self/ns/mnt")
	parent, parentErr := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", os.Getppid()))
	if err != nil || parentErr != nil || own == parent || !rootfs.Inside() {
		return errors.Join(err, parentErr, errors.New("enter would hide the host's /usr; use toolbox run"))
	}
	if err := root.MountForTests(); err != nil {
		return err
	}
	program, err := exec.LookPath(argv[0])
	if err != nil {
		return err
	}
	return syscall.Exec(program, argv, os.Environ())
}
