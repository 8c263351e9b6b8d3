package phases

import (
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/fence"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// paused is the phase of a run that cannot continue automatically.
type paused struct{ *runstate.Step }

// advance resumes the run when the cause is gone, or when a user resumes it.
func (x paused) advance() {
	why := whyPauseEnds(x.Case)
	if why == "" {
		switch x.Committed.Run.Status.Reason {
		case snapshot.ReasonLossGrown:
			x.resumeOnSource()
		case snapshot.ReasonRefused:
			abandonTarget(x.Step)
		}
		return
	}
	if x.Committed.Run.Status.Reason == snapshot.ReasonBreaker && !x.Detection.Automatic() {
		x.Status().Automatic = false // a user has decided
	}
	for _, a := range runstate.PendingActions(x.Step, v1alpha1.StepResume) { // an action ends only one pause
		x.RecordAction(a)
	}
	if x.Committed.Run.Status.Reason == snapshot.ReasonHookFailed {
		x.AdoptFixedHooks(x.Committed.Run)
	}
	if st := x.Status(); st.Reason == snapshot.ReasonRefused && st.ResumePhase == v1alpha1.RunPromoting {
		for i := range st.Datasets {
			if d := x.Committed.Dataset(st.Datasets[i].Name); d != nil && x.TraitsOf(d).FromBackup {
				st.Datasets[i].ResumedRefusals++
			}
		}
	}
	x.Resume(why)
}

// whyPauseEnds explains why a paused run may continue, or is empty.
func whyPauseEnds(c *runstate.Case) string {
	st := c.Committed.Run.Status
	if (st.Reason == snapshot.ReasonLossGrown || st.Reason == snapshot.ReasonBreaker) && fence.StatementDecides(c) {
		return "operators have declared the region lost"
	}
	switch st.Reason {
	case snapshot.ReasonFenceUnproven:
		return fence.WhyProvableNow(c)
	case snapshot.ReasonBreaker:
		if breakerClosed(c) {
			return "the circuit breaker has closed"
		}
	case snapshot.ReasonTargetLost:
		for _, rd := range st.Datasets {
			d := c.Committed.Dataset(rd.Name)
			if d != nil && !replicas.Operable(c.Snapshot, c.Detection, d, rd.Target) || targetDeclaredLost(c, rd.Target) {
				return ""
			}
		}
		return "the target cluster is connected again"
	case snapshot.ReasonLossGrown:
		if fence.StorageResynchronized(c) {
			return "the target's storage is synchronized again"
		}
		if len(c.Committed.Datasets) == 1 && fence.NeverOpened(c, c.Committed.Datasets[0]) {
			return "the fenced replica has never accepted a write, so no data is lost"
		}
		if slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Run == c.Committed.Run.Name && comparable(c, d) }) {
			return "all synchronous standbys are available again, so the run can find the standby that has the latest writes"
		}
	}
	if answers := c.CountResumes(); answers.Enough {
		return "approved by " + answers.Describe()
	}
	return ""
}

// breakerClosed is true when an automatic failover could start again. A silent cluster may still turn out to be lost.
func breakerClosed(c *runstate.Case) bool {
	return c.Detection.Automatic() && !slices.ContainsFunc(c.Fleet.Clusters, func(cluster detection.Cluster) bool {
		return !cluster.ExpectedDown && c.Detection.Classes[cluster.Name] == detection.Silent
	})
}
