// Package clientprobe runs the probes of applications on the hub's leader.
package clientprobe

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/retry"
)

const (
	// tick is the unit of the intervals between rounds.
	tick          = 500 * time.Millisecond
	timeout       = 2 * time.Second
	maxConcurrent = 4096
)

// Prober is safe for concurrent use.
type Prober struct {
	// Authorize returns an error for an address of a cluster that may not be probed. If it is nil, none may.
	Authorize func(cluster string, address netip.AddrPort) error

	mu     sync.Mutex
	states map[types.NamespacedName]*state
}

// Sync sets the targets to those of the applications, and returns the results so far. An
// application is missing from them until each of its addresses has passed or failed.
func (p *Prober) Sync(apps []*v1alpha1.Application, services []*v1alpha1.GlobalService) map[types.NamespacedName]failover.ProbeResult {
	var byName map[types.NamespacedName]*v1alpha1.GlobalService
	results, states := map[types.NamespacedName]failover.ProbeResult{}, map[types.NamespacedName]*state{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, app := range apps {
		if app.Spec.Probe == nil {
			continue
		}
		if byName == nil {
			byName = indexServices(services)
		}
		name := types.NamespacedName{Namespace: app.Namespace, Name: app.Name}
		targets, skipped := p.targets(app, byName[types.NamespacedName{Namespace: app.Namespace, Name: app.Spec.Probe.Service}])
		if skipped != "" {
			results[name] = failover.ProbeResult{Skipped: skipped}
			continue
		}
		s := p.states[name]
		if s == nil || s.uid != app.UID || s.probe != *app.Spec.Probe {
			s = &state{uid: app.UID, probe: *app.Spec.Probe}
		}
		s.setTargets(targets)
		states[name] = s
		if result, known := s.result(); known {
			results[name] = result
		}
	}
	p.states = states
	return results
}

func indexServices(services []*v1alpha1.GlobalService) map[types.NamespacedName]*v1alpha1.GlobalService {
	byName := make(map[types.NamespacedName]*v1alpha1.GlobalService, len(services))
	for _, g := range services {
		byName[types.NamespacedName{Namespace: g.Namespace, Name: g.Name}] = g
	}
	return byName
}

// targets returns the addresses that a service resolves to, or the reason why none is probed.
func (p *Prober) targets(app *v1alpha1.Application, g *v1alpha1.GlobalService) (targets []target, skipped string) {
	probe := *app.Spec.Probe
	switch {
	case !slices.Contains(app.Spec.Services, probe.Service):
		return nil, fmt.Sprintf("the application's health probe does not run, because GlobalService %s (spec.probe.service) is not in spec.services", probe.Service)
	case g == nil:
		return nil, fmt.Sprintf("the application's health probe does not run, because GlobalService %s (spec.probe.service) does not exist", probe.Service)
	case p.Authorize == nil:
		return nil,
			"the application's health probe does not run, because the hub's configuration allows no probes. Add the service's addresses under \"probes\" in hub.yaml"
	}
	for _, e := range g.Preferred(g.EndpointsIn(g.Status.Active)) {
		if probe.Port != 0 {
			e.Port = probe.Port
		}
		address, err := netip.ParseAddrPort(e.Target())
		if err != nil || address.Port() == 0 {
			return nil, fmt.Sprintf("the application's health probe does not run, because endpoint %s of GlobalService %s has no port. Set spec.probe.port",
				e.Address, g.Name)
		}
		if err := p.Authorize(e.Cluster, address); err != nil {
			return nil, fmt.Sprintf("the application's health at %s is unknown: %v", address, err)
		}
		targets = append(targets, target{probe, g.Spec.Host, address})
	}
	if len(targets) == 0 {
		return nil, fmt.Sprintf("the application's health probe does not run, because GlobalService %s resolves to no address. Check the service's endpoints", g.Name)
	}
	return targets, ""
}

// Run probes the targets until ctx ends, and then forgets all results.
func (p *Prober) Run(ctx context.Context) {
	var attempts errgroup.Group
	attempts.SetLimit(maxConcurrent)
	for {
		select {
		case <-retry.NextTick(tick):
			p.startRounds(ctx, &attempts)
		case <-ctx.Done():
			_ = attempts.Wait() // The functions return nil.
			p.mu.Lock()
			defer p.mu.Unlock()
			p.states = nil
			return
		}
	}
}

// startRounds starts the rounds that are due at this tick. It does not wait for earlier rounds, because a request that
// hangs must delay neither the other applications nor the detection of a recovery.
func (p *Prober) startRounds(ctx context.Context, attempts *errgroup.Group) {
	var due []*round
	p.mu.Lock()
	for _, s := range p.states {
		if r := s.nextRound(time.Now()); r != nil {
			due = append(due, r)
		}
	}
	p.mu.Unlock()
	for _, r := range due {
		for _, a := range r.addresses {
			attempts.Go(func() error {
				if failure := a.try(ctx); ctx.Err() == nil {
					p.mu.Lock()
					defer p.mu.Unlock()
					r.record(a, failure, time.Now())
				}
				return nil
			})
		}
	}
}
