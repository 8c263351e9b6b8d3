package guard

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// resolverOf asks a name server that answers with the records for the query's name.
func resolverOf(t *testing.T, records func(name string) []string) resolver {
	conn, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan struct{})
	server := &dns.Server{PacketConn: conn, NotifyStartedFunc: func() { close(started) }}
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		reply.Authoritative = true
		for _, text := range records(query.Question[0].Name) {
			if record, _ := dns.NewRR(text); record.Header().Rrtype == dns.TypeCNAME || query.Question[0].Qtype == dns.TypeA {
				reply.Answer = append(reply.Answer, record)
			}
		}
		_ = w.WriteMsg(reply)
	})
	go func() { _ = server.ActivateAndServe() }()
	<-started
	t.Cleanup(func() { _ = server.Shutdown() })
	return resolver{rooted: map[string]string{}, Resolver: &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}}
}

func TestTheResolverFollowsTheAgentsName(t *testing.T) {
	var zone atomic.Pointer[map[string][]string]
	r := resolverOf(t, func(name string) []string { return (*zone.Load())[name] })
	for _, step := range []struct {
		what, rooted string
		records      []string
		want         []string
	}{
		{"an alias", "agent.test", []string{"agent.test. CNAME old.test.", "old.test. A 192.0.2.1"}, []string{"192.0.2.1:6445"}},
		{"the alias changes", "agent.test", []string{"agent.test. CNAME new.test.", "new.test. A 192.0.2.2"}, []string{"192.0.2.2:6445"}},
		{"the name disappears", "", nil, nil},
		{"a headless Service", "agent.test.", []string{"agent.test. A 192.0.2.3"}, []string{"192.0.2.3:6445"}},
		{"its pod is replaced", "agent.test.", []string{"agent.test. A 192.0.2.4"}, []string{"192.0.2.4:6445"}},
	} {
		zone.Store(&map[string][]string{"agent.test.": step.records})
		if got := r.resolve(t.Context(), "agent.test:6445", time.Minute); !slices.Equal(got, step.want) || r.rooted["agent.test"] != step.rooted {
			t.Errorf("%s: got %v and the name %q, want %v and %q", step.what, got, r.rooted["agent.test"], step.want, step.rooted)
		}
	}
}
