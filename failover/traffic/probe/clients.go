package probe

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// An endpoint is cut off when the hub can connect to it and no client prober can. A prober counts against a cluster only while
// it reaches another cluster, so an outage of the clients' own network blames no endpoint. Standbys are probed too, because a
// switchover needs a target that clients can reach.

const clientsEvery = 2 * time.Second

// clientView holds the results of the client probers. Prober.mu guards it.
type clientView struct {
	tallies map[netip.AddrPort]clientTally
	// failures describe the probers that gave no result in the last round.
	failures []string
}

type clientTally struct {
	tally
	// since is the start of the first round of the failures that lead to the verdict.
	since time.Time
}

// clientRound probes the endpoints of all services from every client prober.
func (p *Prober) clientRound(ctx context.Context, services []*v1alpha1.GlobalService, changed func(*v1alpha1.GlobalService)) {
	clusters := map[netip.AddrPort]string{}
	for _, g := range services {
		for target, e := range p.clientTargets(g) {
			clusters[target] = e.Cluster
		}
	}
	began := time.Now()
	suspects, failures := p.askClients(ctx, clusters)
	cutOff := p.acceptingConnections(ctx, suspects)
	if ctx.Err() != nil {
		return
	}
	next := clientView{tallies: make(map[netip.AddrPort]clientTally, len(clusters)), failures: failures}
	p.mu.Lock()
	different := !slices.Equal(p.clients.failures, failures)
	for target := range clusters {
		before := p.clients.tallies[target]
		after := clientTally{before.after(!cutOff[target]), before.since}
		if !before.silent && after.Length == 1 {
			after.since = began
		}
		next.tallies[target], different = after, different || after.differs(before.tally)
	}
	p.clients = next
	p.mu.Unlock()
	if different {
		for _, g := range services {
			changed(g)
		}
	}
}

// clientTargets returns the endpoints of a service that the client probers probe.
func (p *Prober) clientTargets(g *v1alpha1.GlobalService) map[netip.AddrPort]v1alpha1.ServiceEndpoint {
	if len(p.config.ClientProbers) == 0 || p.config.Refusal == nil || g.Spec.Probe == v1alpha1.ProbeNone {
		return nil
	}
	targets := map[netip.AddrPort]v1alpha1.ServiceEndpoint{}
	for _, e := range g.Spec.Endpoints {
		if target, err := p.target(e); err == nil {
			targets[target] = e
		}
	}
	return targets
}

// askClients returns the targets that no prober reaches, although one of them reaches another cluster.
func (p *Prober) askClients(ctx context.Context, clusters map[netip.AddrPort]string) (suspects []netip.AddrPort, failures []string) {
	targets := slices.Collect(maps.Keys(clusters))
	addresses := make([]string, len(targets))
	for i, target := range targets {
		addresses[i] = target.String()
	}
	results, errs := make([][]bool, len(p.config.ClientProbers)), make([]error, len(p.config.ClientProbers))
	var asking sync.WaitGroup
	for i, name := range p.config.ClientProbers {
		asking.Go(func() { results[i], errs[i] = p.config.AskClientProber(ctx, name, addresses) })
	}
	asking.Wait()
	reached, reachedClusters := map[netip.AddrPort]bool{}, map[string]bool{}
	for i, name := range p.config.ClientProbers {
		if errs[i] != nil || len(results[i]) != len(targets) {
			failures = append(failures, fmt.Sprintf("client prober %s gives no results, because %v", name, errs[i]))
			continue
		}
		for j, target := range targets {
			if results[i][j] {
				reached[target], reachedClusters[clusters[target]] = true, true
			}
		}
	}
	return slices.DeleteFunc(targets, func(target netip.AddrPort) bool {
		reachesAnother := len(reachedClusters) > 1 || len(reachedClusters) == 1 && !reachedClusters[clusters[target]]
		return reached[target] || !reachesAnother
	}), failures
}

// acceptingConnections returns the targets to which the hub can connect.
func (p *Prober) acceptingConnections(ctx context.Context, targets []netip.AddrPort) map[netip.AddrPort]bool {
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(atOnce)
	accepting := map[netip.AddrPort]bool{}
	for _, target := range targets {
		group.Go(func() error {
			answered := p.ask(ctx, target)
			mu.Lock()
			defer mu.Unlock()
			accepting[target] = answered
			return nil
		})
	}
	_ = group.Wait() // the functions return nil
	return accepting
}

// addClientResults completes a finding. It keeps an earlier leader's result until this one has its own.
func (p *Prober) addClientResults(f *Finding, g *v1alpha1.GlobalService) {
	targets := p.clientTargets(g)
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(targets) > 0 {
		f.Unprobed = append(f.Unprobed, p.clients.failures...)
	}
	for _, target := range slices.SortedFunc(maps.Keys(targets), netip.AddrPort.Compare) {
		e, t := targets[target], p.clients.tallies[target]
		since := g.CutOffSince(e)
		f.asked, f.Pending = true, f.Pending || !t.judged
		if !t.silent && (t.judged || since == nil) {
			continue
		}
		if since == nil {
			since = new(metav1.NewTime(t.since).Rfc3339Copy())
		}
		f.CutOff = append(f.CutOff, v1alpha1.CutOffEndpoint{Endpoint: e.Target(), Since: *since})
		if slices.Contains(g.Status.Active, e.Cluster) {
			f.Silent = append(f.Silent, e.Target())
		}
	}
}
