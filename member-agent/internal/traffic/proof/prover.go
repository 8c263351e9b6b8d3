// Package proof asks gateway pods whether they serve a route. The status of a route object only says that a
// controller has accepted it, not that any proxy has loaded it.
package proof

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"tripod.dev/tripod/internal/retry"
)

const (
	probeTimeout = 2 * time.Second
	// The pause between attempts is an eighth of the time waited so far, within these limits.
	minPause, maxPause = 10 * time.Millisecond, 2 * time.Second
	// maxInFlight limits the concurrent requests to one address.
	maxInFlight = 8
)

var errNoResponse = errors.New("no response yet")

// Result is the state of a set of probes.
type Result struct {
	// Pods counts the distinct pods, and Proven those whose probes have all succeeded.
	Pods, Proven int32
	// Err describes the first probe that has not succeeded. It is nil if there is none, also for an empty set.
	Err error
}

// Prover repeats each probe in the background until it succeeds, and never afterwards. It is safe for concurrent use.
type Prover struct {
	running sync.WaitGroup

	mu      sync.Mutex
	stopped bool
	sets    map[string]map[Probe]*attempt
	limits  map[netip.AddrPort]*limit
}

type attempt struct {
	cancel context.CancelFunc
	err    error
}

// limit is a semaphore for one address, so that a pod that hangs does not delay the probes of other pods.
type limit struct {
	slots chan struct{}
	users int
}

// New returns a Prover. The caller must call Run.
func New() *Prover {
	return &Prover{sets: map[string]map[Probe]*attempt{}, limits: map[netip.AddrPort]*limit{}}
}

// Run waits until ctx ends, and then stops all probes.
func (p *Prover) Run(ctx context.Context) error {
	<-ctx.Done()
	p.mu.Lock()
	p.stopped = true
	for _, set := range p.sets {
		for _, a := range set {
			a.cancel()
		}
	}
	p.mu.Unlock()
	p.running.Wait()
	return nil
}

// Check replaces the probes of key and returns their state without waiting. A probe that was also in the previous
// call keeps its result. notify is called from another goroutine when the last probe succeeds.
func (p *Prover) Check(key string, probes []Probe, notify func()) Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous, set := p.sets[key], map[Probe]*attempt{}
	pods, unproven := map[string]bool{}, map[string]bool{}
	var first error
	for _, probe := range probes {
		if a := previous[probe]; a != nil {
			set[probe] = a
		} else if set[probe] == nil {
			set[probe] = p.startLocked(key, probe, notify)
		}
		pods[probe.Pod] = true
		if err := set[probe].err; err != nil {
			unproven[probe.Pod] = true
			if first == nil {
				first = fmt.Errorf("the agent is still testing the pod at %s (%w)", probe.Address, err)
			}
		}
	}
	for probe, a := range previous {
		if set[probe] == nil {
			a.cancel()
		}
	}
	if p.sets[key] = set; len(set) == 0 {
		delete(p.sets, key)
	}
	return Result{Pods: int32(len(pods)), Proven: int32(len(pods) - len(unproven)), Err: first}
}

// Forget stops the probes of key and drops their results.
func (p *Prover) Forget(key string) { p.Check(key, nil, nil) }

func (p *Prover) startLocked(key string, probe Probe, notify func()) *attempt {
	ctx, cancel := context.WithCancel(context.Background())
	a := &attempt{cancel: cancel, err: errNoResponse}
	if p.stopped {
		return a
	}
	l := p.limits[probe.Address]
	if l == nil {
		l = &limit{slots: make(chan struct{}, maxInFlight)}
		p.limits[probe.Address] = l
	}
	l.users++
	p.running.Go(func() {
		repeat(ctx, probe, l.slots, func(err error) {
			if p.record(key, a, err) {
				notify()
			}
		})
		p.mu.Lock()
		defer p.mu.Unlock()
		if l.users--; l.users == 0 {
			delete(p.limits, probe.Address)
		}
	})
	return a
}

// record reports whether this result completes the proof of key.
func (p *Prover) record(key string, a *attempt, err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	a.err = err
	for _, other := range p.sets[key] {
		if other.err != nil {
			return false
		}
	}
	return err == nil
}

func repeat(ctx context.Context, probe Probe, slots chan struct{}, report func(error)) {
	transport := probe.transport()
	defer transport.CloseIdleConnections()
	for start := time.Now(); ; {
		if retry.Sleep(ctx, min(max(time.Since(start)/8, minPause), maxPause)) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case slots <- struct{}{}:
		}
		err := probe.send(ctx, transport)
		<-slots
		if report(err); err == nil {
			return
		}
	}
}
