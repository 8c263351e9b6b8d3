package guard

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// crashWindow is how long a crash counts.
const crashWindow = time.Minute

const (
	// latencySamples is how many test writes the reported latency summarizes.
	latencySamples = 30
	// minReportedLatency keeps the reports of a healthy disk unchanged.
	minReportedLatency = 10 * time.Millisecond
)

// health is what the guard knows of its database's faults. The agent turns it into a diagnosis,
// and the hub decides.
type health struct {
	failedStarts    int32
	startError      string
	crashes         []Instant
	storageError    string
	writing         bool // a test write is under way
	writeBegan      Instant
	slow            bool            // the last test write took more than a tick
	latencies       []time.Duration // of the last test writes
	idle, suspended bool
	starting        bool // an existing primary is starting
	startBegan      Instant
	suspensions     int32 // by the guard, since it started
}

func (h *health) crashed(now Instant) { h.crashes = append(h.crashes, now) }

func (h *health) report(now Instant, tick time.Duration) *agentv1.DatabaseHealth {
	h.crashes = slices.DeleteFunc(h.crashes, func(at Instant) bool { return at.Add(crashWindow) < now })
	var starting time.Duration
	if h.starting {
		starting = time.Duration(now - h.startBegan)
	}
	return &agentv1.DatabaseHealth{
		FailedStarts: h.failedStarts, StartError: h.startError, Crashes: int32(len(h.crashes)),
		StorageError: h.storageError, StorageStalled: h.slow || h.writing && h.writeBegan.Add(tick) < now,
		Idle: h.idle, Suspended: h.suspended, StartingMillis: starting.Milliseconds(), WriteMillis: h.writeLatency().Milliseconds(),
		Suspensions: h.suspensions,
	}
}

func (h *health) writeLatency() time.Duration {
	if len(h.latencies) < latencySamples {
		return 0
	}
	if median := slices.Sorted(slices.Values(h.latencies))[latencySamples/2]; median >= minReportedLatency {
		return median
	}
	return 0
}

// monitor keeps the guard's health up to date.
type monitor struct{ *Guard }

// countStart records the result of a command that starts the database. A start that was
// interrupted, or whose proof ran out, says nothing about the database.
func (g monitor) countStart(ctx context.Context, cmd *agentv1.GuardCommand, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	asPrimary, asReplica := cmd.GetStartPrimary() != nil, cmd.GetStartReplica() != nil
	if asReplica {
		g.health.crashes = nil
	}
	switch {
	case !asPrimary && !asReplica:
	case err == nil:
		g.health.failedStarts, g.health.startError = 0, ""
	case ctx.Err() == nil && (asReplica || g.core.MayBePrimary(g.cfg.Clock())):
		g.health.failedStarts++
		g.health.startError = err.Error()
	}
}

// watchStorage writes to the primary's volumes each tick, because a database without clients does
// not notice a broken disk. After an error or a slow write, it continues in any role until a write
// succeeds within a tick. A disk on which every write is slow thus has one uninterrupted fault.
func (g monitor) watchStorage(ctx context.Context) {
	store, ok := g.parts.Store.(interface{ TestWrite() error })
	if !ok {
		return
	}
	g.everyTickOr(ctx, g.crashed, func() { // a database notices an I/O error first, and crashes
		// A throttled volume grants its budget periodically, so writes at a fixed interval could all find it idle.
		<-time.After(rand.N(g.cfg.Tick / 10))
		var due bool
		g.set(func() {
			due = g.core.MayBePrimary(g.cfg.Clock()) || g.health.storageError != "" || g.health.slow
			if g.health.writing, g.health.writeBegan = due, g.cfg.Clock(); !due {
				g.health.latencies = nil
			}
		})
		if !due {
			return
		}
		var problem string
		if err := errors.Join(store.TestWrite(), g.parts.TestWrite()); err != nil {
			problem = err.Error()
		}
		g.report(func(h *health) bool {
			was, took := h.storageError, time.Duration(g.cfg.Clock()-h.writeBegan)
			h.writing, h.storageError, h.slow = false, problem, took > g.cfg.Tick
			h.latencies = append(h.latencies[max(0, len(h.latencies)+1-latencySamples):], took)
			return was != problem
		})
	})
}

// watchProcesses samples the primary's processes each tick.
func (g monitor) watchProcesses(ctx context.Context) {
	if os.Getpid() != 1 {
		return
	}
	var sampler process.Sampler
	g.everyTick(ctx, func() {
		var idle, suspended bool
		if g.runsAsPrimary() {
			idle, suspended = sampler.Sample()
		}
		g.report(func(h *health) bool {
			was := h.suspended
			h.idle, h.suspended = idle, suspended && g.suspendedSince.IsZero()
			return was != h.suspended
		})
	})
}

// report changes the health, and tells the agents at once if change says that it matters.
func (g monitor) report(change func(*health) bool) {
	var matters bool
	g.set(func() { matters = change(&g.health) })
	if matters {
		g.notify()
	}
}

func (g *Guard) everyTick(ctx context.Context, do func()) { g.everyTickOr(ctx, nil, do) }

func (g *Guard) everyTickOr(ctx context.Context, event <-chan struct{}, do func()) {
	tick := retry.NextTick(g.cfg.Tick)
	for {
		do()
		select {
		case <-tick:
			tick = retry.NextTick(g.cfg.Tick)
		case <-event:
		case <-ctx.Done():
			return
		}
	}
}
