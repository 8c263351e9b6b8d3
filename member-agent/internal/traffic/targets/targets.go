// Package targets decides where one cluster sends the traffic of a GlobalService. It is pure, and
// all traffic drivers share it, so that they agree on the clusters that may serve.
package targets

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxWeight is the highest weight that Gateway API accepts.
const maxWeight = 1_000_000

// View is what one cluster knows about a route.
type View struct {
	Service *v1alpha1.GlobalService
	// Cluster is the cluster that the traffic enters.
	Cluster string
	// BackendReady is the state of this cluster's own backend, which is newer than the hub's copy.
	BackendReady bool
	// Unreachable lists the clusters that fail this cluster's own health checks.
	Unreachable []string
}

// Default returns the target of traffic that matches no rule. It chooses only among status.active, so an
// ActiveOnly name never reaches a standby. Health, draining and weights never remove the last destination.
func (v View) Default() v1alpha1.RouteTarget {
	if v.Service.Status.Suspended {
		return v1alpha1.RouteTarget{Match: "default", Reason: v1alpha1.TargetSuspended}
	}
	clusters := prefer(v.Candidates(), v.reachable, v.ready, v.serving, func(c string) bool { return v.weight(c) > 0 })
	switch v.Service.Spec.Mode {
	case v1alpha1.AllHealthy:
		return v.target("default", v1alpha1.TargetWeighted, clusters)
	case v1alpha1.Nearest:
		return v.target("default", v1alpha1.TargetNearest, v.nearest(clusters))
	}
	return v.target("default", v1alpha1.TargetActive, clusters)
}

// Rule returns the target of the requests that match a rule.
func (v View) Rule(rule v1alpha1.RoutingRule) v1alpha1.RouteTarget {
	match := "header " + rule.Header + "=" + rule.Value
	if rule.Cookie != "" {
		match = "cookie " + rule.Cookie + "=" + rule.Value
	}
	candidates := v.Candidates()
	for _, c := range rule.Clusters {
		if slices.Contains(candidates, c) && v.reachable(c) && v.ready(c) && v.serving(c) {
			return v.target(match, v1alpha1.TargetRule, []string{c})
		}
	}
	target := v.Default()
	target.Match = match
	return target
}

// HTTP returns the default target, followed by that of each rule. It requires spec.http.
func (v View) HTTP() []v1alpha1.RouteTarget {
	all := []v1alpha1.RouteTarget{v.Default()}
	for _, rule := range v.Service.Spec.HTTP.Rules {
		all = append(all, v.Rule(rule))
	}
	return all
}

// Read returns the target of read-only connections. Only the hub compares lags with the limit, so
// without current information from the hub, reads go to the primary.
func (v View) Read(lagKnown bool) v1alpha1.RouteTarget {
	readable := filter(v.Service.RoutedClusters(), func(c string) bool { return v.Service.Site(c).Readable && v.addressable(c) })
	if !lagKnown || len(readable) == 0 {
		return v.target("read", v1alpha1.TargetLagUnknown, v.Candidates())
	}
	return v.target("read", v1alpha1.TargetWithinLag, v.nearest(prefer(readable, v.ready, v.serving)))
}

// Candidates returns the clusters that may serve and have a known address, whatever their health.
func (v View) Candidates() []string {
	if v.Service.Status.Suspended {
		return nil
	}
	return filter(v.Service.Status.Active, v.addressable)
}

func (v View) target(match string, reason v1alpha1.TargetReason, clusters []string) v1alpha1.RouteTarget {
	if len(clusters) == 0 {
		reason = v1alpha1.TargetNoDestination
	}
	target := v1alpha1.RouteTarget{Match: match, Reason: reason}
	var largest int64
	for _, c := range clusters {
		largest = max(largest, v.weight(c))
	}
	for _, c := range clusters {
		weight := v.weight(c) * maxWeight / max(largest, maxWeight)
		target.Destinations = append(target.Destinations, v1alpha1.RouteDestination{Cluster: c, Weight: int32(max(weight, 1))})
	}
	return target
}

func (v View) nearest(clusters []string) []string {
	here := v.Service.Site(v.Cluster)
	sameRegion := func(c string) bool { return v.Service.Site(c).Region == here.Region }
	sameCenter := func(c string) bool { return sameRegion(c) && v.Service.Site(c).Center == here.Center }
	return prefer(clusters, sameRegion, sameCenter, func(c string) bool { return c == v.Cluster })
}

func (v View) endpoints(cluster string) []v1alpha1.ServiceEndpoint {
	return v.Service.EndpointsIn([]string{cluster})
}

func (v View) addressable(cluster string) bool {
	return len(v.endpoints(cluster)) > 0 && (cluster == v.Cluster || len(v.Service.RouteIn(cluster).Addresses) > 0)
}

func (v View) reachable(cluster string) bool { return !slices.Contains(v.Unreachable, cluster) }

func (v View) ready(cluster string) bool {
	if cluster == v.Cluster {
		return v.BackendReady
	}
	return v.Service.RouteIn(cluster).BackendReady
}

func (v View) serving(cluster string) bool {
	return slices.ContainsFunc(v.endpoints(cluster), isServing)
}

func isServing(e v1alpha1.ServiceEndpoint) bool {
	return cmp.Or(e.State, v1alpha1.EndpointServing) == v1alpha1.EndpointServing
}

func (v View) weight(cluster string) (sum int64) {
	for _, e := range prefer(v.endpoints(cluster), isServing) {
		sum += int64(e.Weight)
	}
	return sum
}

// prefer applies each filter in turn, and skips a filter that would leave nothing.
func prefer[T any](items []T, filters ...func(T) bool) []T {
	for _, keep := range filters {
		if kept := filter(items, keep); len(kept) > 0 {
			items = kept
		}
	}
	return items
}

func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}
