// Package probe finds the endpoints of global services that do not answer. It opens a TCP
// connection, sends nothing and closes it. It asks only endpoints of the clusters that a name
// leads to, only where there is a choice, and only what the hub's configuration allows. Client
// probers, which run outside the centers, also probe the other allowed endpoints.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/internal/retry"
)

const (
	every   = time.Second
	timeout = time.Second
	atOnce  = 256
)

// Config of a Prober.
type Config struct {
	// Refusal says why an endpoint of a cluster is not probed; nil if it is. Without it nothing is.
	Refusal func(cluster string, target netip.AddrPort) error
	// Dial is optional.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// ClientProbers names the probers that run where the clients are. AskClientProber reports for each
	// ADDRESS:PORT whether one of them can connect to it.
	ClientProbers   []string
	AskClientProber func(ctx context.Context, name string, targets []string) ([]bool, error)
}

// Prober remembers one term's probes. It is safe for concurrent use.
type Prober struct {
	config Config

	mu      sync.Mutex
	tallies map[netip.AddrPort]tally
	clients clientView
}

// tally is the latest run of equal results of one target, and the verdict so far.
type tally struct {
	netprobe.Streak
	// silent counts once judged is true.
	judged, silent bool
}

func (t tally) after(answered bool) tally {
	if t.Streak = t.After(answered); t.Decisive() {
		t.judged, t.silent = true, !answered
	}
	return t
}

// differs is true if two tallies have different verdicts.
func (t tally) differs(other tally) bool { return t.judged != other.judged || t.silent != other.silent }

// New starts nothing.
func New(config Config) *Prober {
	if config.Dial == nil {
		config.Dial = (&net.Dialer{}).DialContext
	}
	return &Prober{config: config}
}

// Run probes until ctx ends, and calls changed for a service whose Finding may have changed.
func (p *Prober) Run(ctx context.Context, services func() []*v1alpha1.GlobalService, changed func(*v1alpha1.GlobalService)) {
	if p.config.Refusal == nil {
		return
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	if len(p.config.ClientProbers) > 0 {
		clients.Go(func() { retry.Every(ctx, clientsEvery, func() { p.clientRound(ctx, services(), changed) }) })
	}
	retry.Every(ctx, every, func() { p.round(ctx, services(), changed) })
}

// round asks each target once, however many services have it.
func (p *Prober) round(ctx context.Context, services []*v1alpha1.GlobalService, changed func(*v1alpha1.GlobalService)) {
	users := map[netip.AddrPort][]*v1alpha1.GlobalService{}
	for _, g := range services {
		for _, e := range p.choice(g) {
			if target, err := p.target(e); err == nil {
				users[target] = append(users[target], g)
			}
		}
	}
	p.keepOnly(users)
	var group errgroup.Group
	group.SetLimit(atOnce)
	for target, services := range users {
		group.Go(func() error {
			if answered := p.ask(ctx, target); ctx.Err() == nil && p.note(target, answered) {
				for _, g := range services {
					changed(g)
				}
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return nil
}

func (p *Prober) keepOnly(users map[netip.AddrPort][]*v1alpha1.GlobalService) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := make(map[netip.AddrPort]tally, len(users))
	for target := range users {
		kept[target] = p.tallies[target]
	}
	p.tallies = kept
}

// note is true if the result changes the target's verdict.
func (p *Prober) note(target netip.AddrPort, answered bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.tallies[target]
	after := before.after(answered)
	p.tallies[target] = after
	return after.differs(before)
}

func (p *Prober) ask(ctx context.Context, target netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := p.config.Dial(ctx, "tcp", target.String())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// choice are the endpoints between which probes decide. A standby's are never among them.
func (p *Prober) choice(g *v1alpha1.GlobalService) []v1alpha1.ServiceEndpoint {
	if p.config.Refusal == nil || g.Spec.Probe == v1alpha1.ProbeNone {
		return nil
	}
	if endpoints := g.EndpointsIn(g.Status.Active); len(endpoints) > 1 {
		return endpoints
	}
	return nil
}

// target is an IP address, so that what was allowed is what is dialled.
func (p *Prober) target(e v1alpha1.ServiceEndpoint) (netip.AddrPort, error) {
	target, err := netip.ParseAddrPort(e.Target())
	if err != nil || target.Port() == 0 {
		return target, errors.New("the endpoint needs an IP address and a port")
	}
	return target, p.config.Refusal(e.Cluster, target)
}

// Finding is what the probes say of one service.
type Finding struct {
	// Silent is for status.silent.
	Silent []string
	// CutOff is for status.cutOff.
	CutOff []v1alpha1.CutOffEndpoint
	// Unprobed says of each endpoint that is not probed why not.
	Unprobed []string
	// Pending is true while an endpoint has been asked too seldom for a verdict.
	Pending bool
	asked   bool
}

// Finding keeps an earlier leader's word on an endpoint until the prober has a verdict of its own.
func (p *Prober) Finding(g *v1alpha1.GlobalService) Finding {
	var f Finding
	for _, e := range p.choice(g) {
		target, err := p.target(e)
		if err != nil {
			f.Unprobed = append(f.Unprobed, fmt.Sprintf("endpoint %s is not probed for health (%v)", e.Target(), err))
			continue
		}
		p.mu.Lock()
		t := p.tallies[target]
		p.mu.Unlock()
		f.asked, f.Pending = true, f.Pending || !t.judged
		if t.silent || !t.judged && slices.Contains(g.Status.Silent, e.Target()) {
			f.Silent = append(f.Silent, e.Target())
		}
	}
	p.addClientResults(&f, g)
	slices.Sort(f.Silent)
	f.Silent = slices.Compact(f.Silent)
	return f
}

// Condition is Answering, if the finding says anything.
func (f Finding) Condition() (c metav1.Condition, present bool) {
	c.Type = v1alpha1.ConditionAnswering
	switch {
	case len(f.CutOff) > 0:
		var endpoints []string
		for _, e := range f.CutOff {
			endpoints = append(endpoints, e.Endpoint)
		}
		c.Status, c.Reason = metav1.ConditionFalse, "ClientsCutOff"
		c.Message = "the client probers cannot connect to " + strings.Join(endpoints, ", ") + ", although the hub can. Check the network between " +
			"the clients and that cluster"
	case len(f.Silent) > 0:
		c.Status, c.Reason = metav1.ConditionFalse, "Silent"
		c.Message = "the hub's leader cannot connect to " + strings.Join(f.Silent, ", ") + ". Unreachable endpoints are left out of DNS answers, " +
			"unless no other endpoint responds"
	case len(f.Unprobed) > 0:
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, "NotProbed", strings.Join(f.Unprobed, "; ")
	case f.asked && !f.Pending:
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, "Answering", "every endpoint in the clusters that receive traffic accepts connections from the hub"
	}
	return c, c.Reason != ""
}
