package etcd

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
)

const observeTimeout = 5 * time.Second

// Observe implements driver.Driver.
func (d *Driver) Observe(ctx context.Context, set driver.Dataset) driver.Observation {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	m, err := d.memberOf(ctx, set)
	if err != nil {
		return unknown(err)
	}
	m.refreshChecks(ctx)
	return m.observe(ctx)
}

func unknown(err error) driver.Observation {
	return driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, GuardKnown: true, Message: err.Error()}
}

// refreshChecks repeats the preflight checks when they are due. It repeats failed checks at once, because a role change in
// progress makes them fail.
func (m member) refreshChecks(ctx context.Context) {
	m.mu.Lock()
	due := time.Since(m.checked) > refreshInterval || slices.ContainsFunc(m.checks, func(c driver.Check) bool { return c.Problem != "" && !c.Advisory })
	m.mu.Unlock()
	if !due {
		return
	}
	if state, err := m.Load(ctx); err == nil && state.Phase != "" {
		checks := m.preflight(ctx, state)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.checks, m.checked = checks, time.Now()
	}
}

func (m member) observe(ctx context.Context) driver.Observation {
	state, err := m.Load(ctx)
	if err != nil {
		return unknown(err)
	}
	m.mu.Lock()
	status, checks := mirror.Status{Err: m.attachErr}, m.checks
	m.mu.Unlock()
	if f := m.followerOf(state); f != nil {
		status = f.Status()
	}
	o := describe(state, status)
	if o.Checks = checks; state.Phase == mirror.PhasePrimary {
		heartbeats, err := m.Heartbeats(ctx)
		if err != nil {
			return unknown(err)
		}
		o.Streaming = m.streaming(heartbeats)
		o.CaughtUp = o.Streaming
	}
	return o
}

func describe(s mirror.State, status mirror.Status) driver.Observation {
	o := driver.Observation{Role: driver.RoleNone, State: driver.StateStopped, Epoch: s.Order.Epoch, GuardKnown: true,
		Position: positionOf(s), Copy: driver.CopyEmpty, CopyID: s.CopyID}
	if s.Whole() {
		o.Copy = driver.CopyWhole
	} else if s.Partial {
		o.Copy = driver.CopyPartial
	}
	if s.Phase == mirror.PhasePrimary || s.Phase == mirror.PhasePromoted || s.Phase == mirror.PhaseClosed {
		o.HeldEpoch = s.Order.Epoch
	}
	switch s.Phase {
	case mirror.PhasePrimary, mirror.PhasePromoted:
		// An unopened primary has acknowledged nothing that Awaits lack. Reporting them makes the hub open it even if the run is deleted.
		o.Role, o.State, o.Acknowledges = driver.RolePrimary, driver.StateRunning, s.Awaits
		if s.Phase == mirror.PhasePromoted {
			o.Message = "the clients' role has not been granted the permission to write yet"
		}
	case mirror.PhaseClosed:
		o.State = driver.StateClosed
	case mirror.PhaseFenced, mirror.PhaseRevoked:
		o.State = driver.StateFenced
	case mirror.PhaseDiverged:
		o.State, o.Message = driver.StateDiverged, s.Reason
	case mirror.PhaseRetired:
		o.Message = errRetired.Error()
	case mirror.PhaseReplica:
		o.Role, o.State = driver.RoleReplica, replicaState(s, status)
		if !status.CompleteAt.IsZero() {
			o.LagSeconds = new(int64(time.Since(status.CompleteAt) / time.Second))
		}
		fallthrough
	default:
		if status.Err != nil {
			o.Message = status.Err.Error()
		}
	}
	return o
}

func replicaState(s mirror.State, status mirror.Status) driver.State {
	switch {
	case !status.Watching && !status.Comparing:
		return driver.StateDetached
	case !s.Whole():
		return driver.StateCopying
	case status.Streaming():
		return driver.StateStreaming
	}
	return driver.StateCatchingUp
}

// positionOf counts revisions of the history's origin.
func positionOf(s mirror.State) driver.Position {
	revision := s.Checkpoint.Revision
	if s.ClosedAt != 0 {
		revision = s.ClosedAt
	} else if s.Origin {
		revision = s.StoreRevision
	}
	return driver.Position{Text: strconv.FormatInt(revision, 10), Bytes: revision, Timeline: s.Checkpoint.Timeline}
}

// sighting is a mirror's last heartbeat, and the time at which this process saw it change.
type sighting struct {
	revision int64
	at       time.Time
}

// streaming returns the mirrors whose heartbeat has changed recently.
func (s *session) streaming(heartbeats map[string]int64) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.heartbeats
	s.heartbeats = map[string]sighting{}
	for _, name := range slices.Sorted(maps.Keys(heartbeats)) {
		seen := sighting{heartbeats[name], previous[name].at}
		if previous != nil && seen.revision != previous[name].revision {
			seen.at = time.Now()
		}
		if s.heartbeats[name] = seen; time.Since(seen.at) <= mirror.MaxStreamingLag {
			names = append(names, name)
		}
	}
	return names
}
