package release

import (
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxRetained limits the former revisions of one cluster. Only a series of failed releases can reach it.
const maxRetained = 8

// Retention is what Retain needs to know about a Placement's objects.
type Retention interface {
	// Keeps reports whether an entry would keep any object in its cluster.
	Keeps(v1alpha1.RetainedRevision) bool
	// Progress describes a cluster under the committed status. replaced means that all objects are applied and the changed
	// workloads are healthy. drained means that no workload of a draining revision receives requests.
	Progress(cluster string) (replaced, drained bool)
}

// Retain implements invariant P15: the objects of a cluster's former revision stay until their replacements serve and
// the old pods are drained. Call it after Assign, with the committed status. It returns after how long it must be called
// again, or 0 if only an event can change the result.
func (s Step) Retain(committed *v1alpha1.ReleaseStatus, objects Retention, timers *Timers) (wait time.Duration) {
	var retained []v1alpha1.RetainedRevision
	drainingSince := map[string]time.Time{}
	for _, c := range s.Fleet {
		entries := committed.RetainedIn(c.Name)
		switch moved := s.formerRevisions(committed, c); {
		case c.Idle:
			continue
		case len(moved) > 0:
			entries = s.afterMove(entries, moved, c)
		case len(entries) > 0 && c.Unavailable == "":
			since, known := timers.drainingSince[c.Name]
			if !known || !hasState(entries, v1alpha1.RetainedDraining) {
				since = s.Now
			}
			rest := s.remaining(since, DeadlineSeconds(s.Policy))
			if entries = s.advanceRetained(entries, objects, rest <= 0); hasState(entries, v1alpha1.RetainedDraining) && rest > 0 {
				drainingSince[c.Name], wait = since, rest
			}
		}
		entries = slices.DeleteFunc(entries, func(r v1alpha1.RetainedRevision) bool { return !objects.Keeps(r) })
		retained = append(retained, entries[max(0, len(entries)-maxRetained):]...)
	}
	s.Retained, timers.drainingSince = retained, drainingSince
	return wait
}

func hasState(entries []v1alpha1.RetainedRevision, state v1alpha1.RetainedState) bool {
	return slices.ContainsFunc(entries, func(r v1alpha1.RetainedRevision) bool { return r.State == state })
}

// formerRevisions returns the revision and the candidate that a cluster loses with this step.
func (s Step) formerRevisions(committed *v1alpha1.ReleaseStatus, c Cluster) (former []v1alpha1.RetainedRevision) {
	base, next := s.AssignedTo(c.Name), s.CandidateIn(c.Name)
	if had := committed.AssignedTo(c.Name); had != 0 && had != base {
		former = append(former, v1alpha1.RetainedRevision{Cluster: c.Name, Revision: had, State: v1alpha1.RetainedServing})
	}
	if had := committed.CandidateIn(c.Name); had != nil && had.Revision != base && (next == nil || next.Revision != had.Revision) {
		former = append(former, v1alpha1.RetainedRevision{Cluster: c.Name, Revision: had.Revision, State: v1alpha1.RetainedCanary})
	}
	return former
}

func (s Step) afterMove(entries, moved []v1alpha1.RetainedRevision, c Cluster) []v1alpha1.RetainedRevision {
	base := s.AssignedTo(c.Name)
	stillServes := slices.Contains(entries, v1alpha1.RetainedRevision{Cluster: c.Name, Revision: base, State: v1alpha1.RetainedServing})
	if c.Unavailable != "" && hasState(entries, v1alpha1.RetainedServing) && !stillServes {
		return entries // The cluster may never have received the revision that it loses, and must not start it when it returns.
	}
	entries = slices.DeleteFunc(entries, func(r v1alpha1.RetainedRevision) bool { return r.Revision == base })
	for _, r := range moved {
		if r.State == v1alpha1.RetainedServing && stillServes { // This is a rollback to workloads that never stopped.
			r.State = v1alpha1.RetainedDraining
		}
		if !slices.ContainsFunc(entries, func(other v1alpha1.RetainedRevision) bool { return other.Revision == r.Revision }) {
			entries = append(entries, r)
		}
	}
	return entries
}

// advanceRetained gives up a drain that is overdue, because it would otherwise keep the pods of a failed release running.
func (s Step) advanceRetained(entries []v1alpha1.RetainedRevision, objects Retention, overdue bool) []v1alpha1.RetainedRevision {
	switch replaced, drained := objects.Progress(entries[0].Cluster); {
	case replaced && hasState(entries, v1alpha1.RetainedServing):
		for i, r := range entries {
			if r.State == v1alpha1.RetainedServing {
				entries[i].State = v1alpha1.RetainedDraining
			}
		}
	case replaced && drained:
		return nil
	case overdue:
		return slices.DeleteFunc(entries, func(r v1alpha1.RetainedRevision) bool { return r.State == v1alpha1.RetainedDraining })
	}
	return entries
}
