package cryptfile

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Reserve is the free space that these files leave to the store, which stops growing at 64 MiB.
const Reserve = 256 << 20

// Room says why the disk of a folder must not take so many more bytes; nil if it may.
func Room(folder string, bytes int64) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(folder, &disk); err != nil {
		return fmt.Errorf("cannot determine the free disk space of %s: %w", folder, err)
	}
	if free := disk.Bavail * uint64(disk.Bsize); free < uint64(Reserve+bytes) {
		return fmt.Errorf("the disk of directory %s is nearly full (%d MiB free; %d MiB must stay free for the hub's database). Free some space",
			folder, free>>20, Reserve>>20)
	}
	return nil
}
