package failover

import (
	"slices"
	"testing"
	"time"
)

func TestLagHistoryKeepsTheMaximumOfEachIntervalForADay(t *testing.T) {
	start := time.Unix(1_800_000_000, 0).Truncate(lagInterval)
	first := withLag(nil, start, new(int64(5)))
	history := withLag(withLag(first, start.Add(time.Minute), new(int64(9))), start.Add(2*time.Minute), new(int64(1)))
	history = withLag(history, start.Add(3*lagInterval), new(int64(2)))
	history = withLag(withLag(history, start, new(int64(3))), start.Add(time.Hour), nil) // a clock that is behind; an unknown lag
	if want := []int64{9, -1, -1, 3}; !slices.Equal(history.MaxSeconds, want) || first.MaxSeconds[0] != 5 {
		t.Errorf("the history is %v, want %v; its first version is %v", history.MaxSeconds, want, first.MaxSeconds)
	}
	later := withLag(history, start.Add(24*time.Hour), new(int64(7)))
	if len(later.MaxSeconds) != lagIntervals || later.MaxSeconds[2] != 3 || !later.Start.Time.Equal(start.Add(lagInterval)) {
		t.Errorf("after a day: %+v", later)
	}
	if restarted := withLag(history, start.AddDate(1, 0, 0), new(int64(7))); len(restarted.MaxSeconds) != 1 {
		t.Errorf("after a year: %+v", restarted)
	}
}
