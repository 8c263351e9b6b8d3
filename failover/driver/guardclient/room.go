package guardclient

import (
	"github.com/dustin/go-humanize"

	"tripod.dev/tripod/failover/driver"
)

// RoomCheck is the preflight check Room: whether a volume has free space for the database's log,
// and for a new clone beside the present copy. All sizes are bytes; a volume of 0 is not known.
func RoomCheck(volume, free, database int64) driver.Check {
	const remedy = ". Expand the volume, or remove old database copies from the volume's tripod/aside directory"
	c := driver.Check{Name: "Room"}
	switch least := min(1<<30, volume/10); {
	case volume == 0:
	case free < least:
		c.Problem = "less than " + humanize.IBytes(uint64(least)) + " are free on the database volume, so writing the WAL or binlog may soon fail" + remedy
	case free < database:
		c.Problem, c.Advisory = "the volume has too little free space for a future re-clone of this replica from the primary"+remedy, true
	}
	return c
}
