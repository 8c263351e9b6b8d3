// Package clientprobe runs the probes of applications on the hub's leader.
package clientprobe

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	period  = 2 * time.Second
	timeout = 2 * time.Second
	// failureThreshold is the number of consecutive failures after which an address has failed.
	failureThreshold = 3
	maxConcurrent    = 1024
)

// Prober is safe for concurrent use.
type Prober struct {
	// Authorize returns an error for an address of a cluster that may not be probed. If it is nil, none may.
	Authorize func(cluster string, address netip.AddrPort) error

	mu     sync.Mutex
	states map[target]state
}

// state is the history of one target.
type state struct {
	succeeded bool
	failures  int
	lastError string
}

// Sync sets the targets to those of the applications, and returns the results so far. An
// application is missing from them until each of its addresses has passed or failed.
func (p *Prober) Sync(apps []*v1alpha1.Application, services []*v1alpha1.GlobalService) map[types.NamespacedName]failover.ProbeResult {
	var byName map[types.NamespacedName]*v1alpha1.GlobalService
	results, states := map[types.NamespacedName]failover.ProbeResult{}, map[target]state{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, app := range apps {
		if app.Spec.Probe == nil {
			continue
		}
		if byName == nil {
			byName = indexServices(services)
		}
		targets, skipped := p.targets(app, byName[types.NamespacedName{Namespace: app.Namespace, Name: app.Spec.Probe.Service}])
		result := failover.ProbeResult{Skipped: skipped}
		for _, t := range targets {
			s := p.states[t]
			if states[t] = s; s.failures >= failureThreshold {
				result.Failures = append(result.Failures, t.address.String()+": "+s.lastError)
			} else if s.succeeded {
				result.Succeeded++
			}
		}
		if result.Succeeded+len(result.Failures) == len(targets) {
			results[types.NamespacedName{Namespace: app.Namespace, Name: app.Name}] = result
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
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.round(ctx)
		case <-ctx.Done():
			p.mu.Lock()
			defer p.mu.Unlock()
			p.states = nil
			return
		}
	}
}

func (p *Prober) round(ctx context.Context) {
	p.mu.Lock()
	targets := slices.Collect(maps.Keys(p.states))
	p.mu.Unlock()
	var group errgroup.Group
	group.SetLimit(maxConcurrent)
	for _, t := range targets {
		group.Go(func() error {
			if failure := t.try(ctx); ctx.Err() == nil {
				p.record(t, failure)
			}
			return nil
		})
	}
	_ = group.Wait() // The functions return nil.
}

func (p *Prober) record(t target, failure string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch s, wanted := p.states[t]; {
	case !wanted:
	case failure == "":
		p.states[t] = state{succeeded: true}
	default:
		p.states[t] = state{s.succeeded, s.failures + 1, failure}
	}
}
