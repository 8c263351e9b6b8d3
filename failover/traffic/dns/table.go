package dns

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"

	"tripod.dev/tripod/failover/traffic"
)

// Table holds the routes in effect. Readers take a snapshot and never wait.
type Table struct {
	// current is copied on every write.
	current atomic.Pointer[names]
	ready   atomic.Bool

	mu       sync.Mutex
	services map[string]traffic.Route
}

// names is an immutable snapshot by canonical host name.
type names struct {
	hosts map[string]traffic.Route
	// parents are names above a host: they exist and have no records.
	parents map[string]bool
	serial  uint32
}

// NewTable returns a table without routes, which is not ready.
func NewTable() *Table {
	t := &Table{services: map[string]traffic.Route{}}
	t.current.Store(&names{hosts: map[string]traffic.Route{}, parents: map[string]bool{}, serial: 1})
	return t
}

// Ready says that the table has all routes that were committed when it was
// filled. Before, a name that is not in it is not known not to exist.
func (t *Table) Ready() { t.ready.Store(true) }

// Switch has the contract of traffic.Driver.
func (t *Table) Switch(_ context.Context, route traffic.Route) error {
	if err := checkAddresses(route); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	had, known := t.services[route.Service]
	if known && had.UID == route.UID && route.Epoch < had.Epoch {
		return fmt.Errorf("%w for GlobalService %s (version %d), so version %d was ignored", traffic.ErrOlderEpoch, route.Service, had.Epoch, route.Epoch)
	}
	t.services[route.Service] = route
	t.publishLocked()
	return nil
}

func checkAddresses(route traffic.Route) error {
	for _, e := range route.Endpoints {
		if _, err := netip.ParseAddr(e.Address); err != nil {
			return fmt.Errorf("the endpoint of GlobalService %s in cluster %s has the invalid address %q: give an IPv4 or IPv6 address",
				route.Service, e.Cluster, e.Address)
		}
	}
	return nil
}

// Forget drops the routes of the services for which gone is true.
func (t *Table) Forget(gone func(service string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.services, func(service string, _ traffic.Route) bool { return gone(service) })
	t.publishLocked()
}

func (t *Table) publishLocked() {
	t.current.Store(namesOf(t.services, t.current.Load().serial+1))
}

func namesOf(services map[string]traffic.Route, serial uint32) *names {
	next := &names{hosts: map[string]traffic.Route{}, parents: map[string]bool{}, serial: serial}
	for _, r := range services {
		host := dns.CanonicalName(r.Host)
		if other, taken := next.hosts[host]; taken && other.Older(r) {
			continue
		}
		next.hosts[host] = r
		for parent := host; ; {
			_, rest, more := strings.Cut(parent, ".")
			if !more || rest == "" {
				break
			}
			next.parents[rest] = true
			parent = rest
		}
	}
	return next
}
