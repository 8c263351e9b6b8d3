package kernel

import (
	"math"
	"time"

	"golang.org/x/sys/unix"
)

// MapPopulate is no flag on macOS: pages are read when they are touched.
const MapPopulate = 0

// Exchange swaps two paths in one step, where the file system can.
func Exchange(a, b string) error { return unix.RenamexNp(a, b, unix.RENAME_SWAP) }

// SetUserTimeout ends a TCP connection whose data stay unacknowledged for timeout,
// rounded up to seconds.
func SetUserTimeout(fd uintptr, timeout time.Duration) error {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(math.Ceil(timeout.Seconds())))
}
