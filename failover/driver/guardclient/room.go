package guardclient

import (
	"github.com/dustin/go-humanize"

	"tripod.dev/tripod/failover/driver"
)

// RoomCheck is the preflight check Room: whether a volume has free space for the database's log,
// and for a new clone beside the present copy. All sizes are bytes; a volume of 0 is not known.
func RoomCheck(volume, free, database int64) driver.Check {
	const remedy = ": enlarge the volume, or remove the old data that is saved in its directory tripod/aside"
	c := driver.Check{Name: "Room"}
	switch least := min(1<<30, volume/10); {
	case volume == 0:
	case free < least:
		c.Problem = "less than " + humanize.IBytes(uint64(least)) + " are free for the WAL or binlog" + remedy
	case free < database:
		c.Problem, c.Advisory = "there is not enough free space to re-clone this replica"+remedy, true
	}
	return c
}
