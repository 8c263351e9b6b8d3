package inspection

import (
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

const (
	// apiServerName resolves through the pod's search path, whatever the cluster's domain is.
	apiServerName = "kubernetes.default.svc"
	httpsPort     = 443
	// maxPeers and maxLinks keep the number of probes linear in the number of nodes and clusters.
	maxPeers, maxLinks = 3, 4
)

var clusterDNS = prober.Target{Probe: v1alpha1.InspectDNS, Addresses: []string{apiServerName}}

// application is an Application with the objects that it names.
type application struct {
	*v1alpha1.Application
	datasets   []*v1alpha1.Dataset
	services   []*v1alpha1.GlobalService
	placements []*v1alpha1.Placement
}

// clusters returns where the application runs or can fail over to.
func (a application) clusters() (names []string) {
	for _, d := range a.datasets {
		for _, member := range d.Spec.Members {
			names = append(names, member.Cluster)
		}
	}
	for _, g := range a.services {
		for _, endpoint := range g.Spec.Endpoints {
			names = append(names, endpoint.Cluster)
		}
	}
	for _, p := range a.placements {
		for _, decision := range p.Status.Decisions {
			names = append(names, decision.Cluster)
		}
	}
	if a.Spec.Standby != nil {
		names = append(names, a.Spec.Standby.ClusterNames()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// targets returns the application's probes in one cluster.
func (a application) targets(cluster string) []prober.Target {
	targets := []prober.Target{clusterDNS}
	for _, d := range a.Spec.Inspection.Dependencies {
		targets = append(targets, prober.Target{Probe: v1alpha1.InspectDependency, Name: d.Name, Addresses: []string{d.URL}, CABundle: d.CABundle})
		if e := d.Egress; e != nil {
			targets = append(targets, prober.Target{Probe: v1alpha1.InspectEgress, Name: d.Name, Addresses: []string{e.EchoURL}, ExpectedSources: e.Expected})
		}
	}
	for _, d := range a.datasets {
		targets = append(targets, replicationTargets(d, cluster)...)
	}
	for _, g := range a.services {
		targets = append(targets, gatewayTargets(g)...)
	}
	return append(targets, a.signInTargets()...)
}

// replicationTargets includes the paths between standbys, which carry no traffic until a failover needs them.
func replicationTargets(d *v1alpha1.Dataset, cluster string) (targets []prober.Target) {
	if !slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return m.Cluster == cluster }) {
		return nil
	}
	for _, m := range d.Spec.Members {
		if m.Cluster != cluster && m.Address != "" {
			targets = append(targets, prober.Target{Probe: v1alpha1.InspectReplication, Name: d.Name + "/" + m.Cluster, Addresses: []string{"tcp://" + m.Address}})
		}
	}
	return targets
}

// gatewayTargets skips a standby's endpoint unless it is an ingress gateway, because stopped workloads do not listen.
func gatewayTargets(g *v1alpha1.GlobalService) (targets []prober.Target) {
	for _, e := range g.Spec.Endpoints {
		if e.Port == 0 || e.State == v1alpha1.EndpointDrained || g.Spec.HTTP == nil && !slices.Contains(g.Status.Active, e.Cluster) {
			continue
		}
		target := prober.Target{Probe: v1alpha1.InspectGateway, Name: g.Name + "/" + e.Target(), Addresses: []string{"tcp://" + e.Target()}}
		if e.Port == httpsPort {
			target.Addresses, target.ServerName = []string{"tls://" + e.Target()}, g.Spec.Host
		}
		targets = append(targets, target)
	}
	return targets
}

// serviceTargets connects to cluster IPs, so that a DNS failure fails only the probe DNS.
func serviceTargets(probers, apiServer *corev1.Service) []prober.Target {
	return []prober.Target{
		clusterDNS,
		{Probe: v1alpha1.InspectService, Addresses: address("tcp", probers.Spec.ClusterIP, prober.Port), MeasureLoss: true},
		{Probe: v1alpha1.InspectAPIServer, Addresses: address("tls", apiServer.Spec.ClusterIP, httpsPort), ServerName: apiServerName},
	}
}

// peerTargets returns the probes from pods[self] to other nodes. Their distance in the list is spread, because
// neighbors often share a rack.
func peerTargets(pods []corev1.Pod, self int) (targets []prober.Target) {
	others := slices.Concat(pods[self+1:], pods[:self])
	count := min(maxPeers, len(others))
	for i := range count {
		if peer := &others[i*len(others)/count]; checkRunning(peer) == nil {
			targets = append(targets, prober.Target{
				Probe: v1alpha1.InspectPod, Name: peer.Spec.NodeName, Addresses: address("tcp", peer.Status.PodIP, prober.Port), MeasureLoss: true})
		}
	}
	return targets
}

// linkTargets returns the probes from clusters[self] to other agents. It prefers one cluster of each other center.
func linkTargets(clusters []*v1alpha1.Cluster, self int) []prober.Target {
	var preferred, others []prober.Target
	covered := map[string]bool{clusters[self].Spec.Center: true}
	for _, peer := range slices.Concat(clusters[self+1:], clusters[:self]) {
		target := prober.Target{Probe: v1alpha1.InspectLink, Name: peer.Name, MeasureLoss: true}
		for _, address := range peer.AgentAddresses() {
			target.Addresses = append(target.Addresses, "tcp://"+address)
		}
		if covered[peer.Spec.Center] {
			others = append(others, target)
		} else {
			preferred, covered[peer.Spec.Center] = append(preferred, target), true
		}
	}
	return append(preferred, others...)[:min(maxLinks, len(clusters)-1)]
}

func address(scheme, host string, port int) []string {
	return []string{scheme + "://" + net.JoinHostPort(host, strconv.Itoa(port))}
}
