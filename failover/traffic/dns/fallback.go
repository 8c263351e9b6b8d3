package dns

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// upstreamTimeout is how long a Fallback waits for the hub, and how often it retries a hub that
// is down. It is well below the 2 s after which CoreDNS gives up on the Fallback.
const upstreamTimeout = 500 * time.Millisecond

// Fallback is the DNS server of an agent. It forwards queries to all hub members, and answers from
// the last exported zones only while none of them answers. It is safe for concurrent use.
type Fallback struct {
	log *slog.Logger

	zones atomic.Pointer[fallbackZones]
	// loaded is closed when zones is set for the first time.
	loaded  chan struct{}
	hubDown atomic.Bool
	// exchanges counts the upstream queries in flight; the slower ones outlive their client's query.
	exchanges sync.WaitGroup
}

type fallbackZones struct {
	local     *Server
	upstreams []string
}

// NewFallback returns a Fallback without zones.
func NewFallback(log *slog.Logger) *Fallback {
	return &Fallback{log: log, loaded: make(chan struct{})}
}

// Set replaces the zones. It ignores an export without zones or nameservers.
func (f *Fallback) Set(zones *agentv1.DNSZones) {
	if len(zones.GetZones()) == 0 || len(zones.GetNameservers()) == 0 {
		return
	}
	if f.zones.Swap(&fallbackZones{local: importZones(zones), upstreams: zones.GetUpstreams()}) == nil {
		close(f.loaded)
	}
}

// Run serves UDP and TCP on address until ctx ends. The port stays closed until the first zones
// are set, so that a resolver goes on to its next upstream at once.
func (f *Fallback) Run(ctx context.Context, address string) error {
	select {
	case <-ctx.Done():
		return nil
	case <-f.loaded:
	}
	udp, tcp, err := listen(address)
	if err != nil {
		return err
	}
	defer f.exchanges.Wait()
	return serveSockets(ctx, udp, tcp, f, f.awaitHub)
}

// ServeDNS answers one query.
func (f *Fallback) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	zones := f.zones.Load()
	reply := zones.local.answer(query)
	if reply.Authoritative && !f.hubDown.Load() {
		if live := f.forward(query, w.LocalAddr().Network(), zones.upstreams); live != nil {
			reply = live
		} else if !f.hubDown.Swap(true) {
			f.log.Warn("no hub member answers DNS queries; answering from the last known records")
		}
	}
	if err := writeReply(w, query, reply); err != nil {
		f.log.Debug("could not answer a DNS query", "error", err)
	}
}

// forward returns the first authoritative reply of a hub member, or nil.
func (f *Fallback) forward(query *dns.Msg, network string, upstreams []string) *dns.Msg {
	replies := make(chan *dns.Msg, len(upstreams))
	for _, upstream := range upstreams {
		query := query.Copy() // packing modifies the OPT record
		f.exchanges.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), upstreamTimeout)
			defer cancel()
			reply, _, err := (&dns.Client{Net: network}).ExchangeContext(ctx, query, upstream)
			if err != nil {
				reply = nil
			}
			replies <- reply
		})
	}
	for range upstreams {
		if reply := <-replies; reply != nil && reply.Authoritative {
			return reply
		}
	}
	return nil
}

// awaitHub resumes forwarding when a member answers again. Clients never wait for these queries.
func (f *Fallback) awaitHub(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry.NextTick(upstreamTimeout):
		}
		zones := f.zones.Load()
		if f.hubDown.Load() && f.forward(new(dns.Msg).SetQuestion(zones.local.zones[0], dns.TypeSOA), "udp", zones.upstreams) != nil {
			f.hubDown.Store(false)
			f.log.Info("the hub's DNS server is reachable again; forwarding queries to it instead of answering from the last known records")
		}
	}
}
