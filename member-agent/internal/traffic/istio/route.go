package istio

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

const (
	proofPath   = "/.well-known/tripod/route"
	proofHeader = "tripod-route"
	epochHeader = "tripod-epoch"
	// meshGateway is Istio's name for all sidecars and proxyless clients.
	meshGateway = "mesh"
)

// route is the input of the VirtualService.
type route struct {
	view    targets.View
	gateway *gateway
	peers   peerAddresses
	// localityFailover sends the requests of the mode Nearest to nearestSubset.
	localityFailover bool
	split            split.Split
	shed             httproute.Shedding
}

// withSplit turns localityFailover off while pools have traffic, so that local requests go directly to them.
func (r route) withSplit(s split.Split) route {
	r.split, r.localityFailover = s, r.localityFailover && s.Main == "" && s.Canary == ""
	return r
}

// canaryRoutes send the requests of clients and peers with the canary's header to the canary, if this cluster may serve.
func (r route) canaryRoutes() []fields {
	header := r.split.Header
	if header.Name == "" || !slices.Contains(r.view.Candidates(), r.view.Cluster) {
		return nil
	}
	headers := headerMatch(v1alpha1.RoutingRule{Header: header.Name, Value: header.Value})
	matches := r.clientMatches(headers)
	if r.gateway.peerPort != 0 {
		matches = append(matches, fields{"gateways": []string{r.gateway.key}, "port": r.gateway.peerPort, "headers": headers})
	}
	r.split.Percent = 100
	return []fields{r.httpRoute("canary", matches, v1alpha1.RouteTarget{Destinations: []v1alpha1.RouteDestination{{Cluster: r.view.Cluster, Weight: 1}}})}
}

func (r route) localHost(canary bool) string {
	switch {
	case canary:
		return httproute.PoolName(r.view.Service, r.split.Canary)
	case r.split.Main != "":
		return httproute.PoolName(r.view.Service, r.split.Main)
	}
	return localName(r.view.Service, r.view.Cluster)
}

// virtualService holds the routes of clients, peers and the mesh, so that one write changes all of them.
// A gateway that has loaded it returns token at proofPath.
func (r route) virtualService() (object *unstructured.Unstructured, token string) {
	g := r.view.Service
	routes := append(r.shedRoutes(), r.canaryRoutes()...)
	if r.gateway.peerPort != 0 {
		routes = append(routes, r.peerRoute())
	}
	for i, rule := range g.Spec.HTTP.Rules {
		routes = append(routes, r.httpRoute(fmt.Sprint("rule-", i+1), r.clientMatches(headerMatch(rule)), r.view.Rule(rule)))
	}
	routes = append(routes, r.httpRoute("default", r.clientMatches(nil), r.view.Default()))
	routes, token = r.withProof(routes, proofPath)
	spec := fields{"hosts": []string{httproute.Host(g)}, "gateways": []string{r.gateway.key, meshGateway}, "http": routes}
	return newObject(kindVirtualService, routeName(g), spec), token
}

// withProof prepends a route that returns a token of the other routes at path.
func (r route) withProof(routes []fields, path string) (all []fields, token string) {
	g := r.view.Service
	sum := sha256.Sum256(fmt.Append(nil, g.UID, g.Generation, routes, r.peers, eligible(r.view))) // fmt sorts maps.
	token = fmt.Sprintf("%d-%x", g.Status.Epoch, sum[:8])
	return slices.Insert(routes, 0, fields{
		"name": "proof", "match": []fields{{"gateways": []string{r.gateway.key}, "uri": fields{"exact": path}}},
		"directResponse": fields{"status": http.StatusOK}, "headers": responseHeader(proofHeader, token),
	}), token
}

// peerRoute never forwards, so clusters that disagree about the route cannot form a loop. A standby refuses the
// requests of a cluster whose route is outdated.
func (r route) peerRoute() fields {
	var target v1alpha1.RouteTarget
	if g := r.view.Service; g.Spec.Mode.ServesEverywhere() && !g.Status.Suspended || slices.Contains(r.view.Candidates(), r.view.Cluster) {
		target.Destinations = []v1alpha1.RouteDestination{{Cluster: r.view.Cluster, Weight: 1}}
	}
	return r.httpRoute("peer", []fields{{"gateways": []string{r.gateway.key}, "port": r.gateway.peerPort}}, target)
}

// clientMatches names each port, so that no route of clients applies to the peer server.
func (r route) clientMatches(headers fields) []fields {
	matches := []fields{{"gateways": []string{meshGateway}}}
	for _, port := range r.gateway.clientPorts() {
		matches = append(matches, fields{"gateways": []string{r.gateway.key}, "port": port})
	}
	if headers != nil {
		for _, match := range matches {
			match["headers"] = headers
		}
	}
	return matches
}

func headerMatch(rule v1alpha1.RoutingRule) fields {
	if rule.Cookie != "" {
		return fields{"cookie": fields{"regex": `^(.*; *)?` + regexp.QuoteMeta(rule.Cookie+"="+rule.Value) + `(;.*)?$`}}
	}
	return fields{strings.ToLower(rule.Header): fields{"exact": rule.Value}}
}

func (r route) httpRoute(name string, matches []fields, target v1alpha1.RouteTarget) fields {
	g := r.view.Service
	out := fields{"name": name, "match": matches, "headers": responseHeader(epochHeader, strconv.FormatInt(g.Status.Epoch, 10))}
	if len(target.Destinations) == 0 {
		out["directResponse"] = fields{"status": http.StatusServiceUnavailable}
		return out
	}
	// Istio's default also retries the gRPC statuses UNAVAILABLE and CANCELLED, although such a call may have run.
	out["retries"] = fields{"attempts": 2, "retryOn": "connect-failure,refused-stream", "retryRemoteLocalities": r.localityFailover}
	port := fields{"number": servicePort}
	if target.Reason == v1alpha1.TargetNearest && r.localityFailover {
		out["route"] = []fields{{"destination": fields{"host": peersHost(g), "subset": nearestSubset, "port": port}}}
		return out
	}
	var weighted []fields
	for _, d := range r.split.Shares(target.Destinations, r.view.Cluster) {
		destination := fields{"host": peersHost(g), "subset": subsetName(d.Cluster), "port": port}
		if d.Cluster == r.view.Cluster { // istiod completes a short name with the namespace and the cluster's domain.
			destination = fields{"host": r.localHost(d.Canary), "port": port}
		}
		weighted = append(weighted, fields{"destination": destination, "weight": d.Weight})
	}
	out["route"] = weighted
	return out
}

func responseHeader(name, value string) fields {
	return fields{"response": fields{"set": fields{name: value}}}
}
