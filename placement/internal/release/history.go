package release

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
)

const (
	// historyLimit is the number of revisions that a Placement keeps.
	historyLimit    = 10
	releasedMessage = "revision %d is released to all clusters"
)

// First returns the status of a Placement that becomes staged. Its clusters already have the revision's content.
func First(r v1alpha1.PlacementRevision) *v1alpha1.ReleaseStatus {
	r.Number, r.Phase = 1, v1alpha1.ReleaseSucceeded
	return &v1alpha1.ReleaseStatus{
		Phase: r.Phase, Message: fmt.Sprintf(releasedMessage, 1), TargetRevision: 1, StableRevision: 1, LatestRevision: 1,
		Revisions: []v1alpha1.PlacementRevision{r},
	}
}

// NextNumber returns the number that Record gives to the next revision.
func NextNumber(s *v1alpha1.ReleaseStatus) int64 { return s.Revisions[len(s.Revisions)-1].Number + 1 }

// Record adds the latest revision under the next number. It drops the revisions that were never released, and the
// oldest unused ones beyond the limit. It keeps the baselines of excluded objects, and the revisions in keep.
func Record(s *v1alpha1.ReleaseStatus, r v1alpha1.PlacementRevision, keep ...int64) {
	r.Number, r.Phase = NextNumber(s), v1alpha1.ReleasePending
	needed := slices.Concat(revision.Deployable(s), keep, []int64{s.TargetRevision, s.PreviousRevision, s.MinRevision})
	released := slices.DeleteFunc(s.Revisions, func(old v1alpha1.PlacementRevision) bool {
		return old.Phase == v1alpha1.ReleasePending && !slices.Contains(needed, old.Number)
	})
	excess := len(released) + 1 - historyLimit
	s.Revisions = nil
	for _, old := range released {
		if excess > 0 && !slices.Contains(needed, old.Number) {
			excess--
			continue
		}
		s.Revisions = append(s.Revisions, old)
	}
	s.Revisions, s.LatestRevision = append(s.Revisions, r), r.Number
}
