package kernel

import (
	"time"

	"golang.org/x/sys/unix"
)

// MapPopulate is the flag of mmap that reads the whole file at once.
const MapPopulate = unix.MAP_POPULATE

// Exchange swaps two paths in one step, where the file system can.
func Exchange(a, b string) error {
	return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
}

// SetUserTimeout ends a TCP connection whose data stay unacknowledged for timeout.
func SetUserTimeout(fd uintptr, timeout time.Duration) error {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
}
