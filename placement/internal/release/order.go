package release

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// ApplicationOf returns the entries of a Placement in an order's spec and status. Each is nil if it does not exist.
func ApplicationOf(o *v1alpha1.ReleaseOrder, p *v1alpha1.Placement) (*v1alpha1.ReleaseApplication, *v1alpha1.ReleaseApplicationStatus) {
	for i, app := range o.Spec.Applications {
		switch key := releaseorder.PlacementOf(o, app); {
		case key.Namespace != p.Namespace || key.Name != p.Name:
		case i < len(o.Status.Applications):
			return &app, &o.Status.Applications[i]
		default:
			return &app, nil
		}
	}
	return nil, nil
}

// MayReserve reports whether a free Placement must reserve itself for an order. An order that has planned its steps
// reserves no further Placement, not even a re-created one.
func MayReserve(o *v1alpha1.ReleaseOrder, p *v1alpha1.Placement) bool {
	app, planned := ApplicationOf(o, p)
	return app != nil && planned == nil && o.Status.StartedAt != nil && !o.Status.Finished() &&
		!p.Status.Release.InProgress() && releaseorder.CheckPlacement(o, *app, p) == nil
}

// NeedsOrder reports whether only a ReleaseOrder may change a Placement's assignments.
func NeedsOrder(s *v1alpha1.ReleaseStatus) bool {
	return s.Order != nil || s.Phase == v1alpha1.ReleaseHalted
}

// LacksRejection reports whether a Placement that is reserved for an order has yet to record the order's rejection.
// The stable revision is never marked, because a rollback must be able to return to it.
func LacksRejection(s *v1alpha1.ReleaseStatus, o *v1alpha1.ReleaseOrder) bool {
	return o.Status.RejectedBy != "" && s.TargetRevision != s.StableRevision && s.Revision(s.TargetRevision).RejectedBy == ""
}

// Follow reserves the Placement p for an order, copies the order's assignments, and frees the Placement when the order
// has finished. If the Placement is reserved, o must be that order, or nil if the order was deleted. It must not be
// older than in any earlier call. Call Assign afterwards.
func (s Step) Follow(o *v1alpha1.ReleaseOrder, p *v1alpha1.Placement) {
	if o == nil {
		if s.Order != nil {
			free(s, v1alpha1.ReleaseAborted, "the order was deleted")
		}
		return
	}
	app, planned := ApplicationOf(o, p)
	if s.Order == nil {
		if !MayReserve(o, p) || s.Revision(app.Revision) == nil {
			return
		}
		s.Order = &v1alpha1.ReleaseOrderReference{Namespace: o.Namespace, Name: o.Name, UID: o.UID}
		s.TargetRevision, s.Stages, s.SkipUnavailable = app.Revision, nil, false
	}
	if LacksRejection(s.ReleaseStatus, o) {
		s.Revision(s.TargetRevision).RejectedBy = o.Status.RejectedBy
	}
	if planned != nil {
		// The minimum falls again if the order cancels its point of no return before the Job has started.
		s.MinRevision, s.Clusters = max(ptr.Deref(planned.InitialMinRevision, s.MinRevision), planned.MinRevision), nil
		for _, c := range planned.Clusters {
			s.Clusters = append(s.Clusters, *c.ClusterRevision.DeepCopy())
		}
	}
	if o.Status.Finished() {
		s.Assign()
		free(s, o.Status.Phase, o.Status.Message)
		return
	}
	s.set(v1alpha1.ReleaseProgressing, "revision %d is controlled by ReleaseOrder %s/%s (%s)", o.Namespace, o.Name, o.Status.Message)
}

func free(s Step, result v1alpha1.ReleasePhase, cause string) {
	name := s.Order.Namespace + "/" + s.Order.Name
	s.Order = nil
	allRun := func(number int64) bool {
		return number >= s.MinRevision && !slices.ContainsFunc(s.Clusters, func(c v1alpha1.ClusterRevision) bool {
			return c.Revision != number || c.Candidate != nil
		})
	}
	switch {
	case result == v1alpha1.ReleaseSucceeded || len(s.Clusters) > 0 && allRun(s.TargetRevision):
		s.MinRevision = min(s.MinRevision, s.TargetRevision)
		s.succeed()
	case allRun(s.StableRevision):
		s.set(result, "revision %d was not released by ReleaseOrder %s, and the clusters keep revision %d (%s)", name, s.StableRevision, cause)
	default:
		s.set(result, "revision %d was not released completely, and ReleaseOrder %s has ended (%s). "+
			"The clusters keep their revisions until you create another ReleaseOrder", name, cause)
		// Joining clusters get the target, so it must not be a revision that was refused or rolled back.
		if usable := append(s.RevisionsInUse(), s.MinRevision); s.TargetRevision < s.MinRevision || !slices.Contains(usable, s.TargetRevision) {
			s.TargetRevision = slices.Max(usable)
		}
		s.Phase, s.Revision(s.TargetRevision).Phase = v1alpha1.ReleaseHalted, v1alpha1.ReleaseHalted
	}
}

// KeptAssignment returns a cluster's assignment while NeedsOrder is true.
func KeptAssignment(s *v1alpha1.ReleaseStatus, cluster string) v1alpha1.ClusterRevision {
	joining := max(s.StableRevision, s.MinRevision) // The target of a running order may not be approved yet.
	if s.Phase == v1alpha1.ReleaseHalted {
		joining = s.TargetRevision
	}
	return v1alpha1.ClusterRevision{Cluster: cluster, Revision: cmp.Or(s.AssignedTo(cluster), joining), Candidate: s.CandidateIn(cluster)}
}
