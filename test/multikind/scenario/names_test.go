package scenario

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// listener is an endpoint on the host's side of the lab's bridge, which counts its connections.
type listener struct {
	net.Listener
	port  int
	asked atomic.Int64
}

func listenAt(t *testing.T, host string, port int) *listener {
	t.Helper()
	socket, err := net.Listen("tcp", net.JoinHostPort(host, fmt.Sprint(port)))
	noError(t, err)
	l := &listener{Listener: socket, port: socket.Addr().(*net.TCPAddr).Port}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			l.asked.Add(1)
			_ = conn.Close()
		}
	}()
	return l
}

// leadsTo is empty if every member's SRV records of a host have these listeners' ports.
func (f *Fleet) leadsTo(host string, want ...*listener) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		for _, server := range f.Resolvers() {
			reply, err := dns.ExchangeContext(ctx, new(dns.Msg).SetQuestion("_web._tcp."+host+".", dns.TypeSRV), server)
			if err != nil {
				return "", err
			}
			lacks := func(l *listener) bool {
				return !slices.ContainsFunc(reply.Answer, func(rr dns.RR) bool { return int(rr.(*dns.SRV).Port) == l.port })
			}
			if len(reply.Answer) != len(want) || slices.ContainsFunc(want, lacks) {
				return fmt.Sprintf("%s answers %v", server, reply.Answer), nil
			}
		}
		return "", nil
	}
}

func TestS68EndpointsAreDrainedAndFallSilent(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	d, err := f.Dataset(ctx)
	noError(t, err)
	primary, standby, host := d.Status.Primary, standbyOf(d), f.Lab.Centers()[0].Gateway.String()
	a, b, beside, unnamed := listenAt(t, host, 0), listenAt(t, host, 0), listenAt(t, host, 0), listenAt(t, host, 0)
	allow := func(cluster string, l *listener) string {
		return fmt.Sprintf("- {cluster: %s, networks: [%s/32], ports: '%d'}\n", cluster, host, l.port)
	}
	f.configureHub(t, "probes:\n"+allow(primary, a)+allow(primary, b)+allow(standby, beside)+allow(standby, unnamed))

	hub := func(input string, arguments ...string) string {
		return must(t)(f.Kubectl(context.WithoutCancel(ctx), strings.NewReader(input), append([]string{"--context", "hub", "-n", "pay"}, arguments...)...))
	}
	declare := func(name, mode string, endpoints ...string) {
		hub(fmt.Sprintf(
			"{apiVersion: tripod.dev/v1alpha1, kind: GlobalService, metadata: {name: %s}, spec: {host: %[1]s.pay.example.test, mode: %s, endpoints: [%s]}}\n",
			name, mode, strings.Join(endpoints, ", ")), "apply", "-f", "/dev/stdin")
	}
	at := func(cluster string, l *listener, state string) string {
		return fmt.Sprintf("{cluster: %s, address: %s, port: %d, state: %s}", cluster, host, l.port, state)
	}
	expect := func(what, name string, want ...*listener) {
		t.Helper()
		begun := time.Now()
		noError(t, f.await(ctx, time.Minute, what, f.leadsTo(name+".pay.example.test", want...)))
		f.tell(fmt.Sprintf("%s after %.1f s", what, time.Since(begun).Seconds()))
	}
	t.Cleanup(func() {
		hub("", "patch", "applications.tripod.dev", "ledger", "--type", "merge", "-p", `{"spec":{"services":["ledger"]}}`)
		hub("", "delete", "gsvc", "all", "active", "unnamed", "--ignore-not-found")
	})
	hub("", "patch", "applications.tripod.dev", "ledger", "--type", "merge", "-p", `{"spec":{"services":["ledger","active"]}}`)
	declare("active", "ActiveOnly", at(standby, beside, "Serving"), at(primary, a, "Serving"), at(primary, b, "Serving"))
	declare("unnamed", "AllHealthy", at(primary, unnamed, "Serving"), at(standby, beside, "Serving"))
	declare("all", "AllHealthy", at(primary, a, "Serving"), at(primary, b, "Drained"), at(standby, beside, "Serving"))
	expect("a drained endpoint is left out", "all", a, beside)
	expect("the name leads to the primary's endpoints", "active", a, b)
	hub("", "wait", "gsvc/all", "gsvc/active", "--for", "condition=Answering")

	noError(t, a.Close())
	expect("a silent endpoint is left out", "all", beside)
	expect("the primary's other endpoint is left", "active", b)
	f.anotherLeader(t, "")
	noError(t, f.Throughout(ctx, 5*time.Second, "a new leader keeps the silent endpoint out", f.leadsTo("all.pay.example.test", beside)))

	noError(t, b.Close())
	expect("the name keeps the primary's silent endpoints, although the standby's answers", "active", a, b)
	hub("", "wait", "gsvc/active", "--for", "condition=Answering=False")
	t.Log(hub("", "describe", "gsvc", "active"))
	expect("an endpoint that answers again is back", "all", listenAt(t, host, a.port), beside)

	says(t, hub("", "get", "gsvc", "unnamed", "-o", "yaml"), "NotProbed")
	if n := unnamed.asked.Load(); n > 0 {
		t.Errorf("an endpoint that the configuration names for another cluster was probed %d times", n)
	}
}
