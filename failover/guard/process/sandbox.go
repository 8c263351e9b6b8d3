package process

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Sandbox separates a guard from children that run as the guard's own user. Decision record 0070
// lists what each mechanism prevents.
type Sandbox struct {
	// Landlock enforces Secret and State, and blocks signals to the guard where the kernel can. It
	// requires LandlockAvailable.
	Landlock bool
	// Secret lists the directories whose files a child cannot read.
	Secret []string
	// State is a directory in which a child can change only the content of subdirectories. A child
	// also cannot create or remove entries in the directories above it.
	State string
}

// Confine makes this process untraceable, and starts all later children in the sandbox. It must be
// called before Run, and only in PID 1: a confined child gets no parent-death signal, so it relies on
// the kernel to kill the PID namespace.
func (s *Supervisor) Confine(sandbox Sandbox) error {
	if os.Getpid() != 1 {
		return errors.New("only PID 1 can confine its children")
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot protect tripod-guard from ptrace: %w", err)
	}
	s.sandbox = &sandbox
	return sandbox.run(func() error { return nil })
}

// run calls fork on a confined thread, whose restrictions a child inherits. The thread ends afterwards.
// Every child gets new Landlock rules, because they refer to inodes and the guard replaces directories.
func (b *Sandbox) run(fork func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() { // Go never ends the main thread, so another thread must do the work.
			defer runtime.UnlockOSThread()
			result <- b.run(fork)
			return
		}
		if err := b.confineThread(); err != nil {
			result <- err
			return
		}
		result <- fork()
	}()
	return <-result
}

func (b *Sandbox) confineThread() error {
	// Without this flag, a setuid binary could become a user that the guard may not kill.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot set no_new_privs: %w", err)
	}
	if err := installSeccompFilter(); err != nil {
		return fmt.Errorf("cannot install the seccomp filter: %w", err)
	}
	if !b.Landlock {
		return nil
	}
	if err := b.enforceLandlock(); err != nil {
		return fmt.Errorf("cannot apply the Landlock rules: %w", err)
	}
	return nil
}
