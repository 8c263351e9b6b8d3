package postgresql

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"tripod.dev/tripod/failover/driver"
)

// These speeds, in bytes per second, are assumed until the real ones are measured.
const assumedLine, assumedReplay = 1 << 20, 64 << 20

func size(bytes int64) string { return humanize.IBytes(uint64(max(0, bytes))) }

func timeLeft(left time.Duration) string {
	if left >= driver.Never {
		return "but is currently making no progress"
	}
	return fmt.Sprintf("about %v left", max(time.Second, left.Round(time.Second)))
}
