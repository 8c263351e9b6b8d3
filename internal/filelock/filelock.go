// Package filelock keeps a second process out of a directory.
package filelock

import (
	"errors"
	"os"
	"syscall"
)

// ErrLocked means that another process has the lock.
var ErrLocked = syscall.EWOULDBLOCK

// Lock is an exclusive lock. The kernel releases it when the process ends.
type Lock struct{ file *os.File }

// Acquire locks the file at path, which it creates if necessary. It does not wait.
func Acquire(path string) (*Lock, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = file.Close()
		return nil, err
	}
	return &Lock{file}, nil
}

// Close releases the lock. Closing the file alone would not, while a child process shares it between fork and exec.
func (l *Lock) Close() error {
	return errors.Join(syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN), l.file.Close())
}

// Name returns the path of the locked file.
func (l *Lock) Name() string { return l.file.Name() }
