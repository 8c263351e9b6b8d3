// Package cellload makes transfers between the accounts of the ledger in deploy/cells, and records what each user saw.
package cellload

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"tripod.dev/tripod/deploy/cells"
)

const (
	// Accounts is the number of accounts that transfers use. They are numbered from 0.
	Accounts = 100 * cells.Slots

	attemptTimeout = 5 * time.Second
	retryInterval  = time.Second
	// retryBudget limits the concurrent retries, as a share of the transfers per second. Unlimited retries multiply
	// throughout an outage, and then keep a small machine from recovering.
	retryBudget = 0.25
)

// Sender makes one attempt at a transfer, and returns the cluster that acknowledged it.
type Sender func(context.Context, Transfer) (cluster string, err error)

// Config describes a load.
type Config struct {
	Send      Sender
	PerSecond int
	// The paying accounts are in the Slots slots that begin with FirstSlot. By default they are in all slots.
	FirstSlot, Slots int
}

// Load starts transfers at a constant rate, whether or not earlier ones have been answered. A user whose request fails
// repeats it with the same ID, within the retry budget.
type Load struct {
	send    Sender
	retries *semaphore.Weighted
	stop    context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	transfers Transfers
}

// Start makes transfers until Stop is called.
func Start(ctx context.Context, config Config) *Load {
	sending, stop := context.WithCancel(ctx)
	retries := semaphore.NewWeighted(int64(math.Ceil(retryBudget * float64(config.PerSecond))))
	l, prefix := &Load{send: config.Send, retries: retries, stop: stop}, rand.Text()[:8]
	l.running.Go(func() {
		for n, start := 0, time.Now(); sending.Err() == nil; n++ {
			select {
			case <-sending.Done():
			case <-time.After(time.Until(start.Add(time.Duration(n) * time.Second / time.Duration(config.PerSecond)))):
				l.running.Go(func() { l.record(l.complete(ctx, sending, config.transfer(prefix, n))) })
			}
		}
	})
	return l
}

// transfer steps through the slots by the golden ratio, so that every range of slots gets requests at nearly even intervals.
func (c Config) transfer(prefix string, n int) Transfer {
	_, position := math.Modf(float64(n) * math.Phi)
	from := int64(c.FirstSlot + int(position*float64(cmp.Or(c.Slots, cells.Slots))) + cells.Slots*mathrand.N(Accounts/cells.Slots))
	return Transfer{ID: fmt.Sprintf("%s-%d", prefix, n), From: from, To: (from + 1 + mathrand.Int64N(Accounts-1)) % Accounts, Amount: 1 + mathrand.Int64N(100)}
}

// complete repeats a transfer until it is acknowledged or sending ends. Only ctx interrupts a request.
func (l *Load) complete(ctx, sending context.Context, t Transfer) Transfer {
	t.Sent = time.Now()
	l.attempt(ctx, sending, &t)
	for !t.Acknowledged && l.retries.Acquire(sending, 1) == nil {
		l.attempt(ctx, sending, &t)
		l.retries.Release(1)
	}
	return t
}

// attempt sends one request, and waits for retryInterval if it fails.
func (l *Load) attempt(ctx, sending context.Context, t *Transfer) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	cluster, err := l.send(ctx, *t)
	if t.Done = time.Now(); err == nil {
		t.Acknowledged, t.Cluster = true, cluster
		return
	}
	t.FirstError = cmp.Or(t.FirstError, err.Error())
	select {
	case <-sending.Done():
	case <-time.After(retryInterval):
	}
}

func (l *Load) record(t Transfer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transfers = append(l.transfers, t)
}

// Transfers returns the transfers that have ended so far.
func (l *Load) Transfers() Transfers {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(slices.Values(l.transfers), func(a, b Transfer) int { return a.Done.Compare(b.Done) })
}

// Stop waits for the outstanding requests and returns all transfers. It may be called again.
func (l *Load) Stop() Transfers {
	l.stop()
	l.running.Wait()
	return l.Transfers()
}
