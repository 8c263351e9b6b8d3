// Package traffic is the contract of a traffic driver: what leads clients to
// where an application is active. The engine decides a route and commits it in
// GlobalService.status; drivers carry it out.
package traffic

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var (
	// ErrOlderEpoch is returned by Switch for a route older than the one in effect
	// (invariant I5).
	ErrOlderEpoch = errors.New("a newer route is already in effect")
	// ErrOff is returned by Switch of a driver that the member's configuration does not turn on.
	ErrOff = errors.New("the driver is not enabled in this hub member's configuration")
)

// Driver makes routes effective. It is safe for concurrent use, and its calls end with their
// context. Calls about one service never overlap, and a call that fails is made again.
type Driver interface {
	// Check says, without I/O, what of a route the driver can never carry out: one sentence
	// for each fault, with the field and the remedy. A sentence depends on no other field
	// than it names, because the hub tells old faults from new ones by their words.
	Check(route Route) []string
	// Switch makes the route effective before it returns. Doing it twice has the
	// effect of doing it once. A route with an epoch lower than the one in effect
	// for the same service is refused with ErrOlderEpoch and changes nothing.
	Switch(ctx context.Context, route Route) error
	// Withdraw forgets a service that is gone, or that no longer names the driver.
	Withdraw(ctx context.Context, service string) error
	// Retain forgets all other services: they went while nobody watched. It follows the
	// first Switch of each service that existed when the driver was started.
	Retain(ctx context.Context, services []string) error
}

// Route is where a name leads as of an epoch.
type Route struct {
	// Service is NAMESPACE/NAME, and UID tells a service from its successor of the
	// same name, whose epochs start anew.
	Service, UID string
	// Host is a fully qualified name without the final dot.
	Host  string
	Epoch int64
	TTL   time.Duration
	// MaxAddresses is how many addresses one client is told; 0 is all.
	MaxAddresses int
	// Created decides which of two services with one host has it: see Older.
	Created time.Time
	// Endpoints are where the name leads now; none means nowhere yet.
	Endpoints []Endpoint
}

// Endpoint is one place a route leads to.
type Endpoint struct {
	Cluster string
	Address string
	Port    uint16
	Weight  int32
}

// RouteOf reads the committed route of a service. AllHealthy leads everywhere
// until the engine has decided; ActiveOnly leads nowhere until then.
func RouteOf(g *v1alpha1.GlobalService) Route {
	st := &g.Status
	undecided := st.Epoch == 0 && g.Spec.Mode.ServesEverywhere()
	var answered []v1alpha1.ServiceEndpoint
	for _, e := range g.Spec.Endpoints {
		// Endpoints may share an address: that of a standby differs by its cluster, and a
		// drained one by its port.
		if undecided || slices.Contains(st.Answers, e.Address) && (len(st.Active) == 0 || slices.Contains(st.Active, e.Cluster)) {
			answered = append(answered, e)
		}
	}
	return routeTo(g, g.Preferred(answered))
}

// Widest is the route to all endpoints of a service, for Driver.Check.
func Widest(g *v1alpha1.GlobalService) Route { return routeTo(g, g.Spec.Endpoints) }

func routeTo(g *v1alpha1.GlobalService, endpoints []v1alpha1.ServiceEndpoint) Route {
	r := Route{
		Service: g.Namespace + "/" + g.Name, UID: string(g.UID), Host: g.Spec.Host, Epoch: g.Status.Epoch,
		TTL: time.Duration(g.Spec.TTLSeconds) * time.Second, MaxAddresses: int(g.Spec.MaxAddresses), Created: g.CreationTimestamp.Time,
	}
	for _, e := range endpoints {
		r.Endpoints = append(r.Endpoints, Endpoint{Cluster: e.Cluster, Address: e.Address, Port: uint16(e.Port), Weight: e.Weight})
	}
	return r
}

// Older is true if r has a host that other names too. All members decide alike.
func (r Route) Older(other Route) bool {
	if !r.Created.Equal(other.Created) {
		return r.Created.Before(other.Created)
	}
	return r.Service < other.Service
}

// CanonicalHost is a host in lower case and without the final dot.
func CanonicalHost(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }
