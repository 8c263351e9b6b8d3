package snapshot

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ProbeResult is the outcome of an application's probe.
type ProbeResult struct {
	// Succeeded counts the addresses that pass, and Failures describes each that does not.
	Succeeded int
	Failures  []string
	// Skipped explains why nothing is probed, or is empty.
	Skipped string
	ProbeTimes
}

// ProbeTimes says when an application served, on this leader's wall clock. It serves while one of its addresses passes.
type ProbeTimes struct {
	// PassedAt is when the last passing request was sent.
	PassedAt time.Time
	// PassingSince is when the first response passed after the last outage or change of addresses. It is zero before that.
	PassingSince time.Time
	// Outage is the last outage that this leader has seen.
	Outage ProbeOutage
}

// ProbeOutage is a series of failed requests. End is zero while it lasts.
type ProbeOutage struct {
	Start, End time.Time
	// AfterPass is true if Start is the time of a passing request. Otherwise the outage may have begun earlier.
	AfterPass bool
}

// Passing is true if the application serves at its current addresses.
func (t ProbeTimes) Passing() bool { return !t.PassingSince.IsZero() }

// Failing is true during an outage.
func (t ProbeTimes) Failing() bool { return !t.Outage.Start.IsZero() && t.Outage.End.IsZero() }

// Measurement returns the result of a probe that verifies the application, which is zero until there is one. measured is
// false if the application has no such probe, or if the probe cannot run.
func (s *Snapshot) Measurement(app *v1alpha1.Application) (result ProbeResult, measured bool) {
	if !app.Spec.Probe.MeasuresApplication() {
		return ProbeResult{}, false
	}
	result = s.Probes[Key(app)]
	return result, result.Skipped == ""
}

// WorkloadsRunning is the status of a standby application's workloads in a cluster. It is True for other applications.
func WorkloadsRunning(app *v1alpha1.Application, cluster string) metav1.ConditionStatus {
	running := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionRunning)
	switch {
	case app.Spec.Standby == nil:
		return metav1.ConditionTrue
	case app.Status.Standby == nil || app.Status.Standby.Active != cluster || running == nil:
		return metav1.ConditionFalse
	case running.Reason == "NothingSelected":
		return metav1.ConditionTrue
	}
	return running.Status
}
