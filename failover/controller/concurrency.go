package controller

import (
	"runtime"
	"sync"
	"time"
)

// concurrency limits the writes of a turn that are in flight together.
//
// Raft commits concurrent writes together, so a turn that sends all its writes at once waits for one commit, however many
// applications it moves. If CPU is the bottleneck, more writes only queue in front of the lease renewals, time out, and starve
// Raft until the leader is deposed. The limit therefore behaves like TCP's congestion window. It doubles with each commit while
// writes do not queue, halves when one is late, and returns to its initial value when it has not been needed.
//
// Only the controller's loop may call acquire.
type concurrency struct {
	initial int

	mu              sync.Mutex
	released        sync.Cond
	limit, inFlight int
	// fastest is the shortest write since the limit was last reset. It estimates the latency of a commit without a queue.
	fastest time.Duration
	// reached is when a write last had to wait, and halved is when the limit was last halved.
	reached, halved time.Time
}

const (
	minConcurrency = 16
	maxConcurrency = 1024
	// maxQueueing is the delay beyond the fastest write up to which the limit grows.
	maxQueueing = 100 * time.Millisecond
	// lateWrite is half of the default Config.WriteTimeout.
	lateWrite = time.Second
	// concurrencyMemory is how long an unused limit is kept. The next outage may find less idle CPU.
	concurrencyMemory = 30 * time.Second
)

func newConcurrency() *concurrency {
	c := &concurrency{initial: min(32*runtime.GOMAXPROCS(0), 128)}
	c.limit, c.released.L = c.initial, &c.mu
	return c
}

// acquire waits until another write may begin. The caller calls release when that write has ended.
func (c *concurrency) acquire() (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inFlight == 0 && time.Since(c.reached) > concurrencyMemory {
		c.limit, c.fastest = min(c.limit, c.initial), lateWrite
	}
	for c.inFlight >= c.limit {
		c.reached = time.Now()
		c.released.Wait()
	}
	c.inFlight++
	began := time.Now()
	return func() { c.release(began) }
}

func (c *concurrency) release(began time.Time) {
	took := time.Since(began)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fastest = min(c.fastest, took)
	switch {
	case took > lateWrite && began.After(c.halved): // Writes that were in flight together count once.
		c.limit, c.halved = max(c.limit/2, minConcurrency), time.Now()
	case took < min(c.fastest+maxQueueing, lateWrite) && !c.reached.Before(began):
		c.limit = min(c.limit+1, maxConcurrency)
	}
	c.inFlight--
	c.released.Signal()
}
