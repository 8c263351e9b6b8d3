// Package stats defines the statistics of all benchmarks and tests.
package stats

import (
	"cmp"
	"slices"
)

// Percentile returns the smallest sample that is not exceeded by at least p percent of the samples. This
// nearest-rank method never interpolates, so the 95th percentile of fewer than 20 samples is their maximum.
// The samples need not be sorted, and are not modified. Without samples, the result is zero.
func Percentile[T cmp.Ordered](samples []T, p int) T {
	if len(samples) == 0 {
		var zero T
		return zero
	}
	rank := (p*len(samples) + 99) / 100
	return slices.Sorted(slices.Values(samples))[max(rank, 1)-1]
}

// Median is the 50th percentile. For an even number of samples, that is the lower of the two in the middle.
func Median[T cmp.Ordered](samples []T) T { return Percentile(samples, 50) }

// Mean returns the arithmetic mean, or zero without samples.
func Mean(samples []float64) (mean float64) {
	for _, sample := range samples {
		mean += sample / float64(len(samples))
	}
	return mean
}
