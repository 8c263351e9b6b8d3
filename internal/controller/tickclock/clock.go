// Package tickclock moves the periodic work of Kubernetes' libraries to the process's shared ticks; see retry.UntilTick.
package tickclock

import (
	"sync"
	"time"

	"k8s.io/utils/clock"

	"tripod.dev/tripod/internal/retry"
)

// Clock is the real clock, except that its tickers, and its timers of a second or more, fire early on a shared tick.
type Clock struct{ clock.RealClock }

// NewTimer implements clock.Clock.
func (c Clock) NewTimer(d time.Duration) clock.Timer {
	return timer{c.RealClock.NewTimer(untilTick(d))}
}

type timer struct{ clock.Timer }

func (t timer) Reset(d time.Duration) bool { return t.Timer.Reset(untilTick(d)) }

func untilTick(d time.Duration) time.Duration {
	if d < time.Second {
		return d
	}
	return retry.UntilTick(d.Truncate(time.Second))
}

// NewTicker implements clock.WithTicker.
func (Clock) NewTicker(interval time.Duration) clock.Ticker {
	t := &ticker{interval: interval, ticks: make(chan time.Time, 1)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.next = time.AfterFunc(retry.UntilTick(interval), t.tick)
	return t
}

type ticker struct {
	interval time.Duration
	ticks    chan time.Time

	mu   sync.Mutex
	next *time.Timer // nil after Stop
}

func (t *ticker) tick() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.next == nil {
		return
	}
	t.next.Reset(retry.UntilTick(t.interval))
	select {
	case t.ticks <- time.Now():
	default:
	}
}

func (t *ticker) C() <-chan time.Time { return t.ticks }

func (t *ticker) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.next != nil {
		t.next.Stop()
		t.next = nil
	}
}
