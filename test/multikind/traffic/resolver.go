package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

const (
	// dnsTimeout is how long CoreDNS waits for a hub member that is lost (docs/routes-and-dns.md).
	dnsTimeout = 2 * time.Second
	// downTime is how long a server that did not answer is avoided.
	downTime = 15 * time.Second
)

// Resolver asks the hub members' DNS servers as a forwarding resolver does: each
// query starts at the next server, and a server that did not answer is avoided for a
// while. Rotating matters when one member is cut off and still tells what it knew.
type Resolver struct {
	// Servers are HOST:PORT.
	Servers []string
	// Timeout bounds one server's answer.
	Timeout time.Duration

	asked atomic.Uint32
	// failedAt has the time of each server's last query that timed out.
	failedAt sync.Map
}

// ErrNoAddress means that a server answered and the name leads nowhere now.
var ErrNoAddress = errors.New("the name has no address now")

// Resolve returns the first address of host.
func (r *Resolver) Resolve(ctx context.Context, host string) (string, error) {
	var last error
	for _, server := range r.candidates() {
		address, err := r.ask(ctx, server, host)
		if err == nil {
			return address, nil
		}
		last = err
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() && ctx.Err() == nil {
			r.failedAt.Store(server, time.Now())
		}
	}
	return "", fmt.Errorf("resolve %s: %w", host, last)
}

// candidates returns the servers that are not avoided, or all if there are none.
func (r *Resolver) candidates() []string {
	servers := slices.DeleteFunc(slices.Clone(r.Servers), func(server string) bool {
		at, failed := r.failedAt.Load(server)
		return failed && time.Since(at.(time.Time)) < downTime
	})
	if len(servers) == 0 {
		servers = r.Servers
	}
	start := int(r.asked.Add(1)) % max(1, len(servers))
	return slices.Concat(servers[start:], servers[:start])
}

func (r *Resolver) ask(ctx context.Context, server, host string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	question := new(dns.Msg)
	question.SetQuestion(dns.Fqdn(host), dns.TypeA)
	client := dns.Client{Timeout: r.Timeout}
	answer, _, err := client.ExchangeContext(ctx, question, server)
	if err != nil {
		return "", fmt.Errorf("ask %s: %w", server, err)
	}
	for _, rr := range answer.Answer {
		if a, ok := rr.(*dns.A); ok {
			return a.A.String(), nil
		}
	}
	return "", fmt.Errorf("ask %s: %w (%s)", server, ErrNoAddress, dns.RcodeToString[answer.Rcode])
}

// endpoint resolves host and joins the port.
func (r *Resolver) endpoint(ctx context.Context, host string, port string) (string, error) {
	address, err := r.Resolve(ctx, host)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(address, port), nil
}
