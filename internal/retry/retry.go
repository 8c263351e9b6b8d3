// Package retry has the ways to wait for something: Sleep, Poll, Until, Every and NextTick. The package wait of
// k8s.io/apimachinery is not used, because the guard does not link Kubernetes. Timers of leases are not polling, and stay
// with their owners.
package retry

import (
	"context"
	"errors"
	"time"
)

// Sleep returns nil after d, or ctx's error if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Poll calls check at once, and then at every interval, until it returns true or an error. That error is final.
// If ctx ends first, Poll returns ctx's error.
func Poll(ctx context.Context, interval time.Duration, check func() (done bool, err error)) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// Until calls attempt, with a pause after each failure, until it succeeds. If ctx ends first, Until returns ctx's error
// joined with that of the last attempt.
func Until(ctx context.Context, pause time.Duration, attempt func() error) error {
	for {
		last := attempt()
		if last == nil {
			return nil
		}
		if err := Sleep(ctx, pause); err != nil {
			return errors.Join(err, last)
		}
	}
}

// Every calls step at once, and then at every interval, until ctx ends.
func Every(ctx context.Context, interval time.Duration, step func()) {
	_ = Poll(ctx, interval, func() (bool, error) { // It can only return ctx's error.
		step()
		return false, nil
	})
}
