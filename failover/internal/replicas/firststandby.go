package replicas

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A new primary can wait for a standby from its first write on. It does so for a replica that can follow
// it at once, and always if the dataset requires two replicas (docs/decisions/0007).

// A replica can catch up within half a second if it lacks at most quickBytes of WAL, and replays
// what it has within quickReplay.
const (
	QuickBytes  = 4 << 20
	quickReplay = 500 * time.Millisecond
)

// QuickStandby chooses the first standby of a failover's target, or returns nil. A replica that
// is ahead of the target must be rewound first, which takes too long.
func QuickStandby(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) *v1alpha1.FirstStandby {
	st := d.Status
	target, seen := snapshot.FreshObservation(s, d, st.Primary)
	if !seen || st.CatchUp != nil || d.Spec.Protection != v1alpha1.ZeroLoss || !s.TraitsOf(d).QuickAttach {
		return nil
	}
	members := slices.Clone(d.Spec.Members)
	slices.SortStableFunc(members, func(a, b v1alpha1.DatasetMember) int {
		return snapshot.TrueFirst(a.Link != v1alpha1.LinkAsynchronous, b.Link != v1alpha1.LinkAsynchronous)
	})
	for _, m := range members {
		o, ok := snapshot.FreshObservation(s, d, m.Cluster)
		if !ok || m.Cluster == st.Primary || m.Cluster == st.PreviousPrimary || det.Classes[m.Cluster] != detection.Healthy || !MayBeAwaited(s, d, m) {
			continue
		}
		behind, sameTimeline := target.PositionBytes-o.PositionBytes, o.Timeline == target.Timeline
		// Both have stopped receiving since these reports. A replica that receives nothing reports the
		// timeline of its last restartpoint, but the standbys of a quorum have followed the same one.
		if snapshot.Compared(d) && slices.Contains(st.Quorum.Standbys, m.Cluster) {
			behind, sameTimeline = max(0, behind), true
		}
		if o.Role == v1alpha1.RoleReplica && o.State.Runs() && o.Fault.Reason == "" && sameTimeline &&
			behind >= 0 && behind <= QuickBytes && (o.ReplayMillis == nil || *o.ReplayMillis <= quickReplay.Milliseconds()) {
			return &v1alpha1.FirstStandby{Cluster: m.Cluster, Epoch: st.Epoch}
		}
	}
	return nil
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
			st.Replacement = &v1alpha1.Replacement{Epoch: st.Epoch, StandIns: []string{name}, Optional: !snapshot.RequiresTwoReplicas(d)}
		}
	}
}
