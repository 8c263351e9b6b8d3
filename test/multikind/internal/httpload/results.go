package httpload

import (
	"fmt"
	"slices"
	"time"
)

// Results are in the order in which the requests ended.
type Results []Result

// Where returns the results that keep accepts.
func (results Results) Where(keep func(Result) bool) Results {
	return slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return !keep(r) })
}

// Failed returns the requests that were not answered with status 200.
func (results Results) Failed() Results {
	return results.Where(func(r Result) bool { return r.Err != nil })
}

// Succeeded returns the other requests.
func (results Results) Succeeded() Results {
	return results.Where(func(r Result) bool { return r.Err == nil })
}

// Err is nil if no request failed.
func (results Results) Err() error {
	failed := results.Failed()
	if len(failed) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d requests failed; the first was sent to %s at %s: %w",
		len(failed), len(results), failed[0].Address, failed[0].Sent.Format("15:04:05.000"), failed[0].Err)
}

// ByNode counts the requests that each node answered.
func (results Results) ByNode() map[string]int {
	counts := map[string]int{}
	for _, r := range results.Succeeded() {
		counts[r.Node]++
	}
	return counts
}

// LongestPause is the longest time without a successful response, including a pause that has not ended.
func (results Results) LongestPause() (longest time.Duration) {
	if len(results) == 0 {
		return 0
	}
	last := results[0].Sent
	for _, r := range results {
		if longest = max(longest, r.Done.Sub(last)); r.Err == nil {
			last = r.Done
		}
	}
	return longest
}
