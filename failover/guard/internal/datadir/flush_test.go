package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/pagecache"
)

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
	if pages := pagecache.Unflushed(t, table); pages != 0 {
		t.Errorf("%s has %d unflushed pages after the flush", table, pages)
	}
}

func TestFlushEachFileReportsAMissingDirectory(t *testing.T) {
	if err := FlushEachFile(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want %v", err, fs.ErrNotExist)
	}
}
