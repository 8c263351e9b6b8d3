package istio

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

const (
	// labelCluster names the cluster of an endpoint of an Istio ServiceEntry.
	labelCluster = "tripod.dev/peer-cluster"
	// labelEligible is true on an endpoint of an Istio ServiceEntry that the mode Nearest may use.
	labelEligible = "tripod.dev/eligible"
	// labelSameRegion is true on an endpoint of an Istio ServiceEntry in the local region.
	labelSameRegion = "tripod.dev/same-region"
	// labelSameCenter is true on an endpoint of an Istio ServiceEntry in the local center.
	labelSameCenter = "tripod.dev/same-center"
	// labelSameCluster is true on an endpoint of an Istio ServiceEntry in the local cluster.
	labelSameCluster = "tripod.dev/same-cluster"
)

const (
	// nearestSubset holds all eligible clusters, because Envoy fails over only within one subset.
	nearestSubset = "nearest"
	// weightScale lets a cluster's addresses share its weight. The sum for 64 clusters still fits Envoy's 32 bits.
	weightScale = 60
)

// peerAddresses holds the addresses of each cluster's peer server.
type peerAddresses map[string][]netip.AddrPort

// eligible returns the weights of the clusters among which the mode Nearest chooses. It never includes a standby.
func eligible(view targets.View) map[string]int32 {
	anywhere := *view.Service
	anywhere.Spec.Mode, view.Service = v1alpha1.AllHealthy, &anywhere
	weights := map[string]int32{}
	for _, d := range view.Default().Destinations {
		weights[d.Cluster] = d.Weight
	}
	return weights
}

// peersEntry lists the peer servers. Proxies accept only those that present one of the identities.
func peersEntry(view targets.View, peers peerAddresses, identities []string) *unstructured.Unstructured {
	g, weights := view.Service, eligible(view)
	here, endpoints := g.Site(view.Cluster), []fields{}
	for _, cluster := range slices.Sorted(maps.Keys(peers)) {
		site, weight := g.Site(cluster), 1
		if g.Spec.Mode == v1alpha1.Nearest { // In the other modes, a change of weights writes only the VirtualService.
			weight = max(1, int(weights[cluster])*weightScale/len(peers[cluster]))
		}
		for _, address := range peers[cluster] {
			endpoints = append(endpoints, fields{
				"address": address.Addr().String(), "ports": fields{servicePortName: address.Port()}, "weight": weight,
				"locality": strings.Join([]string{cmp.Or(site.Region, "unknown"), cmp.Or(site.Center, "unknown"), cluster}, "/"),
				"labels": fields{
					labelCluster:     cluster,
					labelEligible:    strconv.FormatBool(weights[cluster] > 0),
					labelSameRegion:  strconv.FormatBool(site.Region == here.Region),
					labelSameCenter:  strconv.FormatBool(site.Center == here.Center),
					labelSameCluster: strconv.FormatBool(cluster == view.Cluster),
				},
			})
		}
	}
	return serviceEntry(g, peersName(g), peersHost(g), fields{"endpoints": endpoints, "subjectAltNames": identities})
}

// peersRule has the same subsets in every mode, so that neither a failover nor a change of mode needs a new one.
func peersRule(g *v1alpha1.GlobalService, peers peerAddresses) *unstructured.Unstructured {
	// With explicit values, the priorities follow Tripod's regions and centers, whatever the nodes' topology labels say.
	priorities := []string{labelSameRegion + "=true", labelSameCenter + "=true", labelSameCluster + "=true"}
	subsets := []fields{{
		"name": nearestSubset, "labels": fields{labelEligible: "true"},
		"trafficPolicy": fields{"loadBalancer": fields{"localityLbSetting": fields{"enabled": true, "failoverPriority": priorities}}},
	}}
	for _, cluster := range slices.Sorted(maps.Keys(peers)) {
		subsets = append(subsets, fields{"name": subsetName(cluster), "labels": fields{labelCluster: cluster}})
	}
	policy := peersPolicy(g)
	policy["tls"] = fields{"mode": "ISTIO_MUTUAL", "sni": httproute.Host(g)}
	return newObject(kindDestinationRule, peersName(g), fields{"host": peersHost(g), "trafficPolicy": policy, "subsets": subsets})
}
