package failover

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A new primary can wait for a standby from its first write on. It does so for a replica that will
// follow it at once, and always if the dataset demands two replicas (docs/decisions/0007).

// A replica can catch up within half a second if it lacks at most quickBytes of WAL, and replays
// what it has within quickReplay.
const (
	quickBytes  = 4 << 20
	quickReplay = 500 * time.Millisecond
)

func demandsTwo(d *v1alpha1.Dataset) bool {
	return d.Spec.Protection == v1alpha1.ZeroLoss && d.Spec.MinimumReplicas > 1
}

// quickStandby chooses the first standby of a failover's target, or returns nil. A replica that is
// ahead of the target must be rewound first, which is not quick.
func (s copyFacts) quickStandby(det Detection, d *v1alpha1.Dataset) *v1alpha1.FirstStandby {
	st := d.Status
	target, seen := s.fresh(d, st.Primary)
	if !seen || st.CatchUp != nil || d.Spec.Protection != v1alpha1.ZeroLoss || !s.traits(d).QuickAttach {
		return nil
	}
	members := slices.Clone(d.Spec.Members)
	slices.SortStableFunc(members, func(a, b v1alpha1.DatasetMember) int {
		return first(a.Link != v1alpha1.LinkAsynchronous, b.Link != v1alpha1.LinkAsynchronous)
	})
	for _, m := range members {
		o, ok := s.fresh(d, m.Cluster)
		if !ok || m.Cluster == st.Primary || m.Cluster == st.PreviousPrimary || det.Classes[m.Cluster] != Healthy || !s.mayBeAwaited(d, m) {
			continue
		}
		behind, sameTimeline := target.PositionBytes-o.PositionBytes, o.Timeline == target.Timeline
		// Both have stopped receiving since these reports. A replica that receives nothing reports the
		// timeline of its last restartpoint, but the standbys of a quorum have followed the same one.
		if compared(d) && slices.Contains(st.Quorum.Standbys, m.Cluster) {
			behind, sameTimeline = max(0, behind), true
		}
		if o.Role == v1alpha1.RoleReplica && o.State.Runs() && o.Fault.Reason == "" && sameTimeline &&
			behind >= 0 && behind <= quickBytes && (o.ReplayMillis == nil || *o.ReplayMillis <= quickReplay.Milliseconds()) {
			return &v1alpha1.FirstStandby{Cluster: m.Cluster, Epoch: st.Epoch}
		}
	}
	return nil
}

// firstStandbys are the standbys, at most one, that the coming primary waits for from its first write.
func firstStandbys(d *v1alpha1.Dataset) []string {
	st := d.Status
	switch {
	case st.FirstStandby != nil && st.FirstStandby.Epoch == st.Epoch && member(d, st.FirstStandby.Cluster) != nil:
		return []string{st.FirstStandby.Cluster}
	case !demandsTwo(d) || st.PreviousPrimary == "":
		return nil
	case st.PreviousPrimary != st.Primary && member(d, st.PreviousPrimary) != nil:
		return []string{st.PreviousPrimary}
	}
	for _, m := range d.Spec.Members {
		if m.Cluster != st.Primary {
			return []string{m.Cluster}
		}
	}
	return nil
}

// beginSyncTarget makes the first standby the sync target of an epoch whose role change ends.
func beginSyncTarget(d *v1alpha1.Dataset) {
	st := &d.Status
	st.SyncTarget = firstStandbys(d)
	st.FirstStandby, st.Replacement = nil, nil
	for _, name := range st.SyncTarget {
		st.FirstStandby = &v1alpha1.FirstStandby{Cluster: name, Epoch: st.Epoch}
		if member(d, name).Link == v1alpha1.LinkAsynchronous {
			st.Replacement = &v1alpha1.Replacement{Epoch: st.Epoch, StandIns: []string{name}, Optional: !demandsTwo(d)}
		}
	}
}

// asFirstStandby returns the record of a first standby that has not joined the sync set, or nil.
func (p *protection) asFirstStandby(name string) *v1alpha1.FirstStandby {
	if f := p.was.Status.FirstStandby; f != nil && f.Epoch == p.was.Status.Epoch && f.Cluster == name {
		return f
	}
	return nil
}

// trackFirstStandby notes the new primary's first reported position, and ends the record when the
// standby has joined the sync set or left the target.
func (p *protection) trackFirstStandby(primary Observed) {
	st := &p.now.Status
	switch f := st.FirstStandby; {
	case f == nil:
	case f.Epoch != st.Epoch || inSyncSet(p.was, f.Cluster) || !p.awaited(f.Cluster):
		st.FirstStandby = nil
	case f.Since == nil:
		f.Since, f.PositionBytes = new(metav1.NewMicroTime(p.Now)), primary.PositionBytes
	}
}

// attaching is true while a first standby still has time to connect to the new primary.
func (p *protection) attaching(name string) bool {
	f := p.asFirstStandby(name)
	return f != nil && (f.Since == nil || p.Now.Sub(f.Since.Time).Abs() < p.Config.Fresh)
}

// lacksEarlierWrites is true for a first standby that may not have the writes of earlier epochs yet.
// Every other standby proves that it has them before the primary reports that it waits for it.
func (p *protection) lacksEarlierWrites(name string, primary Observed) bool {
	f := p.asFirstStandby(name)
	o, ok := p.copies().fresh(p.was, name)
	return f != nil && (f.Since == nil || !ok || o.State != v1alpha1.StateStreaming || o.Timeline != primary.Timeline || o.PositionBytes < f.PositionBytes)
}
