package dns

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "configuration")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// strictUnbound sends from loopback, and has the server in the place of the root servers, too.
const strictUnbound = `server:
  outgoing-interface: 127.0.0.1
  do-ip6: no
  do-not-query-localhost: no
  module-config: iterator
  qname-minimisation: yes
  qname-minimisation-strict: yes
  harden-below-nxdomain: yes
  local-zone: test. nodefault
stub-zone:
  name: .
  stub-addr: %[1]s
stub-zone:
  name: example.test.
  stub-addr: %[1]s
`

func TestAStrictResolverFindsServiceRecords(t *testing.T) {
	s := serveRoute(t, ledger(1, "192.0.2.1"))
	config := writeFile(t, fmt.Sprintf(strictUnbound, strings.Replace(s.Addr(), ":", "@", 1)))
	for _, test := range []struct{ kind, name, want string }{
		{"SRV", "_postgresql._tcp.ledger.pay.example.test", "has SRV record 0 1 5432 c1.ledger.pay.example.test."},
		{"SRV", "_sip._udp.ledger.pay.example.test", "has SRV record"},
		{"A", "c1.ledger.pay.example.test", "has address 192.0.2.1"},
		{"SRV", "_postgresql._tcp.nothing.pay.example.test", "NXDOMAIN"},
	} {
		out, err := exec.CommandContext(t.Context(), "unbound-host", "-C", config, "-t", test.kind, test.name).CombinedOutput()
		if err != nil || !strings.Contains(string(out), test.want) {
			t.Errorf("Unbound (`make test` provides it) says of %s: %s (%v), want %q", test.name, out, err, test.want)
		}
	}
}

// coreDNS runs the lab's CoreDNS on loopback with a stanza for example.test, and returns its address.
func coreDNS(t *testing.T, stanza string) string {
	t.Helper()
	address := freeport.Addresses(t, 1)[0]
	_, port, _ := net.SplitHostPort(address)
	if !strings.HasPrefix(stanza, "example.test:53 {") {
		t.Fatalf("the stanza is not for example.test:53:\n%s", stanza)
	}
	stanza = strings.Replace(stanza, ":53 {", ":"+port+" {\nbind 127.0.0.1", 1)
	kubeapi.Run(t, filepath.Join(filepath.Dir(kubeapi.Program(t)), "coredns"), "-conf", writeFile(t, stanza))
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		return resolved(ctx, address) != "", nil
	}); err != nil {
		t.Fatalf("CoreDNS does not answer with\n%s", stanza)
	}
	return address
}

// resolved is the ledger's address and its TTL as a resolver tells them, or empty.
func resolved(ctx context.Context, resolver string) string {
	reply, _, err := (&dns.Client{Timeout: 10 * time.Second}).ExchangeContext(ctx, new(dns.Msg).SetQuestion("ledger.pay.example.test.", dns.TypeA), resolver)
	if err != nil || len(reply.Answer) != 1 {
		return ""
	}
	return fmt.Sprintf("%s for %d s", dns.Field(reply.Answer[0], 1), reply.Answer[0].Header().Ttl)
}

func stanzaOfTheManual(t *testing.T, members ...string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/routes-and-dns.md")
	if err != nil {
		t.Fatal(err)
	}
	const placeholders = "192.0.2.1 10.96.0.53 192.0.2.2 192.0.2.3"
	found := regexp.MustCompile("(?s)```corefile\n(.*?)```").FindSubmatch(page)
	if found == nil || !strings.Contains(string(found[1]), placeholders) {
		t.Fatalf("the page has no block of a Corefile that forwards to %s", placeholders)
	}
	return strings.Replace(string(found[1]), placeholders, strings.Join(members, " "), 1)
}

func TestPodsSeeASwitchAtTheirNextQuestionWithTheStanzaOfTheManual(t *testing.T) {
	s := serveRoute(t, ledger(1, "192.0.2.11"))
	// A member without power takes questions, and says nothing.
	lost, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lost.Close() })
	resolvers := map[string]string{
		"all members answer":    coreDNS(t, stanzaOfTheManual(t, s.Addr(), s.Addr())),
		"the first one is lost": coreDNS(t, stanzaOfTheManual(t, lost.LocalAddr().String(), s.Addr())),
	}
	for epoch, address := range []string{"192.0.2.12", "192.0.2.13", "192.0.2.11"} {
		if err := s.Switch(t.Context(), ledger(int64(2+epoch), address)); err != nil {
			t.Fatal(err)
		}
		for when, resolver := range resolvers {
			begun := time.Now()
			if got := resolved(t.Context(), resolver); got != address+" for 1 s" {
				t.Errorf("when %s, a pod is told %q after the switch to %s", when, got, address)
			}
			t.Logf("when %s, the answer takes %v", when, time.Since(begun))
		}
	}
}

// The manual warns of this.
func TestTheUsualCacheOfCoreDNSMakesAnAnswerLiveLonger(t *testing.T) {
	s := serveRoute(t, ledger(1, "192.0.2.11"))
	resolver := coreDNS(t, "example.test:53 {\ncache 30\nforward . "+s.Addr()+"\n}\n")
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		return resolved(ctx, resolver) == "192.0.2.11 for 5 s", nil
	}); err != nil {
		t.Errorf("a pod is told %s", resolved(t.Context(), resolver))
	}
}
