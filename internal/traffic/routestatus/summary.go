package routestatus

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// EntryDNS is the entry of the flow that the hub's own traffic drivers serve. No cluster name has capital letters.
const EntryDNS = "DNS"

// Summary describes one GlobalService. It is the JSON output of `tripodctl traffic`.
type Summary struct {
	Namespace string               `json:"namespace"`
	Name      string               `json:"name"`
	Host      string               `json:"host"`
	Mode      v1alpha1.ServiceMode `json:"mode"`
	Drivers   []string             `json:"drivers"`
	Epoch     int64                `json:"epoch"`
	State     State                `json:"state"`
	Flows     []Flow               `json:"flows,omitempty"`
	Clusters  []ClusterProof       `json:"clusters,omitempty"`
	Problems  []string             `json:"problems,omitempty"`
}

// Flow says where one class of traffic goes from one entry, which is a cluster or EntryDNS.
type Flow struct {
	Entry  string                `json:"entry"`
	Match  string                `json:"match"`
	Reason v1alpha1.TargetReason `json:"reason"`
	// Outdated is true if the entry cluster is lost, or has only reported on an earlier route.
	Outdated     bool              `json:"outdated,omitempty"`
	Destinations Shares            `json:"destinations,omitempty"`
	Excluded     []ExcludedCluster `json:"excluded,omitempty"`
}

// ExcludedCluster has an endpoint, but receives nothing of a flow.
type ExcludedCluster struct {
	Cluster string    `json:"cluster"`
	Reason  Exclusion `json:"reason"`
}

// ClusterProof is a cluster's state, with the figures of its last report.
type ClusterProof struct {
	Cluster     string `json:"cluster"`
	State       State  `json:"state"`
	Outdated    bool   `json:"outdated,omitempty"`
	Epoch       int64  `json:"epoch"`
	GatewayPods int32  `json:"gatewayPods"`
	ProvenPods  int32  `json:"provenPods"`
	// Proxy is nil unless the GlobalService has a proxy and the cluster's agent has reported on it.
	Proxy *v1alpha1.ProxyStatus `json:"proxy,omitempty"`
	// Limits is nil unless the cluster's backend has limits.
	Limits *v1alpha1.AppliedLimits `json:"limits,omitempty"`
}

// Share is a cluster's part of a flow, rounded to a tenth of a percent.
type Share struct {
	Cluster string  `json:"cluster"`
	Percent float64 `json:"percent"`
}

// Shares are sorted by cluster.
type Shares []Share

func (s Shares) String() string {
	var parts []string
	for _, share := range s {
		parts = append(parts, fmt.Sprintf("%s %g%%", share.Cluster, share.Percent))
	}
	return strings.Join(parts, ", ")
}

// SharesOf converts weights by cluster to percentages. It omits the clusters of weight 0.
func SharesOf(weights map[string]float64) (shares Shares) {
	var total float64
	for _, weight := range weights {
		total += weight
	}
	for cluster, weight := range weights {
		if weight > 0 {
			shares = append(shares, Share{cluster, math.Round(1000*weight/total) / 10})
		}
	}
	slices.SortFunc(shares, func(a, b Share) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return shares
}

// Summarize describes a GlobalService from its spec and status alone.
func Summarize(g *v1alpha1.GlobalService) Summary {
	s := Summary{Namespace: g.Namespace, Name: g.Name, Host: g.Spec.Host, Mode: g.Spec.Mode, Drivers: g.Spec.Drivers, Epoch: g.Status.Epoch}
	s.State, s.Problems = Proof(g)
	if UsesDNS(g) {
		s.Flows = append(s.Flows, dnsFlow(g))
	}
	for _, cluster := range g.RoutedClusters() {
		report := g.RouteIn(cluster)
		outdated := report.Cluster != "" && (g.Site(cluster).Lost || !g.IsCurrent(report))
		s.Clusters = append(s.Clusters, ClusterProof{Cluster: cluster, State: ClusterState(g, cluster), Outdated: outdated, Epoch: report.Epoch,
			GatewayPods: report.GatewayPods, ProvenPods: report.ProvenPods, Proxy: report.Proxy, Limits: report.Limits})
		for _, target := range report.Targets {
			s.Flows = append(s.Flows, clusterFlow(g, cluster, target, outdated))
		}
	}
	s.Problems = slices.Concat(s.Problems, flowProblems(g, s.Flows), ProxyProblems(g), ignoredLimits(g))
	if c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionSwitched); c != nil && c.Status == metav1.ConditionUnknown {
		s.Problems = append(s.Problems, c.Message)
	}
	return s
}

// ignoredLimits finds the agents of an earlier release, which prove a route without its limits.
func ignoredLimits(g *v1alpha1.GlobalService) (problems []string) {
	for _, cluster := range EndpointClusters(g) {
		r := g.RouteIn(cluster)
		if g.Spec.HTTP != nil && g.Spec.HTTP.Limits != nil && r.Limits == nil && r.BackendReady && ClusterState(g, cluster) == Proven {
			problems = append(problems, fmt.Sprintf("the agent in cluster %s ignores spec.http.limits. Upgrade it", cluster))
		}
	}
	return problems
}

// UsesDNS is true if a driver in the hub, usually DNS, hands out the addresses in status.answers.
func UsesDNS(g *v1alpha1.GlobalService) bool {
	return g.ClusterDriver() == "" || len(g.Spec.Drivers) > 1
}

// dnsFlow gives each cluster the share of the answers in which one of its addresses comes first.
func dnsFlow(g *v1alpha1.GlobalService) Flow {
	flow, endpoints := Flow{Entry: EntryDNS, Match: "default", Reason: v1alpha1.TargetActive}, g.EndpointsIn(g.Status.Active)
	if g.Spec.Mode.ServesEverywhere() {
		if flow.Reason = v1alpha1.TargetWeighted; g.Status.Epoch == 0 {
			endpoints = g.Spec.Endpoints
		}
	}
	endpoints = g.Preferred(endpoints)
	weights := map[string]float64{}
	for _, e := range endpoints {
		weights[e.Cluster] += float64(e.Weight)
	}
	if flow.Destinations = SharesOf(weights); len(endpoints) == 0 {
		flow.Reason = v1alpha1.TargetNoDestination
	} else if len(flow.Destinations) == 0 {
		flow.Destinations = Shares{{endpoints[0].Cluster, 100}}
	}
	flow.exclude(g, func(cluster string) Exclusion { return cmp.Or(unavailableInDNS(g, cluster), zeroWeight) })
	return flow
}

func clusterFlow(g *v1alpha1.GlobalService, entry string, target v1alpha1.RouteTarget, outdated bool) Flow {
	weights := map[string]float64{}
	for _, d := range target.Destinations {
		weights[d.Cluster] = float64(d.Weight)
	}
	flow := Flow{Entry: entry, Match: target.Match, Reason: target.Reason, Outdated: outdated, Destinations: SharesOf(weights)}
	if !outdated && !slices.Contains([]v1alpha1.TargetReason{v1alpha1.TargetRule, v1alpha1.TargetSuspended, v1alpha1.TargetShed}, target.Reason) {
		flow.exclude(g, func(cluster string) Exclusion { return excludedFrom(g, target, cluster) })
	}
	return flow
}

func (f *Flow) exclude(g *v1alpha1.GlobalService, reason func(cluster string) Exclusion) {
	for _, cluster := range EndpointClusters(g) {
		if !slices.ContainsFunc(f.Destinations, func(s Share) bool { return s.Cluster == cluster }) {
			f.Excluded = append(f.Excluded, ExcludedCluster{cluster, reason(cluster)})
		}
	}
}

// EndpointClusters returns the sorted names of the clusters that have an endpoint.
func EndpointClusters(g *v1alpha1.GlobalService) (clusters []string) {
	for _, e := range g.Spec.Endpoints {
		clusters = append(clusters, e.Cluster)
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// flowProblems finds traffic that fails although the route may be proven. Drivers never remove the last destination.
func flowProblems(g *v1alpha1.GlobalService, flows []Flow) (problems []string) {
	for _, f := range flows {
		if f.Outdated {
			continue
		}
		if f.Reason == v1alpha1.TargetNoDestination {
			problems = append(problems, fmt.Sprintf("requests that arrive through %s cannot be served, because no cluster is available to receive them",
				f.Entry))
		}
		for _, d := range f.Destinations {
			reason := Unavailable(g, d.Cluster)
			if f.Entry == EntryDNS {
				reason = unavailableInDNS(g, d.Cluster)
			}
			if reason == clusterLost || reason == noReadyBackend || reason == probeFailed {
				problems = append(problems, fmt.Sprintf("cluster %s receives traffic although it is unhealthy (%s)", d.Cluster, reason.Text()))
			}
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}
