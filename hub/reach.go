package hub

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/hub/reach"
)

// DirectAccessConfig limits where the hub connects to for clusters in mode Direct.
type DirectAccessConfig struct {
	// Allow are the only networks (CIDR) that are connected to. Empty is every
	// address but loopback, link-local and multicast ones and those of clouds'
	// metadata services. The hub's own ports are never connected to.
	Allow []string `json:"allow,omitempty"`
}

// StepAccessConfig widens where steps of plans may call.
type StepAccessConfig struct {
	// Allow are networks (CIDR) that steps may call although they belong to a member's own
	// machine: its address, loopback, link-local and metadata addresses. The hub's own ports
	// are never called.
	Allow []string `json:"allow,omitempty"`
}

// allowedNetworks reads both lists.
func (c Config) allowedNetworks() (reach.Limits, error) {
	clusters, err1 := networks("directAccess.allow", c.DirectAccess.Allow)
	steps, err2 := networks("stepAccess.allow", c.StepAccess.Allow)
	return reach.Limits{Clusters: clusters, Steps: steps}, errors.Join(err1, err2)
}

func networks(field string, texts []string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	for _, text := range texts {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("%s has %q, which is not a network in CIDR notation. Use a value such as 10.20.0.0/16", field, text)
		}
		all = append(all, prefix.Masked())
	}
	return all, nil
}

// reach is what the gateway and the steps of plans may connect to.
func (m *replica) reach() (reach.Limits, error) {
	limits, err := m.config.allowedNetworks()
	if err != nil {
		return reach.Limits{}, err
	}
	var ports []uint16
	for _, text := range []string{APIPort, RPCPort, RaftPort, EtcdPort} {
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return reach.Limits{}, fmt.Errorf("cannot read the port %q: %w", text, err)
		}
		ports = append(ports, uint16(port))
	}
	own := &ownAddresses{known: map[string][]netip.Addr{}, names: func() []string {
		names := m.config.ownNames()
		for _, info := range m.store.Membership().List() {
			names = append(names, info.Address)
		}
		return names
	}}
	limits.Own, limits.OwnPorts = own.list, ports
	return limits, nil
}

// ownNames lead to this member's ports.
func (c Config) ownNames() []string {
	names := []string{c.self().Address}
	if c.Listen != "" {
		names = append(names, c.Listen)
	}
	if net.ParseIP(c.Listen).IsUnspecified() {
		interfaces, _ := net.InterfaceAddrs() // without them the ports still ask for credentials
		for _, network := range interfaces {
			address, _, _ := strings.Cut(network.String(), "/")
			names = append(names, address)
		}
	}
	return names
}

// ownAddresses are where the members are. Names are looked up when they are asked
// for; what is known of one stays known while it cannot be.
type ownAddresses struct {
	names func() []string

	mu    sync.Mutex
	known map[string][]netip.Addr
}

func (o *ownAddresses) list() []netip.Addr {
	var all []netip.Addr
	for _, name := range o.names() {
		all = append(all, o.of(name)...)
	}
	return all
}

func (o *ownAddresses) of(name string) []netip.Addr {
	if address, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{address}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		o.known[name] = found
	}
	return slices.Clone(o.known[name])
}
