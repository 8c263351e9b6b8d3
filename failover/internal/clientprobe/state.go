package clientprobe

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
)

// state is the history of one application's probe. The Prober's lock guards it.
type state struct {
	uid       types.UID
	probe     v1alpha1.ApplicationProbe
	addresses []*address
	// idleTicks counts the ticks since the last round began.
	idleTicks int
	// started is the number of the last round. Rounds up to decided no longer affect times.
	started, decided int
	// failures counts the consecutive failed rounds, the first of which began at failingSince.
	failures     int
	failingSince time.Time
	times        failover.ProbeTimes
}

// address is the history of one target.
type address struct {
	target
	// decided is the last round whose result was recorded.
	decided   int
	succeeded bool
	failures  int
	lastError string
}

// round is one attempt at each address. It passes when the first address does, and fails when all have failed.
type round struct {
	state     *state
	number    int
	began     time.Time
	addresses []*address
	failed    int
}

// setTargets keeps the history of the targets that remain. What other addresses have answered says nothing about the
// new ones, so the application must pass again.
func (s *state) setTargets(targets []target) {
	if slices.EqualFunc(s.addresses, targets, func(a *address, t target) bool { return a.target == t }) {
		return
	}
	addresses := make([]*address, len(targets))
	for i, t := range targets {
		addresses[i] = &address{target: t}
		if known := slices.IndexFunc(s.addresses, func(a *address) bool { return a.target == t }); known >= 0 {
			addresses[i] = s.addresses[known]
		}
	}
	s.addresses, s.decided, s.times.PassingSince = addresses, s.started, time.Time{}
}

// interval is the number of ticks between rounds. For a probe that measures, it bounds the error: an outage appears to
// begin up to a second early, and to end up to half a second late.
func (s *state) interval() int {
	switch {
	case !s.probe.MeasuresApplication():
		return 4
	case s.failures == 0 && s.times.Passing():
		return 2
	}
	return 1
}

// nextRound counts a tick, and returns a round if one is due.
func (s *state) nextRound(now time.Time) *round {
	if s.idleTicks++; s.idleTicks < s.interval() {
		return nil
	}
	s.idleTicks = 0
	s.started++
	return &round{state: s, number: s.started, began: now, addresses: s.addresses}
}

// record stores the result of one attempt, unless a later round has already answered.
func (r *round) record(a *address, failure string, now time.Time) {
	switch {
	case r.number <= a.decided:
	case failure == "":
		a.decided, a.succeeded, a.failures = r.number, true, 0
	default:
		a.decided, a.failures, a.lastError = r.number, a.failures+1, failure
	}
	if failure != "" {
		r.failed++
	}
	switch {
	case r.number <= r.state.decided:
	case failure == "":
		r.state.passed(r, now)
	case r.failed == len(r.addresses):
		r.state.failed(r)
	}
}

func (s *state) passed(r *round, now time.Time) {
	s.decided, s.failures, s.times.PassedAt = r.number, 0, r.began
	if s.times.Failing() {
		s.times.Outage.End = now
	}
	if !s.times.Passing() {
		s.times.PassingSince = now
	}
}

func (s *state) failed(r *round) {
	s.decided = r.number
	if s.failures++; s.failures == 1 {
		s.failingSince = r.began
	}
	if s.failures != netprobe.FailureThreshold {
		return
	}
	s.times.PassingSince, s.times.Outage = time.Time{}, failover.ProbeOutage{Start: s.failingSince}
	if !s.times.PassedAt.IsZero() {
		s.times.Outage = failover.ProbeOutage{Start: s.times.PassedAt, AfterPass: true}
	}
}

func (s *state) result() (result failover.ProbeResult, known bool) {
	result.ProbeTimes = s.times
	for _, a := range s.addresses {
		if a.failures >= netprobe.FailureThreshold {
			result.Failures = append(result.Failures, a.address.String()+": "+a.lastError)
		} else if a.succeeded {
			result.Succeeded++
		}
	}
	return result, result.Succeeded+len(result.Failures) == len(s.addresses)
}
