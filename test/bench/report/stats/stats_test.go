package stats

import (
	"slices"
	"testing"
)

func TestPercentileUsesTheNearestRank(t *testing.T) {
	for _, c := range []struct{ count, p, want int }{
		{0, 50, 0}, {1, 99, 1}, {2, 50, 1}, {3, 50, 2}, {10, 50, 5}, {10, 95, 10}, {19, 95, 19}, {20, 95, 19},
		{100, 7, 7}, {100, 99, 99}, {300, 99, 297}, {5, 0, 1}, {5, 100, 5},
	} {
		var descending []int
		for n := c.count; n > 0; n-- {
			descending = append(descending, n)
		}
		before := slices.Clone(descending)
		if got := Percentile(descending, c.p); got != c.want {
			t.Errorf("p%d of 1 to %d is %d, want %d", c.p, c.count, got, c.want)
		}
		if !slices.Equal(descending, before) {
			t.Errorf("the %d samples were reordered", c.count)
		}
	}
}

func TestMedianAndMean(t *testing.T) {
	samples := []float64{9, 1, 4, 2}
	if median, mean := Median(samples), Mean(samples); median != 2 || mean != 4 {
		t.Errorf("the median is %g and the mean is %g, want 2 and 4", median, mean)
	}
}
