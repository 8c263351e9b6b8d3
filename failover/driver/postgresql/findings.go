package postgresql

import (
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/eta"
)

// findings are what calls have found for later observations, by dataset.
type findings struct {
	mu      sync.Mutex
	records map[string]*record
}

type record struct {
	diverged *driver.Diverged // until a resynchronisation went well
	// account is what the last resynchronisation measured. It is told before anything is
	// taken back, and after.
	account string
	failure string // see noteOutcome
	work    eta.Estimator
	checks  []driver.Check
	logins  acceptedLogins
	// inspection is as of the last observation that reached the database.
	inspection inspection
	size       int64 // of the database, as of sized
	sized      time.Time
}

func newFindings() *findings { return &findings{records: map[string]*record{}} }

// record lets use read and change a dataset's record. use must not block.
func (fs *findings) record(key string, use func(*record)) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.records[key] == nil {
		fs.records[key] = &record{}
	}
	use(fs.records[key])
}
