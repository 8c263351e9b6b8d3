package switchboard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// callsAtOnce is how many services one driver works on at a time.
	callsAtOnce = 16
	// callTimeout ends one call of a driver.
	callTimeout = 15 * time.Second
	// slowAfter is how long a driver may take before the service's condition says so.
	slowAfter = 2 * time.Second
	// retainKey stands in a lane's queue for the call of Retain. No service has this key.
	retainKey = "retain"
)

// lane feeds one driver from a queue of its own, so that no driver waits for another.
type lane struct {
	traffic.Entry
	board  *Board
	queue  queue
	behind prometheus.Gauge

	mu       sync.Mutex
	progress map[string]*progress
	// untried counts the services of the beginning that the driver has not been given yet.
	untried int
	// synced is true when those are all known, and retaining during a call of Retain.
	synced, retaining bool
}

// progress is how far a driver has come with one service.
type progress struct {
	// route and err are of the last call that has returned; route is zero after a Withdraw.
	route traffic.Route
	err   error
	// behindSince is when the driver was given what it has not done yet; zero if it has done all.
	behindSince time.Time
	// untried is for lane.untried; held is true while the service waits for the end of Retain.
	untried, held bool
}

// has is true if another Switch would change nothing.
func (p progress) has(route traffic.Route) bool {
	return (p.err == nil || errors.Is(p.err, traffic.ErrOff)) && reflect.DeepEqual(p.route, route)
}

func (b *Board) newLane(entry traffic.Entry) *lane {
	return &lane{Entry: entry, board: b, progress: map[string]*progress{}}
}

// run is called once.
func (l *lane) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	l.queue, l.behind = newQueue(l.Name), l.board.metrics.behind.WithLabelValues(l.Name)
	var running sync.WaitGroup
	running.Go(func() { work(ctx, l.queue, callsAtOnce, l.do) })
	err := l.board.services.follow(ctx, func(g *v1alpha1.GlobalService) {
		if l.board.config.Drivers.Carries(l.Name, g) {
			l.offer(keyOf(g))
		}
	}, l.begun)
	cancel()
	running.Wait()
	l.board.metrics.behind.DeleteLabelValues(l.Name)
	return err
}

// wanted is the route that the driver is to have; false if it is to have none.
func (l *lane) wanted(service string) (traffic.Route, bool) {
	g := l.board.services.get(service)
	if g == nil || !l.board.config.Drivers.Carries(l.Name, g) {
		return traffic.Route{}, false
	}
	return traffic.RouteOf(g), true
}

// offer queues a service, unless the driver has its route.
func (l *lane) offer(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	route, carried := l.wanted(service)
	p := l.progress[service]
	switch {
	case p == nil:
		p = &progress{untried: !l.synced, held: l.retaining}
		l.progress[service] = p
		if p.untried {
			l.untried++
		}
	case carried && p.behindSince.IsZero() && p.has(route):
		return
	case !p.behindSince.IsZero() && p.err != nil && reflect.DeepEqual(p.route, route):
		return // it waits for its next try, and writing its condition must not bring that forward
	}
	if p.behindSince.IsZero() {
		p.behindSince = time.Now()
		l.behind.Inc()
	}
	l.queue.Add(service)
}

// begun notes that the services of the beginning have all been offered.
func (l *lane) begun() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.synced = true; l.untried == 0 {
		l.queue.Add(retainKey)
	}
}

// do makes one call of the driver, and is false if it is to be made again.
func (l *lane) do(ctx context.Context, service string) bool {
	if service == retainKey {
		return l.retain(ctx)
	}
	route, carried := l.wanted(service)
	before, known := l.progressOf(service)
	var err error
	switch {
	case !known || before.held:
		return true
	case !carried:
		err = l.call(ctx, func(ctx context.Context) error { return l.Driver.Withdraw(ctx, service) })
	case before.has(route):
		err = before.err
	default:
		err = l.call(ctx, func(ctx context.Context) error { return l.Driver.Switch(ctx, route) })
	}
	failed := err != nil && !errors.Is(err, traffic.ErrOff)
	if failed && before.err == nil && ctx.Err() == nil {
		l.board.config.Log.Warn("a traffic driver could not update the route of a GlobalService; the hub will retry",
			"driver", l.Name, "service", service, "epoch", route.Epoch, "error", err)
	}
	l.returned(service, route, err)
	l.board.Reported(service)
	return !failed
}

// returned notes the end of a call, and queues the service if its route has changed meanwhile.
func (l *lane) returned(service string, route traffic.Route, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.progress[service]
	p.route, p.err = route, err
	if p.untried {
		p.untried = false
		if l.untried--; l.untried == 0 && l.synced {
			l.queue.Add(retainKey)
		}
	}
	wanted, carried := l.wanted(service)
	if !p.has(wanted) {
		if !reflect.DeepEqual(route, wanted) {
			l.queue.Add(service)
		}
		return
	}
	if !p.behindSince.IsZero() {
		p.behindSince = time.Time{}
		l.behind.Dec()
	}
	if !carried {
		delete(l.progress, service)
	}
}

func (l *lane) progressOf(service string) (progress, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.progress[service]; p != nil {
		return *p, true
	}
	return progress{}, false
}

// retain has the driver forget the services that went before the lane began. The first call
// for a service that comes meanwhile waits, because the list does not have it.
func (l *lane) retain(ctx context.Context) bool {
	l.mu.Lock()
	services := slices.Sorted(maps.Keys(l.progress))
	l.retaining = true
	l.mu.Unlock()
	err := l.call(ctx, func(ctx context.Context) error { return l.Driver.Retain(ctx, services) })
	if err != nil && ctx.Err() == nil {
		l.board.config.Log.Warn("a traffic driver failed to remove old routes, and will be retried", "driver", l.Name, "error", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retaining = false
	for service, p := range l.progress {
		if p.held {
			p.held = false
			l.queue.Add(service)
		}
	}
	return err == nil
}

// call bounds and counts a call of the driver.
func (l *lane) call(ctx context.Context, f func(context.Context) error) error {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := f(bounded)
	if err != nil && ctx.Err() == nil && bounded.Err() != nil {
		err = fmt.Errorf("the driver gave no answer within %v: %w", callTimeout, err)
	}
	l.board.metrics.called(l.Name, err)
	return err
}
