package hub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/builtin"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/failover/traffic/probe"
	"tripod.dev/tripod/failover/traffic/switchboard"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubtraffic "tripod.dev/tripod/hub/internal/traffic"
	"tripod.dev/tripod/hub/reach"
)

// ProbeConfig lets the leader probe the endpoints that global services have in one cluster.
type ProbeConfig struct {
	Cluster string `json:"cluster"`
	// Networks (CIDR) hold the cluster's nodes and load balancers.
	Networks []string `json:"networks"`
	// Ports is one port or a range, as text: "443", "30000-32767".
	Ports string `json:"ports"`
}

// probeable reads Probes, and names every field that is wrong.
func (c Config) probeable() ([]reach.Probeable, error) {
	var all []reach.Probeable
	var wrong []error
	for i, p := range c.Probes {
		prefixes, err := networks(fmt.Sprintf("probes[%d].networks", i), p.Networks)
		wrong = append(wrong, err)
		if !memberName.MatchString(p.Cluster) || len(p.Networks) == 0 {
			wrong = append(wrong, fmt.Errorf("probes[%d] must set \"cluster\" to a valid cluster name, "+
				"and \"networks\" to the CIDR ranges to which the hub may send health probes", i))
		}
		ports, err := utilnet.ParsePortRange(p.Ports)
		if err != nil || ports.Size == 0 {
			wrong = append(wrong, fmt.Errorf(`probes[%d].ports is %q: write a port or a range, such as "30000-32767"`, i, p.Ports))
			continue
		}
		all = append(all, reach.Probeable{Cluster: p.Cluster, Networks: prefixes, FirstPort: uint16(ports.Base), LastPort: uint16(ports.Base + ports.Size - 1)})
	}
	return all, errors.Join(wrong...)
}

// trafficSettings are Traffic, with the released key dns among them.
func (c Config) trafficSettings() (map[string]json.RawMessage, error) {
	if c.DNS.Listen == "" && len(c.DNS.Zones) == 0 {
		return c.Traffic, nil
	}
	if _, twice := c.Traffic[dns.Name]; twice {
		return nil, errors.New("the traffic driver DNS is configured twice in the hub's configuration. Keep only one set of settings")
	}
	released, err := json.Marshal(c.DNS)
	all := map[string]json.RawMessage{dns.Name: released}
	maps.Copy(all, c.Traffic)
	return all, err
}

func (c Config) validateTraffic() error {
	settings, err := c.trafficSettings()
	if err != nil {
		return err
	}
	return builtin.Kinds().Check(settings)
}

// authorizeProbe is nil if the configuration allows no probes.
func (m *endpoints) authorizeProbe() func(cluster string, target netip.AddrPort) error {
	allowed, err := m.config.probeable()
	if err != nil || len(allowed) == 0 { // Validate has reported the error
		return nil
	}
	return func(cluster string, target netip.AddrPort) error { return m.limits.Probe(allowed, cluster, target) }
}

// openTraffic makes the traffic drivers and the watch that gives them routes.
func (m *controllers) openTraffic() error {
	probes := probe.Config{Refusal: m.authorizeProbe(), ClientProbers: m.config.clientProberNames(),
		AskClientProber: func(ctx context.Context, name string, targets []string) ([]bool, error) {
			return m.sessions.AskClientProber(ctx, name, targets) // the sessions are opened later
		}}
	services, err := switchboard.ServicesAt(m.apiserver.Loopback())
	if err != nil {
		return err
	}
	settings, err := m.config.trafficSettings()
	if err != nil {
		return err
	}
	drivers, err := builtin.Kinds().Open(settings, m.trafficMember())
	if err != nil {
		return err
	}
	m.directory = m.newDirectory(drivers)
	m.services.routes = hubtraffic.New(hubtraffic.Config{
		Source: m.apiserver.Feeds().Of, Incarnation: m.store.Incarnation, NamespaceUID: m.namespaceUID,
		Reported: func(service string) { m.services.traffic.Reported(service) },
	})
	m.services.traffic, err = switchboard.New(switchboard.Config{
		Drivers: drivers, Services: services, WriteStatus: m.apiserver.Statuses().Update, Probes: probes, Registerer: m.metrics, Log: m.logger,
		Report: m.services.routes.Report,
	})
	return err
}

// namespaceUID asks the API server about a namespace that is newer than the catalog.
func (m *controllers) namespaceUID(ctx context.Context, name string) (types.UID, error) {
	if cached := m.services.catalog.Namespace(name); cached != nil {
		return cached.UID, nil
	}
	var namespace corev1.Namespace
	err := m.client.Get(ctx, client.ObjectKey{Name: name}, &namespace)
	return namespace.UID, client.IgnoreNotFound(err)
}

// serviceRefusals asks the traffic drivers, which are opened after the API server.
func (m *controllers) serviceRefusals(before, after *v1alpha1.GlobalService) []string {
	return m.services.traffic.Refusals(before, after)
}

// trafficMember is what the traffic drivers may know of this member.
func (m *endpoints) trafficMember() traffic.Member {
	given := traffic.Member{Stored: storedRoutes{m.store, m.senses.committed}, ClusterConfig: m.clusters.RESTConfig, Registerer: m.metrics, Log: m.logger}
	for _, member := range m.config.Members {
		given.Configured = append(given.Configured, traffic.Peer{Name: member.Name, Address: member.Address})
	}
	given.Current = func() (peers []traffic.Peer) {
		for _, member := range m.store.Membership().List() {
			peers = append(peers, traffic.Peer{Name: member.Name, Address: member.Address})
		}
		return peers
	}
	return given
}
