package failover

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	lagInterval  = 10 * time.Minute
	lagIntervals = 144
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

// withLag returns a history that includes a lag seen now. It does not change old, which may be nil.
func withLag(old *v1alpha1.LagHistory, now time.Time, lag *int64) *v1alpha1.LagHistory {
	if lag == nil {
		return old
	}
	start, samples := now.Truncate(lagInterval), []int64(nil)
	if old != nil && now.Sub(old.Start.Time) < 2*lagIntervals*lagInterval {
		start, samples = old.Start.Time, slices.Clone(old.MaxSeconds)
	}
	at := max(0, len(samples)-1, int(now.Sub(start)/lagInterval)) // a new leader's clock may be behind
	for len(samples) <= at {
		samples = append(samples, -1)
	}
	samples[at] = max(samples[at], *lag)
	expired := max(0, len(samples)-lagIntervals)
	return &v1alpha1.LagHistory{Start: metav1.NewTime(start.Add(time.Duration(expired) * lagInterval)),
		IntervalSeconds: int32(lagInterval / time.Second), MaxSeconds: samples[expired:]}
}
