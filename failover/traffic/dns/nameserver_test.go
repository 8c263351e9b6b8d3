package dns

import (
	"testing"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
)

func TestAMemberWithAHostNameIsANameserverWithoutGlue(t *testing.T) {
	s, err := New(Config{
		Listen: "127.0.0.1:0", Zones: []string{"pay.test"}, Registerer: prometheus.NewRegistry(),
		Nameservers: []Nameserver{{"hub-a", "a.example.test"}, {"hub-b", "10.0.0.2"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var reply dns.Msg
	s.apex(&reply, &names{}, "pay.test.", dns.Question{Name: "pay.test.", Qtype: dns.TypeNS})
	if len(reply.Answer) != 2 || reply.Answer[0].(*dns.NS).Ns != "a.example.test." || len(reply.Extra) != 1 || reply.Extra[0].Header().Name != "hub-b.pay.test." {
		t.Errorf("got %v", &reply)
	}
	if address, found := s.nameserver("pay.test.", "hub-a.pay.test."); found {
		t.Errorf("hub-a.pay.test has the address %s", address)
	}
}
