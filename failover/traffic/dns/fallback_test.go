package dns

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/freeport"
)

// flakyMember is a hub member's DNS server that can stop responding, like a machine without power.
type flakyMember struct {
	*Server
	address string
	silent  atomic.Bool
}

func (m *flakyMember) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	if !m.silent.Load() {
		m.Server.ServeDNS(w, query)
	}
}

func runUntilCleanup(t *testing.T, run func(context.Context) error) {
	done := make(chan error, 1)
	go func() { done <- run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// serveFlaky answers that the ledger is at 192.0.2.11.
func serveFlaky(t *testing.T) *flakyMember {
	t.Helper()
	udp, tcp, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &flakyMember{Server: serveRoute(t, ledger(1, "192.0.2.11")), address: udp.LocalAddr().String()}
	runUntilCleanup(t, func(ctx context.Context) error { return serveSockets(ctx, udp, tcp, m, func(context.Context) {}) })
	return m
}

// serveFallback returns the address of an agent whose records say that the ledger is at 10.0.0.1.
func serveFallback(t *testing.T, upstreams ...string) string {
	t.Helper()
	member := serve(t)
	exporter := &Server{zones: member.zones, udp: member.udp, config: Config{Stored: &disk{}, Nameservers: member.config.Nameservers}}
	zones, err := exporter.Export(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	zones.Upstreams = upstreams
	f, address := NewFallback(slog.New(slog.DiscardHandler)), freeport.Addresses(t, 1)[0]
	f.Set(zones)
	runUntilCleanup(t, func(ctx context.Context) error { return f.Run(ctx, address) })
	awaitResolved(t, "the agent starts", address, "")
	return address
}

// awaitResolved waits for an answer that contains want.
func awaitResolved(t *testing.T, when, resolver, want string) {
	t.Helper()
	var got string
	start := time.Now()
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		got = resolved(ctx, resolver)
		return got != "" && strings.Contains(got, want), nil
	}); err != nil {
		t.Fatalf("when %s, the answer is %q, want %q", when, got, want)
	}
	t.Logf("when %s, the answer takes %v", when, time.Since(start))
}

func TestNamesResolveWithoutTheHubAndFollowItWhileAnyMemberAnswers(t *testing.T) {
	a, b, c := serveFlaky(t), serveFlaky(t), serveFlaky(t)
	agent := serveFallback(t, a.address, b.address, c.address)
	stanza := stanzaOfTheManual(t, a.address, agent, b.address, c.address)
	resolver := coreDNS(t, stanza)

	a.silent.Store(true)
	b.silent.Store(true)
	awaitResolved(t, "only the farthest member answers", resolver, "192.0.2.11 for 1 s")
	c.silent.Store(true)
	awaitResolved(t, "all members are down", resolver, "10.0.0.1 for 1 s")
	awaitResolved(t, "CoreDNS starts during the outage", coreDNS(t, stanza), "10.0.0.1 for 1 s")

	if err := b.Switch(t.Context(), ledger(2, "192.0.2.12")); err != nil {
		t.Fatal(err)
	}
	b.silent.Store(false)
	awaitResolved(t, "a member returns with a new primary", resolver, "192.0.2.12 for 1 s")
}

func TestTheFallbackAnswersLikeAMemberWhileNoMemberCan(t *testing.T) {
	notReady := serve(t) // it answers SERVFAIL
	agent := serveFallback(t, notReady.Addr(), freeport.Addresses(t, 1)[0])
	const soa = "authority: example.test. 1 IN SOA hub-north-1.example.test. hostmaster.example.test. 0 60 10 3600 1"
	for _, test := range []struct {
		name string
		kind uint16
		want []string
	}{
		{"ledger.pay.example.test.", dns.TypeA, []string{"NOERROR authoritative", "ledger.pay.example.test. 1 IN A 10.0.0.1"}},
		{"ledger.pay.example.test.", dns.TypeAAAA, []string{"NOERROR authoritative", soa}},
		{"unknown.example.test.", dns.TypeA, []string{"NXDOMAIN authoritative", soa}},
		{"elsewhere.test.", dns.TypeA, []string{"REFUSED"}},
	} {
		for _, network := range []string{"udp", "tcp"} {
			reply, _, err := (&dns.Client{Net: network, Timeout: 10 * time.Second}).ExchangeContext(t.Context(), new(dns.Msg).SetQuestion(test.name, test.kind), agent)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(test.want, brief(reply)); diff != "" {
				t.Errorf("%s over %s (-want +got):\n%s", test.name, network, diff)
			}
		}
	}
}

func TestTheFallbackOpensNoPortBeforeItHasZones(t *testing.T) {
	taken, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	f := NewFallback(slog.New(slog.DiscardHandler))
	f.Set(nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := f.Run(ctx, taken.LocalAddr().String()); err != nil {
		t.Errorf("it tried to listen: %v", err)
	}
}
