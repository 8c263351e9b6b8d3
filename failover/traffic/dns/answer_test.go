package dns

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"tripod.dev/tripod/failover/traffic"
)

// serveRoute runs a server that has one route.
func serveRoute(t *testing.T, route traffic.Route) *Server {
	t.Helper()
	s := serve(t)
	if err := s.Switch(t.Context(), route); err != nil {
		t.Fatal(err)
	}
	if err := s.Retain(t.Context(), []string{route.Service}); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestEDNS(t *testing.T) {
	s := serveRoute(t, ledger(1, "192.0.2.1"))
	for _, test := range []struct {
		version        uint8
		do             bool
		rcode, answers int
	}{{0, false, dns.RcodeSuccess, 1}, {0, true, dns.RcodeSuccess, 1}, {1, false, dns.RcodeBadVers, 0}} {
		query := new(dns.Msg).SetQuestion("ledger.pay.example.test.", dns.TypeA).SetEdns0(4096, test.do)
		query.IsEdns0().SetVersion(test.version)
		reply, err := dns.ExchangeContext(t.Context(), query, s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if edns := reply.IsEdns0(); reply.Rcode != test.rcode || len(reply.Answer) != test.answers || edns.Version() != 0 || edns.Do() != test.do {
			t.Errorf("want %+v, got\n%v", test, reply)
		}
	}
}

func TestOneAddressIsDrawnByWeightInEachFamily(t *testing.T) {
	route := ledger(1, "192.0.2.1", "192.0.2.2", "192.0.2.3", "2001:db8::1")
	route.MaxAddresses, route.Endpoints[0].Weight, route.Endpoints[2].Weight = 1, 3, 0
	s := serveRoute(t, route)
	told := map[string]int{}
	for range 4000 {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			reply := s.answer(new(dns.Msg).SetQuestion("ledger.pay.example.test.", kind))
			if len(reply.Answer) != 1 {
				t.Fatalf("got %v", reply)
			}
			told[dns.Field(reply.Answer[0], 1)]++
		}
	}
	if n := told["192.0.2.1"]; n < 2800 || n > 3200 || told["192.0.2.3"] > 0 {
		t.Errorf("weights 3, 1 and 0 are told so often: %v", told)
	}
}

func TestEndpointsThatShareAClusterOrAnAddressMakeNoDoubleRecords(t *testing.T) {
	route := ledger(1, "192.0.2.1", "192.0.2.2", "192.0.2.1")
	route.Endpoints[1].Cluster = "c1"
	s := serveRoute(t, route)
	got := brief(ask(t, s, "udp", "ledger.pay.example.test.", dns.TypeA))[1:]
	got = append(got, brief(ask(t, s, "udp", "ledger.pay.example.test.", dns.TypeSRV))[1:3]...)
	want := []string{
		"ledger.pay.example.test. 1 IN A 192.0.2.1", "ledger.pay.example.test. 1 IN A 192.0.2.2",
		"ledger.pay.example.test. 1 IN SRV 0 1 5432 c3.ledger.pay.example.test.", "ledger.pay.example.test. 1 IN SRV 0 2 5432 c1.ledger.pay.example.test.",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestCheck(t *testing.T) {
	s := serve(t)
	long := strings.Repeat(strings.Repeat("a", 59)+".", 4) + "example.test"
	for _, test := range []struct{ host, cluster, address, want string }{
		{"ledger.example.test", "north-1", "192.0.2.1", ""},
		{"Ledger.EXAMPLE.test.", "north-1", "2001:db8::1", ""},
		{"example.test", "north-1", "192.0.2.1", ""},
		{"xn--bcher-kva.example.test", "north-1", "192.0.2.1", ""},
		{"shop.somewhere-else.test", "north-1", "192.0.2.1", "none of the hub's zones (example.test, deep.example.test)"},
		{"notexample.test", "north-1", "192.0.2.1", "none of the hub's zones"},
		{"hub-north-1.example.test", "north-1", "192.0.2.1", "name server"},
		{"*.inn.example.test", "north-1", "192.0.2.1", "wildcard"},
		{"bücher.example.test", "north-1", "192.0.2.1", "xn--"},
		{"ledger.example.test\u00a0", "north-1", "192.0.2.1", `\u00a0" is not ASCII`},
		{"a..example.test", "north-1", "192.0.2.1", "not a DNS name"},
		{" a.example.test", "north-1", "192.0.2.1", "not a DNS name"},
		{"https://a.example.test", "north-1", "192.0.2.1", "not a DNS name"},
		{strings.Repeat("a", 64) + ".example.test", "north-1", "192.0.2.1", "not a DNS name"},
		{long, "north-1", "192.0.2.1", "too long for the SRV target"},
		{"a.example.test", "north 1", "192.0.2.1", "is not a valid cluster name"},
		{"a.example.test", "north-1", "lb-1.cloud.example.test", "give an IPv4 or IPv6 address"},
		{"a.example.test", "north-1", "192.0.2.1:80", "give an IPv4 or IPv6 address"},
		{"a.example.test", "north-1", "0.0.0.0", "no client can connect"},
		{"a.example.test", "north-1", "fe80::1%eth0", "no client can connect"},
	} {
		faults := s.Check(traffic.Route{Host: test.host, Endpoints: []traffic.Endpoint{{Cluster: test.cluster, Address: test.address}}})
		if test.want == "" && len(faults) > 0 || test.want != "" && (len(faults) != 1 || !strings.Contains(faults[0], test.want)) {
			t.Errorf("%+v: got %q", test, faults)
		}
	}
}

func TestAServerThatIsStoppedBeforeItHasStartedEnds(t *testing.T) {
	for range 100 {
		t.Run("at once", func(t *testing.T) { serve(t) })
	}
}
