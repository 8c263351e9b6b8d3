package failover

import (
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/failover/internal/protection"
)

func TestLagHistoryKeepsTheMaximumOfEachIntervalForADay(t *testing.T) {
	start := time.Unix(1_800_000_000, 0).Truncate(protection.LagInterval)
	first := protection.WithLag(nil, start, new(int64(5)))
	history := protection.WithLag(protection.WithLag(first, start.Add(time.Minute), new(int64(9))), start.Add(2*time.Minute), new(int64(1)))
	history = protection.WithLag(history, start.Add(3*protection.LagInterval), new(int64(2)))
	history = protection.WithLag(protection.WithLag(history, start, new(int64(3))), start.Add(time.Hour), nil) // a clock that is behind; an unknown lag
	if want := []int64{9, -1, -1, 3}; !slices.Equal(history.MaxSeconds, want) || first.MaxSeconds[0] != 5 {
		t.Errorf("the history is %v, want %v; its first version is %v", history.MaxSeconds, want, first.MaxSeconds)
	}
	later := protection.WithLag(history, start.Add(24*time.Hour), new(int64(7)))
	if len(later.MaxSeconds) != protection.LagIntervals || later.MaxSeconds[2] != 3 || !later.Start.Time.Equal(start.Add(protection.LagInterval)) {
		t.Errorf("after a day: %+v", later)
	}
	if restarted := protection.WithLag(history, start.AddDate(1, 0, 0), new(int64(7))); len(restarted.MaxSeconds) != 1 {
		t.Errorf("after a year: %+v", restarted)
	}
}
