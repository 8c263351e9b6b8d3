// Package reach limits the addresses that a hub member connects to on other people's word.
// The author of a Cluster or of a plan chooses an address; without a limit the member could
// be made to ask servers that only the member can reach.
package reach

import (
	"fmt"
	"net/netip"
	"slices"
	"syscall"
)

// Limits are one member's. The zero value refuses loopback, link-local, multicast and
// unspecified addresses, and those of clouds' metadata services.
type Limits struct {
	// Clusters, if any, are the only networks of clusters in mode Direct.
	Clusters []netip.Prefix
	// Deprecated: use Clusters, to which these networks are added.
	Allow []netip.Prefix
	// Steps are networks that steps of plans may call although they would be refused.
	Steps []netip.Prefix
	// Own are the addresses of the hub's members, and OwnPorts the ports that they
	// serve there, which are refused whatever is allowed.
	Own      func() []netip.Addr
	OwnPorts []uint16
}

// metadata services that are not link-local: AWS (IPv6), Alibaba, Azure, Oracle.
var metadata = []netip.Addr{
	netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("100.100.100.200"),
	netip.MustParseAddr("168.63.129.16"), netip.MustParseAddr("192.0.0.192"),
}

// nat64 embeds IPv4 addresses, and so does 6to4: a gateway on the way would turn
// them back.
var embedding = []struct {
	prefix netip.Prefix
	at     int
}{{netip.MustParsePrefix("64:ff9b::/96"), 12}, {netip.MustParsePrefix("2002::/16"), 2}}

// Cluster says why target is not connected to as a cluster's API server; nil if it is.
func (l Limits) Cluster(target netip.AddrPort) error {
	switch address := plain(target.Addr()); {
	case slices.Contains(l.OwnPorts, target.Port()) && l.own(address):
		return fmt.Errorf("spec.access.server resolves to %s, which is the hub itself. Set the address of the cluster's API server", target)
	case within(l.Clusters, address), within(l.Allow, address):
	case len(l.Clusters)+len(l.Allow) > 0:
		return fmt.Errorf("spec.access.server resolves to %s, which is not on the hub's allowlist. "+
			"Add the address to directAccess.allow in the hub's configuration", target)
	case local(address):
		return fmt.Errorf(
			"spec.access.server resolves to %s, which the hub may not connect to by default. If the cluster's API server runs there, "+
				"add the address to directAccess.allow in the hub's configuration",
			target)
	}
	return nil
}

// Step says why no step of a plan calls target; nil if steps may.
func (l Limits) Step(target netip.AddrPort) error {
	address := plain(target.Addr())
	switch own := l.own(address); {
	case own && slices.Contains(l.OwnPorts, target.Port()):
		return fmt.Errorf("a hook may not call address %s, which is the hub itself. Point the hook at another server", target)
	case within(l.Steps, address):
	case own || local(address):
		return fmt.Errorf("a hook may not call address %s, which belongs to a hub member's own machine. To allow the call, "+
			"list %s in stepAccess.allow in every hub member's configuration",
			address, netip.PrefixFrom(address, address.BitLen()))
	}
	return nil
}

func (l Limits) own(address netip.Addr) bool {
	return l.Own != nil && slices.ContainsFunc(l.Own(), func(own netip.Addr) bool { return plain(own) == address })
}

func within(networks []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(address) })
}

// local is true for an address that means something else on each machine.
func local(address netip.Addr) bool {
	return address.IsLoopback() || address.IsLinkLocalUnicast() || address.IsMulticast() || address.IsUnspecified() ||
		address == netip.AddrFrom4([4]byte{255, 255, 255, 255}) || address.Is4() && address.As4()[0] == 0 || slices.Contains(metadata, address)
}

// plain is an address as it is in the end: without a zone, and IPv4 if it is that in
// IPv6's clothes.
func plain(address netip.Addr) netip.Addr {
	address = address.Unmap().WithZone("")
	for _, e := range embedding {
		if address.Is6() && e.prefix.Contains(address) {
			bytes := address.As16()
			return netip.AddrFrom4([4]byte(bytes[e.at : e.at+4]))
		}
	}
	return address
}

// Control makes a net.Dialer's Control of Limits.Cluster or Limits.Step. It sees what a name
// was resolved to, right before the connection, so that a name that changes its mind is not
// believed.
func Control(refusal func(netip.AddrPort) error) func(network, address string, _ syscall.RawConn) error {
	return func(_, address string, _ syscall.RawConn) error {
		target, err := netip.ParseAddrPort(address)
		if err != nil {
			return fmt.Errorf("%q is not a valid IP address and port: %w", address, err)
		}
		return refusal(target)
	}
}
