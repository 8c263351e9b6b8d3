// Package backoff computes retry delays. Unlike wait.Backoff it has no state, so a pure core can
// derive a delay from a stored count of failures.
package backoff

import "time"

// Exponential doubles a delay from Initial up to Max. If Initial is longer, the delay stays at Initial.
type Exponential struct{ Initial, Max time.Duration }

// Next returns the delay that follows previous, which is 0 after a success.
func (e Exponential) Next(previous time.Duration) time.Duration {
	return max(e.Initial, min(2*previous, e.Max))
}

// After returns the delay after a number of consecutive failures.
func (e Exponential) After(failures int) time.Duration {
	delay := e.Initial
	for ; failures > 1 && 0 < delay && delay < e.Max; failures-- {
		delay = e.Next(delay)
	}
	return delay
}
