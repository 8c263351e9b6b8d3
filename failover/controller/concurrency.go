package controller

import (
	"runtime"
	"sync"
	"time"
)

// concurrency is the number of a turn's writes that are in flight together. Writes that wait for the Raft log
// are synced together, so on a slow disk many take hardly longer than few. If CPU is the bottleneck, more
// writes only time out, are retried, and starve Raft's goroutines until the leader is deposed. So the
// limit grows a little with each quick, full batch, and halves when a write is late.
//
// Only the controller's loop uses it, except for took, which may be called concurrently.
type concurrency struct {
	limit int

	mu      sync.Mutex
	slowest time.Duration // of the current batch
}

const (
	minConcurrency  = 16
	maxConcurrency  = 128
	concurrencyStep = 8
	// These limits lie below and above the latency of one write among many, on members with dedicated
	// disks and CPUs.
	quickWrite = 250 * time.Millisecond
	lateWrite  = time.Second
)

func newConcurrency() *concurrency {
	return &concurrency{limit: min(32*runtime.GOMAXPROCS(0), maxConcurrency)}
}

// took records the duration of one write.
func (w *concurrency) took(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slowest = max(w.slowest, d)
}

// adapt ends a batch of n writes.
func (w *concurrency) adapt(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.slowest > lateWrite:
		w.limit = max(w.limit/2, minConcurrency)
	case n >= w.limit && w.slowest < quickWrite:
		w.limit = min(w.limit+concurrencyStep, maxConcurrency)
	}
	w.slowest = 0
}
