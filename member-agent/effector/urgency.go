package effector

import (
	"context"
	"sync"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A fault passes from the guard to the examiner, to a heartbeat and to the hub. At the pace of ticks
// each step would add up to a second to the outage, so a primary with symptoms is watched closely.
const (
	urgentRoundsPerTick = 8
	// urgentTicks limits that to the time in which the default thresholds of short faults pass.
	urgentTicks = 10
)

// urgency watches the primaries whose guards show symptoms. Only one goroutine uses it.
type urgency struct {
	*Effector
	// since is when each guard's symptoms began.
	since map[key]time.Time
}

func (e *Effector) watchSymptoms(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	tick := time.NewTicker(e.cfg.Tick / urgentRoundsPerTick)
	defer tick.Stop()
	u, standbys := urgency{Effector: e}, standbyWatch{Effector: e}
	for {
		select {
		case now := <-tick.C:
			u.round(ctx, &work)
			standbys.round(ctx, &work, now)
		case <-ctx.Done():
			return
		}
	}
}

// round examines those primaries and requests a heartbeat. A passive agent replica does so too, even after
// the role has ended, because the fence of a silent guard waits for every agent replica's report.
func (u *urgency) round(ctx context.Context, work *sync.WaitGroup) {
	now, since := time.Now(), map[key]time.Time{}
	for k, n := range u.guards.reporting() {
		status, age := n.report()
		if !showsSymptoms(status, age > u.overdue()) {
			continue
		}
		if since[k] = u.since[k]; since[k].IsZero() {
			since[k] = now
		}
		if now.Sub(since[k]) > urgentTicks*u.cfg.Tick {
			continue
		}
		if role, _, _ := u.grants.primary(k); role != nil {
			s, started := u.replica(k), since[k]
			once(&s.examining, work, func() { examiner{u.Effector}.examineSince(ctx, s, role, started) })
			s.ageFault(now, u.cfg.Tick)
			if u.manages(role) {
				once(&s.reconciling, work, func() { reconciler{u.Effector}.reconcile(ctx, s, role) })
			}
		}
		u.cfg.Hurry()
	}
	u.since = since
}

// showsSymptoms is true for the guard of a present or former primary that is silent or reports a problem.
func showsSymptoms(status *agentv1.GuardStatus, silent bool) bool {
	health := status.GetHealth()
	if status.GetHeldEpoch() == 0 || status.GetStandby() {
		return false
	}
	return silent || health.GetFailedStarts() > 0 || health.GetStorageError() != "" || health.GetSuspended()
}

// overdue is the age at which a report that is due each tick counts as missing.
func (e *Effector) overdue() time.Duration { return e.guardTick() * 3 / 2 }

// guardTick is the interval between a guard's reports, which a short lease reduces.
func (e *Effector) guardTick() time.Duration {
	if paced := time.Duration(e.grants.pace().GetTickMillis()) * time.Millisecond; paced > 0 {
		return min(paced, e.cfg.Tick)
	}
	return e.cfg.Tick
}
