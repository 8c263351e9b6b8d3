package filelock

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

func TestCloseReleasesALockWhoseFileIsShared(t *testing.T) {
	path := filepath.Join(t.TempDir(), "LOCK")
	first, err := Acquire(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Acquire(path); !errors.Is(err, ErrLocked) {
		t.Errorf("a second lock returns %v", err)
	}
	shared, err := syscall.Dup(int(first.file.Fd())) // as fork does
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(shared)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second, err := Acquire(path)
	if err != nil {
		t.Fatalf("after Close: %v", err)
	}
	if err := second.Close(); err != nil {
		t.Error(err)
	}
}
