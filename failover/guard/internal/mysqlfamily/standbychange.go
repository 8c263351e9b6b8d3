package mysqlfamily

import (
	"context"
	"sync"
	"time"
)

// standbyChangeTimeout bounds one background attempt, during which a new command must wait.
const standbyChangeTimeout = 5 * time.Second

// StandbyChange completes changes of the standbys' accounts and of tripod.awaited. A change drops an account before it
// stops listing that standby, so that the list never omits a replica that can acknowledge. If a timeout ended it in
// between, that replica would keep trying an account that does not exist, and could never become a standby again.
type StandbyChange struct {
	mu      sync.Mutex
	pending func(context.Context) error
}

// Do runs an idempotent change. If it fails, it is repeated in the background until it succeeds or another one replaces it.
func (c *StandbyChange) Do(ctx context.Context, change func(context.Context) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = change
	return c.attemptLocked(ctx)
}

// Pending is true while the accounts and the list may not match.
func (c *StandbyChange) Pending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pending != nil
}

func (c *StandbyChange) attemptLocked(ctx context.Context) error {
	if c.pending == nil {
		return nil
	}
	err := c.pending(ctx)
	if err == nil {
		c.pending = nil
	}
	return err
}

func (c *StandbyChange) run(ctx context.Context) {
	KeepUp(ctx, time.Second, "complete a change of the synchronous standby", func() error {
		ctx, cancel := context.WithTimeout(ctx, standbyChangeTimeout)
		defer cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.attemptLocked(ctx)
	})
}
