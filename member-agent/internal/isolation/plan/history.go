package plan

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Reasons of faults.
const (
	ProbeFailed     = "ProbeFailed"
	LogMatched      = "LogMatched"
	Restarted       = "Restarted"
	NodeCondition   = "NodeCondition"
	NodeUnreachable = "NodeUnreachable"
)

const (
	// RecoveryTime is how long a member remains suspect after a symptom. It protects the last member that recovers from
	// the outage of a shared dependency.
	RecoveryTime = 30 * time.Second
	// ReportDelay is the time that a symptom gets to appear in a peer's log or status.
	ReportDelay = 3 * time.Second
	// leaseGrace exceeds the jitter of the kubelet's Lease renewals.
	leaseGrace = 1500 * time.Millisecond
)

// ProbeHistory summarizes the probes of one target.
type ProbeHistory struct {
	// passedAt is the start of the latest successful probe.
	passedAt time.Time
	// firstFailure and lastFailure are the ends of the first and the latest probe of the latest series of failures.
	firstFailure, lastFailure time.Time
	failures                  int32
	problem                   error
}

// Add records the result of a probe.
func (h *ProbeHistory) Add(start, end time.Time, problem error) {
	if problem == nil {
		h.passedAt, h.failures = start, 0
		return
	}
	if h.failures == 0 {
		h.firstFailure = end
	}
	h.failures, h.lastFailure, h.problem = h.failures+1, end, problem
}

// Signal evaluates a pod's probes.
func (h ProbeHistory) Signal(now time.Time, probe *v1alpha1.ProbeSignature) Signal {
	s := Signal{Since: h.firstFailure, HealthyAt: h.passedAt, Suspect: now.Sub(h.lastFailure) < RecoveryTime}
	if h.failures >= probe.Failures {
		s.Reason, s.Cause = ProbeFailed, fmt.Sprintf("GET %s on port %d failed %d times in a row: %.400v", probe.Path, probe.Port, probe.Failures, h.problem)
	}
	return s
}

// Occurrences holds the times of the latest log matches or restarts.
type Occurrences struct {
	times []time.Time
	// reachedAt is when their number within the window reached the threshold.
	reachedAt time.Time
}

// Add records an occurrence.
func (o *Occurrences) Add(now time.Time, rate v1alpha1.FaultRate) {
	if o.times = o.recent(now, rate); len(o.times) < int(rate.Count) {
		o.reachedAt = now
	} else {
		o.times = o.times[1:]
	}
	o.times = append(o.times, now)
}

func (o *Occurrences) recent(now time.Time, rate v1alpha1.FaultRate) []time.Time {
	first, _ := slices.BinarySearchFunc(o.times, now.Add(-time.Duration(rate.WithinSeconds)*time.Second), time.Time.Compare)
	return o.times[first:]
}

// Signal evaluates the occurrences. symptom is the beginning of the cause.
func (o *Occurrences) Signal(now time.Time, rate v1alpha1.FaultRate, reason, symptom string) Signal {
	s := Signal{Since: o.reachedAt, HealthyAt: now.Add(-ReportDelay), Suspect: len(o.recent(now.Add(-RecoveryTime), rate)) > 0}
	if len(o.recent(now, rate)) >= int(rate.Count) {
		s.Reason, s.Cause = reason, fmt.Sprintf("%s at least %d times within %d seconds", symptom, rate.Count, rate.WithinSeconds)
	}
	return s
}

// Liveness is the evidence of whether a node runs. Its times are from the agent's clock, so clock skew has no effect.
type Liveness struct {
	// RenewedAt is when the agent saw the node's Lease change, and RenewInterval is how often the kubelet renews it.
	RenewedAt     time.Time
	RenewInterval time.Duration
	Probes        ProbeHistory
	// StatusUnknown is true if Kubernetes' node controller has set the Ready condition to Unknown.
	StatusUnknown bool
}

// Signal reports a fault only if the Lease and the probes agree. Probes that have never passed prove nothing, because a
// firewall may drop them, so the node controller must then agree too.
func (l Liveness) Signal(now time.Time, timeout time.Duration) Signal {
	h := l.Probes
	overdue := now.Sub(l.RenewedAt) > l.RenewInterval+leaseGrace
	s := Signal{Since: h.firstFailure, Suspect: overdue, HealthyAt: slices.MaxFunc([]time.Time{l.RenewedAt, h.passedAt}, time.Time.Compare)}
	if overdue && h.failures > 1 && h.lastFailure.Sub(h.firstFailure) >= timeout && (!h.passedAt.IsZero() || l.StatusUnknown) {
		s.Reason, s.Cause = NodeUnreachable, fmt.Sprintf("the node's Lease is overdue, and the node does not answer the agent: %.400v", h.problem)
	}
	return s
}

// NeedsProbe is true twice in each renewal interval, continuously while probes fail, and once after another node has
// begun to fail at peerFailure.
func (l Liveness) NeedsProbe(now, peerFailure time.Time) bool {
	h := l.Probes
	if h.passedAt.IsZero() { // A firewall may drop the probes.
		return l.StatusUnknown || now.Sub(h.lastFailure) > l.RenewInterval
	}
	return h.failures > 0 || !h.passedAt.After(peerFailure) || now.Sub(h.passedAt) > l.RenewInterval/2
}
