// Package pagecache tells a test which data a power loss would destroy.
package pagecache

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Unflushed returns the number of a file's pages that have not reached the disk. It skips the test on a kernel that cannot tell.
func Unflushed(t *testing.T, path string) uint64 {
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
	return pages.Dirty + pages.Writeback
}
