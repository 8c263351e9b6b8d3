// Package poll shares periodic checks among routes, so that their cost does not grow with the number of routes.
package poll

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// Group runs one check for each key that has a subscriber. It is safe for concurrent use.
type Group[K, V comparable] struct {
	interval time.Duration
	newCheck func(K) func(context.Context) V
	running  sync.WaitGroup

	mu            sync.Mutex
	stopped       bool
	checks        map[K]*check[V]
	subscriptions map[string][]K
}

type check[V any] struct {
	cancel      context.CancelFunc
	value       V
	subscribers map[string]func()
}

// New returns a Group, whose Run the caller must call. newCheck must not block. The function that it returns is
// called at once and then at every interval, from one goroutine, and must set its own timeout.
func New[K, V comparable](interval time.Duration, newCheck func(K) func(context.Context) V) *Group[K, V] {
	return &Group[K, V]{interval: interval, newCheck: newCheck, checks: map[K]*check[V]{}, subscriptions: map[string][]K{}}
}

// Run waits until ctx ends, and then stops all checks.
func (g *Group[K, V]) Run(ctx context.Context) error {
	<-ctx.Done()
	g.mu.Lock()
	g.stopped = true
	for _, c := range g.checks {
		c.cancel()
	}
	g.mu.Unlock()
	g.running.Wait()
	return nil
}

// Subscribe replaces a subscriber's keys. notify is called from another goroutine when one of their values changes.
func (g *Group[K, V]) Subscribe(subscriber string, keys []K, notify func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return
	}
	for _, key := range keys {
		if g.checks[key] == nil {
			ctx, cancel := context.WithCancel(context.Background())
			c, read := &check[V]{cancel: cancel, subscribers: map[string]func(){}}, g.newCheck(key)
			g.checks[key] = c
			g.running.Go(func() { g.repeat(ctx, c, read) })
		}
		g.checks[key].subscribers[subscriber] = notify
	}
	for _, key := range g.subscriptions[subscriber] {
		if c := g.checks[key]; c != nil && !slices.Contains(keys, key) {
			if delete(c.subscribers, subscriber); len(c.subscribers) == 0 {
				c.cancel()
				delete(g.checks, key)
			}
		}
	}
	if g.subscriptions[subscriber] = slices.Clone(keys); len(keys) == 0 {
		delete(g.subscriptions, subscriber)
	}
}

// Forget ends all subscriptions of a subscriber.
func (g *Group[K, V]) Forget(subscriber string) { g.Subscribe(subscriber, nil, nil) }

// Get returns the latest value of a key, or the zero value before its first check has finished.
func (g *Group[K, V]) Get(key K) (value V) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.checks[key]; c != nil {
		value = c.value
	}
	return value
}

func (g *Group[K, V]) repeat(ctx context.Context, c *check[V], read func(context.Context) V) {
	ticker := time.NewTicker(g.interval)
	defer ticker.Stop()
	for {
		value := read(ctx)
		if ctx.Err() != nil {
			return
		}
		var subscribers []func()
		g.mu.Lock()
		if value != c.value {
			c.value, subscribers = value, slices.Collect(maps.Values(c.subscribers))
		}
		g.mu.Unlock()
		for _, notify := range subscribers {
			notify()
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
