package effector

import (
	"context"
	"sync"
	"time"

	"tripod.dev/tripod/internal/retry"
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

// watchSymptoms runs frequent rounds while a primary has symptoms or waits for a standby. Otherwise it sleeps until one is
// reported, or until a guard's report is overdue.
func (e *Effector) watchSymptoms(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	u, standbys := urgency{Effector: e}, standbyWatch{Effector: e}
	for {
		next, symptoms := u.round(ctx, &work), e.symptoms
		if standbys.round(ctx, &work, time.Now()); len(u.since)+len(standbys.since) > 0 {
			next, symptoms = e.cfg.Tick/urgentRoundsPerTick, nil
		}
		select {
		case <-time.After(next):
		case <-symptoms:
		case <-ctx.Done():
			return
		}
	}
}

func (e *Effector) noteSymptom() {
	select {
	case e.symptoms <- struct{}{}:
	default:
	}
}

// round examines those primaries and requests a heartbeat. A passive agent replica does so too, even after
// the role has ended, because the fence of a silent guard waits for every agent replica's report.
// It returns a time within which no other guard's report can become overdue.
func (u *urgency) round(ctx context.Context, work *sync.WaitGroup) (next time.Duration) {
	now, since, overdue := time.Now(), map[key]time.Time{}, u.overdue()
	next = retry.UntilTick(u.guardTick())
	for k, n := range u.guards.reporting() {
		status, age := n.report()
		if !showsSymptoms(status, age >= overdue) {
			if showsSymptoms(status, true) {
				next = min(next, overdue-age)
			}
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
	return next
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
