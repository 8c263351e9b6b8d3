package traffic

import (
	"slices"
	"sync"
	"time"
)

const (
	// slowStepThreshold is the duration from which a step is recorded.
	slowStepThreshold = 500 * time.Millisecond
	// maxSlowSteps bounds the memory of a long run. The oldest steps are dropped.
	maxSlowSteps = 1000
)

// SlowStep is a DNS lookup, a login or a transfer for which a client had to wait.
type SlowStep struct {
	// What names the step and its server.
	What string
	// Start is a Monotonic reading.
	Start, Duration time.Duration
	Err             error
}

// slowSteps explains how the clients spent an outage. It is safe for concurrent use.
type slowSteps struct {
	mu    sync.Mutex
	steps []SlowStep
}

// observe records a step that began at a Monotonic reading and has just ended, if it was slow.
func (s *slowSteps) observe(what string, start int64, err error) {
	took := time.Duration(Monotonic() - start)
	if took < slowStepThreshold {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = append(s.steps[max(0, len(s.steps)+1-maxSlowSteps):], SlowStep{What: what, Start: time.Duration(start), Duration: took, Err: err})
}

// SlowSteps returns the slow steps that overlap an interval of Monotonic readings, in the order in which they ended.
func (l *Ledger) SlowSteps(from, to time.Duration) []SlowStep {
	l.slow.mu.Lock()
	defer l.slow.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.slow.steps), func(s SlowStep) bool { return s.Start > to || s.Start+s.Duration < from })
}
