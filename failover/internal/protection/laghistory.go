package protection

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	LagInterval  = 10 * time.Minute
	LagIntervals = 144
	// lagJumpSeconds is the least change of a lag that is reported ahead of its turn.
	lagJumpSeconds = 10
)

// lagJumped is true if a lag has halved or doubled, or has become known.
func lagJumped(old, now *int64) bool {
	if old == nil || now == nil {
		return old == nil && now != nil
	}
	low, high := min(*old, *now), max(*old, *now)
	return high-low >= lagJumpSeconds && high >= 2*low
}

// WithLag returns a history that includes a lag seen now. It does not change old, which may be nil.
func WithLag(old *v1alpha1.LagHistory, now time.Time, lag *int64) *v1alpha1.LagHistory {
	if lag == nil {
		return old
	}
	start, samples := now.Truncate(LagInterval), []int64(nil)
	if old != nil && now.Sub(old.Start.Time) < 2*LagIntervals*LagInterval {
		start, samples = old.Start.Time, slices.Clone(old.MaxSeconds)
	}
	at := max(0, len(samples)-1, int(now.Sub(start)/LagInterval)) // a new leader's clock may be behind
	for len(samples) <= at {
		samples = append(samples, -1)
	}
	samples[at] = max(samples[at], *lag)
	expired := max(0, len(samples)-LagIntervals)
	return &v1alpha1.LagHistory{Start: metav1.NewTime(start.Add(time.Duration(expired) * LagInterval)),
		IntervalSeconds: int32(LagInterval / time.Second), MaxSeconds: samples[expired:]}
}

func MemberStatusFrom(s *snapshot.Snapshot, ms v1alpha1.DatasetMemberStatus, o snapshot.Observed) v1alpha1.DatasetMemberStatus {
	ms.Waits = o.Waits // progress does not count as a change, because ObservedAt paces the sync set
	if o.Guarded != v1alpha1.GuardUnknown && !o.GuardSilent {
		ms.LastGuarded = o.Guarded == v1alpha1.Guarded
		// A restarted guard reports an empty certificate until its database runs.
		if ms.Certificate == nil || o.Certificate == nil || o.Certificate.NotAfter != nil {
			ms.Certificate = o.Certificate.DeepCopy()
		}
	}
	old := ms
	ms.State, ms.Epoch, ms.Guarded, ms.Copy = o.State, o.Epoch, o.Guarded, replicas.VolumeState(s, ms.Copy, o)
	ms.Acknowledges, ms.Message, ms.Timeline = slices.Clone(o.Acknowledges), o.Message, o.Timeline
	at := metav1.NewMicroTime(s.Now.Add(-o.Age).Truncate(time.Microsecond))
	changed := snapshot.Differ(&ms, &old) || lagJumped(old.LagSeconds, o.SecondsBehind())
	if !changed && at.Sub(old.ObservedAt.Time) < replicas.ReportInterval(s) {
		return old
	}
	if o.Role != v1alpha1.RolePrimary {
		ms.LagHistory = WithLag(old.LagHistory, s.Now, o.SecondsBehind())
	}
	if !changed && old.Position == o.Position && equal(old.LagBytes, o.LagBytes) {
		return ms // an idle replica adds one sample to its history in each interval
	}
	ms.Position, ms.LagBytes, ms.LagSeconds, ms.ObservedAt = o.Position, o.LagBytes, o.SecondsBehind(), at
	return ms
}
