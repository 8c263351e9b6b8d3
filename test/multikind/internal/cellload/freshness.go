package cellload

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/deploy/cells"
)

// Reader returns the balance of an account, and the node that has answered.
type Reader func(ctx context.Context, account int64) (balance int64, node string, _ error)

// FreshnessConfig describes a search for stale reads.
type FreshnessConfig struct {
	Send Sender
	// Readers has one Reader for each way to the ledger, by its name.
	Readers map[string]Reader
	// Slots each get one account that no Load uses.
	Slots []int32
	// Interval is the time between two requests of one writer or reader.
	Interval time.Duration
}

// Freshness looks for stale reads. One writer for each account pays 1 at a time, so the balance counts its transfers.
// A read is stale if it lacks a transfer that was acknowledged before the read began.
type Freshness struct {
	config  FreshnessConfig
	stop    context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	result FreshnessResult
}

// FreshnessResult is what a Freshness has seen.
type FreshnessResult struct {
	// Reads counts the successful reads of each Reader. It omits those that began before the account's first acknowledgement.
	Reads map[string]int
	Stale []Read
}

// Read is one successful read of an account.
type Read struct {
	Reader, Node string
	Began        time.Time
	Account      int64
	// Seen is the number of transfers that the read showed, and Acknowledged the number that had been acknowledged when it began.
	Seen, Acknowledged int64
}

// StartFreshness writes and reads until Stop is called.
func StartFreshness(ctx context.Context, config FreshnessConfig) *Freshness {
	ctx, stop := context.WithCancel(ctx)
	f := &Freshness{config: config, stop: stop, result: FreshnessResult{Reads: map[string]int{}}}
	prefix := rand.Text()[:8]
	for _, slot := range config.Slots {
		account, acknowledged := Accounts+int64(slot), &atomic.Int64{}
		f.repeat(ctx, func(ctx context.Context) {
			// A failed transfer is repeated with the same ID, so it is booked once.
			t := Transfer{ID: fmt.Sprintf("%s-%d", prefix, acknowledged.Load()), From: account, To: account + cells.Slots, Amount: 1}
			if _, err := config.Send(ctx, t); err == nil {
				acknowledged.Add(1)
			}
		})
		for name, read := range config.Readers {
			f.repeat(ctx, func(ctx context.Context) {
				began, want := time.Now(), acknowledged.Load()
				if balance, node, err := read(ctx, account); err == nil && want > 0 {
					f.record(Read{Reader: name, Node: node, Began: began, Account: account, Seen: -balance, Acknowledged: want})
				}
			})
		}
	}
	return f
}

func (f *Freshness) repeat(ctx context.Context, request func(context.Context)) {
	f.running.Go(func() {
		for ticks := time.Tick(f.config.Interval); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-ticks:
				attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
				request(attempt)
				cancel()
			}
		}
	})
}

func (f *Freshness) record(r Read) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.result.Reads[r.Reader]++; r.Seen < r.Acknowledged {
		f.result.Stale = append(f.result.Stale, r)
	}
}

// Result returns what has been seen so far.
func (f *Freshness) Result() FreshnessResult {
	f.mu.Lock()
	defer f.mu.Unlock()
	return FreshnessResult{Reads: maps.Clone(f.result.Reads), Stale: slices.Clone(f.result.Stale)}
}

// Stop ends all requests. It may be called again.
func (f *Freshness) Stop() {
	f.stop()
	f.running.Wait()
}
