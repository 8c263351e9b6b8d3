package effector_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A killed process loses no write, so this test asks the kernel which pages a power loss would take.
func TestMySQLStandbyFlushesBeforeItAcknowledges(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2").form()
	must(t, f.root("north-2").Exec(t.Context(), "SET GLOBAL max_relay_log_size = 4096, GLOBAL relay_log_purge = OFF"))
	client, checked := f.client("north-1"), map[string]bool{}
	for n := range 100 {
		before, _ := filepath.Glob(f.volume("north-2", "data", "relay.0*"))
		must(t, f.transfer(t.Context(), client, ""))
		for _, path := range before {
			if checked[path] = true; unflushedPages(t, path) > 0 {
				t.Fatalf("transfer %d was acknowledged before %s was flushed", n, filepath.Base(path))
			}
		}
	}
	if len(checked) < 5 {
		t.Errorf("the relay log had only %d files, so too few rotations were tested", len(checked))
	}
}

func unflushedPages(t *testing.T, path string) uint64 {
	file, err := os.Open(path)
	must(t, err)
	defer file.Close()
	var pages unix.Cachestat_t
	if err = unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &pages, 0); errors.Is(err, unix.ENOSYS) {
		t.Skip("the system call cachestat needs Linux 6.5")
	}
	must(t, err)
	return pages.Dirty + pages.Writeback
}
