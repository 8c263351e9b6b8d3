package replicas

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A new primary waits for a standby from its first write on (docs/decisions/0007). Only a failover may
// continue without one, and only if the dataset does not require two replicas.

// A replica can catch up within half a second if it lacks at most QuickBytes of WAL or quickTransactions
// of the binlog, and replays what it has within quickReplay.
const (
	QuickBytes        = 4 << 20
	quickTransactions = 1000
	quickReplay       = 500 * time.Millisecond
)

// ChooseFirstStandby returns the third replica that the coming primary waits for. Without one, FirstStandbys
// falls back to the old primary if a standby is required.
func ChooseFirstStandby(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) *v1alpha1.FirstStandby {
	st, traits := d.Status, s.TraitsOf(d)
	if d.Spec.Protection != v1alpha1.ZeroLoss || !traits.QuickAttach && !traits.StreamsLog || st.PromotingRestore() != nil {
		return nil
	}
	usable := func(m v1alpha1.DatasetMember) bool {
		return Operable(s, det, d, m.Cluster) && MayBeAwaited(s, d, m) && !st.HasReplacedData(m.Cluster)
	}
	// If every replica has to restart, the source of a switchover is ready first, because it has already shut down.
	if source := snapshot.Member(d, st.PreviousPrimary); st.CatchUp != nil && (!st.StandbyRequired || !traits.QuickAttach && source != nil && usable(*source)) {
		return nil
	}
	members := slices.Clone(d.Spec.Members)
	slices.SortStableFunc(members, func(a, b v1alpha1.DatasetMember) int {
		return snapshot.TrueFirst(a.Link != v1alpha1.LinkAsynchronous, b.Link != v1alpha1.LinkAsynchronous)
	})
	for _, m := range members {
		if m.Cluster != st.Primary && m.Cluster != st.PreviousPrimary && usable(m) && followsQuickly(s, d, m.Cluster) {
			return &v1alpha1.FirstStandby{Cluster: m.Cluster, Epoch: st.Epoch}
		}
	}
	return comparedStandby(s, det, d)
}

// comparedStandby returns a standby that a failover has just compared, if the alternative is to wait for the failed primary.
// The comparison has shown that it runs and is not ahead, even if its latest heartbeat was sent while it stopped replicating.
func comparedStandby(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) *v1alpha1.FirstStandby {
	st := d.Status
	if st.CatchUp != nil || !snapshot.Compared(d) || !snapshot.RequiresTwoReplicas(d) {
		return nil
	}
	for _, m := range d.Spec.Members {
		if m.Cluster != st.Primary && m.Cluster != st.PreviousPrimary && slices.Contains(st.Quorum.Standbys, m.Cluster) &&
			!det.Unreachable(m.Cluster) && MayBeAwaited(s, d, m) && !st.HasReplacedData(m.Cluster) {
			return &v1alpha1.FirstStandby{Cluster: m.Cluster, Epoch: st.Epoch}
		}
	}
	return nil
}

// followsQuickly is true for a running replica that is close behind the coming primary. A replica that is ahead
// must be rewound first, which takes too long.
func followsQuickly(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) bool {
	st := d.Status
	target, seen := snapshot.FreshObservation(s, d, st.Primary)
	o, ok := snapshot.FreshObservation(s, d, cluster)
	if !seen || !ok || o.Role != v1alpha1.RoleReplica || !o.State.Runs() || o.Fault.Reason != "" ||
		o.ReplayMillis != nil && *o.ReplayMillis > quickReplay.Milliseconds() {
		return false
	}
	// A replica that receives nothing reports the timeline of its last restartpoint. Replicas of a closed
	// source, and the standbys of a quorum, are known to have followed the same timeline.
	behind, sameHistory := target.PositionBytes-o.PositionBytes, o.Timeline == target.Timeline
	switch {
	case st.CatchUp != nil:
		behind, sameHistory = max(0, st.CatchUp.FinalBytes-o.PositionBytes), o.Epoch == st.Epoch-1
	case snapshot.Compared(d) && slices.Contains(st.Quorum.Standbys, cluster):
		behind, sameHistory = max(0, behind), true
	}
	limit := int64(quickTransactions)
	if s.TraitsOf(d).QuickAttach {
		limit = QuickBytes
	}
	return sameHistory && behind >= 0 && behind <= limit
}

// FirstStandbys returns the standbys, at most one, that the new primary waits for from its first write.
func FirstStandbys(d *v1alpha1.Dataset) []string {
	st := d.Status
	switch {
	case st.FirstStandby != nil && st.FirstStandby.Epoch == st.Epoch && snapshot.Member(d, st.FirstStandby.Cluster) != nil:
		return []string{st.FirstStandby.Cluster}
	case !snapshot.RequiresTwoReplicas(d) || st.PreviousPrimary == "":
		return nil
	case st.PreviousPrimary != st.Primary && snapshot.Member(d, st.PreviousPrimary) != nil:
		return []string{st.PreviousPrimary}
	}
	for _, m := range d.Spec.Members {
		if m.Cluster != st.Primary {
			return []string{m.Cluster}
		}
	}
	return nil
}

// beginSyncTarget makes the first standby the sync target when a role change ends.
func beginSyncTarget(d *v1alpha1.Dataset) {
	st := &d.Status
	st.SyncTarget = FirstStandbys(d)
	st.FirstStandby, st.Replacement = nil, nil
	for _, name := range st.SyncTarget {
		st.FirstStandby = &v1alpha1.FirstStandby{Cluster: name, Epoch: st.Epoch}
		if snapshot.Member(d, name).Link == v1alpha1.LinkAsynchronous {
			st.Replacement = &v1alpha1.Replacement{Epoch: st.Epoch, StandIns: []string{name},
				Optional: !snapshot.RequiresTwoReplicas(d), AfterSwitchover: st.CatchUp != nil}
		}
	}
}
