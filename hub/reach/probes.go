package reach

import (
	"errors"
	"net/netip"
	"slices"
)

// Probeable are the addresses of one cluster at which the hub may probe a service's endpoints.
type Probeable struct {
	Cluster             string
	Networks            []netip.Prefix
	FirstPort, LastPort uint16
}

// Probe says why an endpoint of cluster is not probed at target; nil if it is. A probe's result
// is shown to the service's author, so nothing is probed that allowed does not name for that cluster.
func (l Limits) Probe(allowed []Probeable, cluster string, target netip.AddrPort) error {
	address, port := plain(target.Addr()), target.Port()
	named := slices.ContainsFunc(allowed, func(p Probeable) bool {
		return p.Cluster == cluster && p.FirstPort <= port && port <= p.LastPort && slices.ContainsFunc(p.Networks, func(network netip.Prefix) bool {
			// A wide network does not open the member's own machine or a metadata service.
			return network.Contains(address) && (!local(address) || network.IsSingleIP())
		})
	})
	switch {
	// An address in another's clothes is dialled as it is written, and may lead elsewhere.
	case !named || address != target.Addr().Unmap():
		return errors.New("that address and port are not allowed for this cluster. Add them under \"probes\" in the hub's configuration file")
	case slices.Contains(l.OwnPorts, port) && l.own(address):
		return errors.New("that address is the hub itself. Use the application's address")
	}
	return nil
}
