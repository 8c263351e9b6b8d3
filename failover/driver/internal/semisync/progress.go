package semisync

import (
	"cmp"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/eta"
)

// assumedSpeed is how many transactions per second a standby is assumed to receive until its speed is measured.
const assumedSpeed = 500

// standbyProgress is what a primary's driver remembers of the standbys' reports.
type standbyProgress struct {
	mu         sync.Mutex
	backlogs   backlogs
	estimators map[string]*eta.Estimator
}

// observe adds the stalled standbys to a primary's observation, and the time that each standby needs to catch up.
// The hub delays a switchover while that time, together with the target's replay, is too long.
func (p *standbyProgress) observe(o *driver.Observation, received map[string]int64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.SupportsQuorum {
		p.backlogs, o.Stalled = p.backlogs.next(received, now)
	}
	before := p.estimators
	p.estimators, o.Send = map[string]*eta.Estimator{}, map[string]time.Duration{}
	for name, count := range received {
		p.estimators[name] = cmp.Or(before[name], &eta.Estimator{})
		o.Send[name] = p.estimators[name].Left(eta.Sample{At: now, Done: count, Goal: o.Position.Bytes - caughtUpTransactions}, assumedSpeed)
	}
}
