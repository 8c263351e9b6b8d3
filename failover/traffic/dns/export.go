package dns

import (
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"tripod.dev/tripod/failover/traffic"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// standardPort is where the NS records say that members answer. A Service may map it to Config.Listen.
const standardPort = "53"

// Export returns the zones as this member has stored them, for a Fallback. It requires Config.Stored.
func (s *Server) Export(ctx context.Context) (*agentv1.DNSZones, error) {
	routes, err := s.storedRoutes(ctx)
	if err != nil {
		return nil, err
	}
	zones := &agentv1.DNSZones{Zones: s.zones}
	_, listenPort, _ := net.SplitHostPort(s.Addr())
	for _, n := range s.config.nameservers() {
		zones.Nameservers = append(zones.Nameservers, &agentv1.DNSNameserver{Name: n.Name, Address: n.Address})
		for _, port := range slices.Compact([]string{standardPort, listenPort}) {
			zones.Upstreams = append(zones.Upstreams, net.JoinHostPort(n.Address, port))
		}
	}
	for _, service := range slices.Sorted(maps.Keys(routes)) {
		route := routes[service]
		exported := &agentv1.DNSRoute{Service: service, Host: route.Host, MaxAddresses: int32(route.MaxAddresses), CreatedUnix: route.Created.Unix()}
		for _, e := range route.Endpoints {
			exported.Endpoints = append(exported.Endpoints, &agentv1.DNSEndpoint{Cluster: e.Cluster, Address: e.Address, Port: uint32(e.Port), Weight: e.Weight})
		}
		zones.Routes = append(zones.Routes, exported)
	}
	return zones, nil
}

// importZones returns a Server without sockets that answers as the exporting one did.
func importZones(zones *agentv1.DNSZones) *Server {
	s := &Server{zones: zones.GetZones(), table: NewTable()}
	for _, n := range zones.GetNameservers() {
		s.config.Nameservers = append(s.config.Nameservers, Nameserver{Name: n.GetName(), Address: n.GetAddress()})
	}
	routes := map[string]traffic.Route{}
	for _, r := range zones.GetRoutes() {
		route := traffic.Route{Service: r.GetService(), Host: r.GetHost(), TTL: storedTTL, MaxAddresses: int(r.GetMaxAddresses()),
			Created: time.Unix(r.GetCreatedUnix(), 0)}
		for _, e := range r.GetEndpoints() {
			route.Endpoints = append(route.Endpoints,
				traffic.Endpoint{Cluster: e.GetCluster(), Address: e.GetAddress(), Port: uint16(e.GetPort()), Weight: e.GetWeight()})
		}
		routes[route.Service] = route
	}
	s.table.current.Store(namesOf(routes, 1))
	s.table.Ready()
	return s
}
