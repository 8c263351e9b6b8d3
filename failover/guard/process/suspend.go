package process

import (
	"os"
	"syscall"
	"time"
)

// forkTimeout is how long SuspendAll waits for a fork. It is well below the margin of a short lease.
const forkTimeout = 40 * time.Millisecond

// SuspendAll sends SIGSTOP to every other process of the container. The kernel does that atomically, also for a process that is
// being forked. It is false unless this process is PID 1.
func (s *Supervisor) SuspendAll() bool {
	if os.Getpid() != 1 {
		return false
	}
	// Go forks with vfork. A child that was stopped before its exec would block a thread that the garbage collector waits for.
	for deadline := time.Now().Add(forkTimeout); !s.mu.TryLock(); <-time.After(time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	defer s.mu.Unlock()
	return syscall.Kill(-1, syscall.SIGSTOP) == nil
}

// ResumeAll undoes SuspendAll.
func (s *Supervisor) ResumeAll() {
	if os.Getpid() == 1 {
		_ = syscall.Kill(-1, syscall.SIGCONT) // it fails only if no process is left
	}
}
