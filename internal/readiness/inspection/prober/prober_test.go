package prober

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"k8s.io/client-go/util/cert"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// startDNS resolves partner.example.test to 127.0.0.1, and no other name.
func startDNS(t *testing.T) *net.Resolver {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	go dns.ActivateAndServe(socket, nil, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply, question := new(dns.Msg).SetReply(query), query.Question[0]
		reply.Authoritative = true
		if question.Name == "partner.example.test." && question.Qtype == dns.TypeA {
			record, _ := dns.NewRR(question.Name + " A 127.0.0.1")
			reply.Answer = []dns.RR{record}
		}
		w.WriteMsg(reply)
	}))
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", socket.Addr().String())
	}}
}

func send(s *Server, header string) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(http.MethodGet, Path, nil), httptest.NewRecorder()
	request.Header.Set(Header, header)
	s.ServeHTTP(response, request)
	return response
}

func portOf(s *httptest.Server) int32 { return int32(s.Listener.Addr().(*net.TCPAddr).Port) }

func TestProbes(t *testing.T) {
	denied := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a denied server received a request") }))
	defer denied.Close()
	mux := http.NewServeMux()
	mux.Handle("/away", http.RedirectHandler(denied.URL, http.StatusFound))
	mux.Handle("/moved", http.RedirectHandler("/ip", http.StatusFound))
	mux.HandleFunc("/ip", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, netip.MustParseAddrPort(r.RemoteAddr).Addr())
	})
	mux.HandleFunc("/text", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "confidential") })
	plain, secure, mutual := httptest.NewServer(mux), httptest.NewTLSServer(mux), httptest.NewUnstartedServer(mux)
	mutual.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}
	mutual.StartTLS()
	defer plain.Close()
	defer secure.Close()
	defer mutual.Close()
	ownCA := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))
	otherCA, _, _ := cert.GenerateSelfSignedCertKey("other", nil, nil)
	byName := func(scheme string, s *httptest.Server) string {
		return fmt.Sprint(scheme, "://partner.example.test:", portOf(s))
	}
	egress := func(expected ...string) Target {
		return Target{Probe: v1alpha1.InspectEgress, ExpectedSources: expected}
	}
	public, key, _ := ed25519.GenerateKey(nil)
	server := &Server{HubKey: public, Resolver: startDNS(t), Timeout: time.Minute}
	for name, c := range map[string]struct {
		address, want string
		target        Target
	}{
		"an open port":                     {address: byName("tcp", plain)},
		"a closed port":                    {address: fmt.Sprint("tcp://127.0.0.2:", portOf(plain)), want: reasonConnectionFailed},
		"one working alternative":          {address: denied.URL + " " + plain.URL + "/ip"},
		"a known name":                     {"partner.example.test", "", Target{Probe: v1alpha1.InspectDNS}},
		"an unknown name":                  {address: "http://missing.example.test", want: reasonLookupFailed},
		"a name of a denied server":        {address: byName("http", denied), want: reasonDenied},
		"a redirect to a denied server":    {address: plain.URL + "/away", want: reasonDenied},
		"a redirect to an allowed server":  {address: plain.URL + "/moved"},
		"an HTTP error":                    {address: plain.URL + "/missing", want: reasonBadResponse},
		"a trusted certificate":            {secure.URL + "/ip", "", Target{CABundle: ownCA}},
		"an untrusted certificate":         {secure.URL + "/ip", reasonCertificateInvalid, Target{CABundle: string(otherCA)}},
		"a certificate for another host":   {address: byName("tls", mutual), want: reasonCertificateInvalid},
		"a server that needs mutual TLS":   {address: "tls://" + mutual.Listener.Addr().String()},
		"an expected source address":       {plain.URL + "/ip", "", egress("127.0.0.0/8")},
		"an unexpected source address":     {plain.URL + "/ip", reasonUnexpectedSource, egress("192.0.2.0/24")},
		"an echo service that sends prose": {plain.URL + "/text", reasonBadResponse, egress()},
	} {
		c.target.Addresses = strings.Fields(c.address)
		body := send(server, Request{Targets: []Target{c.target}, Thresholds: v1alpha1.InspectionThresholds{LatencyMillis: math.MaxInt32},
			Allow: Rules{{Networks: []string{"127.0.0.0/8"}, Ports: []int32{portOf(plain), portOf(secure), portOf(mutual)}}}}.Sign(key)).Body
		var response Response
		if err := json.Unmarshal(body.Bytes(), &response); err != nil {
			t.Fatal(err)
		}
		if r := response.Results[0]; r.Reason != c.want || (r.State == v1alpha1.InspectionPassed) != (c.want == "") || strings.Contains(r.Message, "confidential") {
			t.Errorf("%s: got %+v, want the reason %q", name, r, c.want)
		}
	}
}

func TestOnlyTheHubsRequestsForThisPodAreAccepted(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil)
	_, other, _ := ed25519.GenerateKey(nil)
	for header, want := range map[string]int{
		"": 403, Request{PodUID: "a"}.Sign(other): 403, Request{PodUID: "b"}.Sign(key): 403, Request{PodUID: "a"}.Sign(key): 200,
	} {
		if got := send(&Server{HubKey: public, PodUID: "a"}, header).Code; got != want {
			t.Errorf("%q: got %d, want %d", header, got, want)
		}
	}
}

func TestRules(t *testing.T) {
	policy := v1alpha1.InspectionPolicySpec{Allow: []v1alpha1.InspectionRule{
		{Networks: []string{"0.0.0.0/0", "::/0"}, Namespaces: []string{"pay"}}, {Networks: []string{"192.0.2.0/24"}, Ports: []int32{443}},
	}}
	for request, want := range map[string]bool{
		"pay 198.51.100.1:22": true, "shop 198.51.100.1:443": false, "shop 192.0.2.1:443": true, "shop 192.0.2.1:22": false,
		"pay 127.0.0.1:80": false, "pay [::ffff:127.0.0.1]:80": false, "pay [::1]:80": false, "pay 0.0.0.0:80": false, "pay [fe80::1%eth0]:80": false,
	} {
		namespace, destination, _ := strings.Cut(request, " ")
		if got := RulesFor(policy, namespace).allow(netip.MustParseAddrPort(destination)); got != want {
			t.Errorf("%s: got %v", request, got)
		}
	}
}

func TestThresholds(t *testing.T) {
	now := time.Now()
	valid := func(from, to int) observation {
		return observation{certificate: &x509.Certificate{NotBefore: now.AddDate(0, 0, from), NotAfter: now.AddDate(0, 0, to)}}
	}
	for want, observations := range map[string][]observation{
		"":                        {valid(-300, 31), valid(-2, 1), {lossPercent: new(int32(10))}, {latencies: []time.Duration{1, time.Second, 1}}},
		reasonCertificateExpiring: {valid(-300, 29)},
		reasonPacketLoss:          {{lossPercent: new(int32(20))}},
		reasonHighLatency:         {{latencies: []time.Duration{time.Second}}},
	} {
		for _, o := range observations {
			if got := evaluate(Target{}, "a", o, v1alpha1.InspectionThresholds{LatencyMillis: 250, LossPercent: 20, CertificateDays: 30}, now); got.Reason != want {
				t.Errorf("got %+v, want the reason %q", got, want)
			}
		}
	}
}
