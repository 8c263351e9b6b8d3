package output

import (
	"context"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/watch"
)

const (
	// pollInterval is how often --watch repeats a command while no watch is open.
	pollInterval = 2 * time.Second
	// minRefreshInterval combines a burst of events into one refresh.
	minRefreshInterval = time.Second
	// watchTimeout replaces each watch, because a hub member that loses power does not close its connections.
	watchTimeout = 15 * time.Second
)

// WatchFunc opens a watch of the objects behind a list. args are the command's arguments. It runs concurrently with the command's RunE.
type WatchFunc func(ctx context.Context, args []string) (watch.Interface, error)

// changeNotifier decides when a list is refreshed.
type changeNotifier struct {
	// changed holds at most one pending notification.
	changed  chan struct{}
	watching atomic.Bool
}

// run keeps a watch open until ctx ends, or until the hub denies the permission to watch.
// It always makes the first attempt, so that the requests of a command do not depend on goroutine scheduling.
func (n *changeNotifier) run(ctx context.Context, open WatchFunc, args []string) {
	for {
		retry := time.After(pollInterval)
		if apierrors.IsForbidden(n.watchOnce(ctx, open, args)) {
			return
		}
		select {
		case <-ctx.Done():
		case <-retry:
		}
		if ctx.Err() != nil { // select picks at random if both cases are ready.
			return
		}
	}
}

func (n *changeNotifier) watchOnce(ctx context.Context, open WatchFunc, args []string) error {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	events, err := open(ctx, args)
	if err != nil {
		return err
	}
	defer events.Stop()
	n.watching.Store(true)
	defer n.watching.Store(false)
	for {
		// The first notification covers the changes from before the watch was open.
		select {
		case n.changed <- struct{}{}:
		default:
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case event, ok := <-events.ResultChan():
			if !ok || event.Type == watch.Error {
				return nil
			}
		}
	}
}

// wait blocks until the next refresh is due, and returns false if ctx ends first. A failed refresh is retried without an event.
func (n *changeNotifier) wait(ctx context.Context, failed bool) bool {
	earliest, poll := time.After(minRefreshInterval), time.Tick(pollInterval)
	var changed <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return false
		case <-earliest:
			changed = n.changed
		case <-changed:
			return true
		case <-poll:
			if failed || !n.watching.Load() {
				return true
			}
		}
	}
}
