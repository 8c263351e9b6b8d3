package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func dirtyPages(t *testing.T, path string) uint64 {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var pages unix.Cachestat_t
	if err := unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &pages, 0); errors.Is(err, unix.ENOSYS) {
		t.Skip("the system call cachestat needs Linux 6.5")
	} else if err != nil {
		t.Fatal(err)
	}
	return pages.Dirty
}

func TestFlushEachFileLeavesNoDirtyPages(t *testing.T) {
	volume, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	table := filepath.Join(volume, "mysql", "help_topic.MAD")
	// Opening the FIFO would block, and opening the symbolic link "loop" would fail.
	if err := errors.Join(os.Mkdir(filepath.Dir(table), 0o700), os.WriteFile(table, make([]byte, 1<<16), 0o600), os.Symlink(volume, link),
		unix.Mkfifo(filepath.Join(volume, "fifo"), 0o600), os.Symlink("loop", filepath.Join(volume, "loop"))); err != nil {
		t.Fatal(err)
	}
	if err := FlushEachFile(link); err != nil {
		t.Fatal(err)
	}
	if pages := dirtyPages(t, table); pages != 0 {
		t.Errorf("%s has %d dirty pages after the flush", table, pages)
	}
}

func TestFlushEachFileReportsAMissingDirectory(t *testing.T) {
	if err := FlushEachFile(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want %v", err, fs.ErrNotExist)
	}
}
