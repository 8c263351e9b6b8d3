package replicas

import (
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// AbsentFromQuorum returns a standby of the quorum that cannot be compared, or is empty. One that is
// only silent may answer yet.
func AbsentFromQuorum(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) string {
	for _, name := range d.Status.Quorum.Members() {
		_, failed := Failure(s, d, name)
		if det.Unreachable(name) || det.Connected(name) && !Operable(s, det, d, name) || failed ||
			snapshot.Member(d, name) == nil || WhyIncomplete(s, d, name) != "" || WhyGuardRefuses(s, d, name) != "" {
			return name
		}
	}
	return ""
}

// Lossless is true for a target that has every acknowledged write, or can fetch them.
func Lossless(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset, target string) bool {
	return snapshot.InSyncSet(d, target) || slices.Contains(d.Status.Quorum.Members(), target) && AbsentFromQuorum(s, det, d) == ""
}

// QuorumText continues a list of the sync set, or is empty.
func QuorumText(d *v1alpha1.Dataset) string {
	if d.Status.Quorum == nil {
		return ""
	}
	return " and one of " + strings.Join(d.Status.Quorum.Standbys, " ")
}

// NoteLossless records an epoch whose primary is about to begin with every acknowledged write.
func NoteLossless(d *v1alpha1.Dataset) {
	st := &d.Status
	if d.EffectiveProtection() == v1alpha1.ZeroLoss && st.PreviousPrimary != st.Primary && st.CatchUp == nil &&
		st.UnsettledAfter == 0 && st.PromotingRestore() == nil && snapshot.InSyncSet(d, st.Primary) {
		st.LosslessEpochs = append(st.LosslessEpochs[max(0, len(st.LosslessEpochs)+1-snapshot.LosslessEpochsKept):], st.Epoch)
	}
}
