package guard

import (
	"context"
	"time"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// watchInterval is how often the watch acts on a primary without a valid proof. It is far below the margin.
	watchInterval = 25 * time.Millisecond
	// standbyWatchInterval is how often the watch checks that a standby has not become writable.
	standbyWatchInterval = 200 * time.Millisecond
)

// suspender is implemented by Processes that can pause a database.
type suspender interface {
	// SuspendAll stops everything but the guard, as SIGSTOP does. After false, the database may still run.
	SuspendAll() bool
	ResumeAll()
}

// watch is the enforcement: nothing else has to work for it to stop a primary. It sleeps until the primary's deadline.
func (g *Guard) watch(ctx context.Context) {
	alarm := g.cfg.newAlarm()
	defer alarm.close()
	g.set(func() { g.enforcing = true })
	defer g.set(func() { g.enforcing = false })
	for {
		g.enforce()
		select {
		case <-alarm.at(g.nextCheck()):
		case <-g.rearm:
		case <-ctx.Done():
			return
		}
	}
}

// nextCheck is when the watch must act unless a proof or a command comes first.
func (g *Guard) nextCheck() Instant {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch now := g.cfg.Clock(); {
	case g.core.Mode() == primary && g.core.MayBePrimary(now) && g.suspendedSince.IsZero():
		return g.core.Deadline()
	case g.core.Mode() == primary || !g.suspendedSince.IsZero():
		return now.Add(watchInterval)
	default:
		return now.Add(retry.UntilTick(standbyWatchInterval))
	}
}

func (g *Guard) enforce() {
	if !g.suspendOrResume() {
		g.kill("the database was stopped because its lease expired, and it could not be suspended")
		return
	}
	g.mu.Lock()
	kill, reason := g.core.Check(g.cfg.Clock())
	standby := g.core.Mode() == agentv1.DatabaseMode_DATABASE_MODE_REPLICA
	g.mu.Unlock()
	if standby {
		// A replica that someone promoted behind the guard's back is a writer.
		if writable, err := g.parts.Engine.Writable(); err == nil && writable && g.mode() == agentv1.DatabaseMode_DATABASE_MODE_REPLICA {
			kill, reason = true, "the standby was stopped because it became writable although the hub had not promoted it"
		}
	}
	if kill {
		g.kill(reason)
	}
}

// suspendOrResume keeps a primary suspended between the end of its short lease and the next proof (decision 0077). It repeats
// the signal, because the worker may start processes. It is false if the primary must be killed instead.
func (g *Guard) suspendOrResume() bool {
	processes, can := g.parts.Processes.(suspender)
	if !can {
		return true
	}
	g.signalling.Lock()
	defer g.signalling.Unlock()
	g.mu.Lock()
	now, since, stopped := g.cfg.Clock(), g.suspendedSince, g.core.Mode() != primary
	suspend, resume := g.core.suspends(now), !since.IsZero() && (stopped || g.core.MayBePrimary(now))
	if suspend && since.IsZero() {
		g.suspendedSince = time.Now()
		g.health.suspensions++
	} else if resume {
		g.suspendedSince = time.Time{}
	}
	g.mu.Unlock()
	switch {
	case suspend:
		return processes.SuspendAll()
	case resume:
		processes.ResumeAll() // after a kill, this reaches only the guard's own tools
		g.cfg.Log.Warn("the primary was suspended while its lease was not renewed", "dataset", g.cfg.Identity.Key(),
			"elapsed", time.Since(since), "resumed", !stopped)
	}
	return true
}

// runsAsPrimary is true for a primary that the guard has not suspended.
func (g *Guard) runsAsPrimary() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.core.Mode() == primary && g.suspendedSince.IsZero()
}
