package pledging

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/failover/guard"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// probeTicks is the interval between probes of a peer whose state is known.
	probeTicks = 10
	// probeTimeoutTicks leaves time to try all candidates: gRPC starts one every 250 ms.
	probeTimeoutTicks = 3
	// retryTicks is the interval after a failure that is not reported yet.
	retryTicks = 2
	// failureThreshold is how many consecutive probes must fail before the failure is reported.
	// The retries outlast the election of the peer's active replica.
	failureThreshold = 4
)

// prober tracks whether the agents of the hub's directory answer. A probe is a pledge request
// without roles, on the connection that real requests use. A prober is safe for concurrent use.
type prober struct {
	config Config

	mu      sync.Mutex
	targets map[string]*probeTarget // by cluster
}

type probeTarget struct {
	endpoint
	next     time.Duration // on Config.Clock
	inFlight bool
	failures int
	result   *agentv1.PeerProbe // nil until the first success or the first reported failure
}

// setPeers replaces the peers. A peer with new addresses keeps its result until it is probed again.
func (p *prober) setPeers(peers []*agentv1.PeerAgent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	targets := make(map[string]*probeTarget, len(peers))
	for _, peer := range peers {
		e := endpoint{peer.GetCluster(), strings.Join(peer.GetAddresses(), addressSeparator)}
		switch old := p.targets[e.cluster]; {
		case e.address == "":
		case old == nil:
			targets[e.cluster] = &probeTarget{endpoint: e}
		case old.endpoint != e:
			targets[e.cluster] = &probeTarget{endpoint: e, result: old.result}
		default:
			targets[e.cluster] = old
		}
	}
	p.targets = targets
}

// address returns the candidate addresses of a cluster's agent, or "".
func (p *prober) address(cluster string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.targets[cluster]; t != nil {
		return t.address
	}
	return ""
}

// due returns the peers to probe now. The caller must call finished for each.
func (p *prober) due() []*probeTarget {
	p.mu.Lock()
	defer p.mu.Unlock()
	var due []*probeTarget
	for _, t := range p.targets {
		if !t.inFlight && t.next <= p.config.Clock() {
			t.inFlight = true
			due = append(due, t)
		}
	}
	return due
}

// addEndpoints adds the connections that should stay open. An unreachable peer has none
// between two probes, because gRPC would redial it continuously.
func (p *prober) addEndpoints(wanted map[endpoint]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.targets {
		if t.inFlight || t.failures < failureThreshold {
			wanted[t.endpoint] = true
		}
	}
}

func (p *prober) finished(t *probeTarget, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.inFlight, t.next = false, p.config.Clock()+probeTicks*p.config.Lease.Tick
	if err == nil {
		t.failures, t.result = 0, &agentv1.PeerProbe{Cluster: t.cluster}
		return
	}
	if t.failures++; t.failures < failureThreshold {
		t.next = p.config.Clock() + retryTicks*p.config.Lease.Tick
		return
	}
	if t.failures == failureThreshold {
		p.config.Log.Warn("the agent of another cluster is unreachable", "cluster", t.cluster, "error", err)
	}
	t.result = &agentv1.PeerProbe{Cluster: t.cluster, Error: probeFailure(err)}
}

func (p *prober) results() []*agentv1.PeerProbe {
	p.mu.Lock()
	defer p.mu.Unlock()
	var results []*agentv1.PeerProbe
	for _, cluster := range slices.Sorted(maps.Keys(p.targets)) {
		if result := p.targets[cluster].result; result != nil {
			results = append(results, result)
		}
	}
	return results
}

// probeFailure classifies an error, because its text has ephemeral ports that would rewrite the
// Cluster's status after every probe. gRPC passes on connection errors only as text.
func probeFailure(err error) string {
	for _, class := range []struct{ text, failure string }{
		{errInactive.Error(), "the agent's pods have not elected a leader"},
		{"connection refused", "the connection is refused"},
		{"no such host", "the host name does not resolve"},
		{guard.ErrUnexpectedPeer.Error(), "another server answers at the address"},
		{guard.ErrForeignPeer.Error(), "another server answers at the address"},
		{"tls: ", "the TLS handshake fails"},
	} {
		if strings.Contains(err.Error(), class.text) {
			return class.failure
		}
	}
	return "the address does not answer"
}
