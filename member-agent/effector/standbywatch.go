package effector

import (
	"context"
	"slices"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxWatchedPrimaries bounds the queries of one round, because many primaries wait at once when a cluster is lost.
const maxWatchedPrimaries = 16

// standbyWatch observes the primaries whose commits wait for a standby that does not replicate yet. The hub ends a run's
// outage when it learns that the standby has connected, and at the pace of ticks that would add up to two seconds to the RTO.
// Only one goroutine uses it.
type standbyWatch struct {
	*Effector
	// since is when each primary began to wait.
	since map[key]time.Time
}

// round observes the primaries that began to wait recently, and requests a heartbeat when one can commit.
func (w *standbyWatch) round(ctx context.Context, work *sync.WaitGroup, now time.Time) {
	since, watched := map[key]time.Time{}, 0
	for _, role := range w.grants.roles() {
		if role.GetRole() != agentv1.Role_ROLE_PRIMARY {
			continue
		}
		s := w.replica(keyOf(role.GetDataset()))
		if !s.awaitsStandby() || !w.manages(role) {
			continue
		}
		if since[s.key] = w.since[s.key]; since[s.key].IsZero() {
			since[s.key] = now
		}
		if now.Sub(since[s.key]) <= urgentTicks*w.cfg.Tick && watched < maxWatchedPrimaries {
			watched++
			once(&s.observing, work, func() {
				if w.observe(ctx, s, role); !s.awaitsStandby() {
					w.cfg.Hurry()
				}
			})
		}
	}
	w.since = since
}

// noteWaiting starts the watch after an observation of a primary that waits for a standby.
func (e *Effector) noteWaiting(s *replica) {
	if s.awaitsStandby() {
		e.noteSymptom()
	}
}

// awaitsStandby reports whether the replica was last observed as a primary that waits for a standby which does not replicate.
func (s *replica) awaitsStandby() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest.GetRole() == agentv1.Role_ROLE_PRIMARY &&
		slices.ContainsFunc(s.latest.GetAcknowledges(), func(name string) bool { return !slices.Contains(s.latest.GetStreaming(), name) })
}

// needsFollower reports whether a promoted primary cannot commit until the hub tells its only standby to follow, which the hub does
// after the next heartbeat. The target of a switchover with three replicas waits for two standbys. Its run attaches one of them
// without that heartbeat, and an early command to follow would only compete with that.
func needsFollower(promoted *driver.Observation) bool {
	return len(promoted.Acknowledges) == 1 && !slices.Contains(promoted.Streaming, promoted.Acknowledges[0])
}
