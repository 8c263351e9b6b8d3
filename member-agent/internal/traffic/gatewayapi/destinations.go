package gatewayapi

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

const (
	// maxBackendRefs is Gateway API's limit for one rule.
	maxBackendRefs = 16
	// loadTimeout limits how long a gateway pod that does not respond keeps a new backend out of use.
	loadTimeout = 5 * time.Second
)

// chooseDestinations sets Status.Targets: the default first, then one for each rule. It returns the peers whose
// backends exist, also with a problem. An existing route begins to use a peer only after the peer has passed a
// health check and the gateway pods have its backend, unless there is no other destination.
func (u *update) chooseDestinations(peers []peer, current storedRoute) (usable []peer, problem error) {
	var unreachable, starting []string
	if u.backend.ref == nil {
		unreachable = append(unreachable, u.Cluster.Name)
	}
	now, loadedAt := time.Now(), map[string]time.Time{}
	for _, p := range peers {
		at, known := u.state.loadedAt[p.cluster]
		if !p.applied && !known && !current.sendsTo(p.name) {
			unreachable = append(unreachable, p.cluster)
			continue
		}
		usable, loadedAt[p.cluster] = append(usable, p), cmp.Or(at, now.Add(loadTimeout))
		switch {
		case p.health.Down:
			unreachable = append(unreachable, p.cluster)
			u.Status.Message = fmt.Sprintf("the gateway of cluster %s fails its health check: %s", p.cluster, p.health.Cause)
		case current.hasRules && !current.sendsTo(p.name) && (!p.health.Up || now.Before(loadedAt[p.cluster])):
			starting = append(starting, p.cluster)
		}
	}
	u.state.loadedAt, u.Status.Targets = loadedAt, u.targets(slices.Concat(unreachable, starting))
	switch {
	case !reflect.DeepEqual(u.Status.Targets, u.targets(unreachable)):
		problem = reconcile.Pending("PeerStarting",
			"the gateway is still connecting to the gateways of the clusters %q", starting)
	case u.Status.Targets[0].Reason == v1alpha1.TargetNoDestination:
		problem = reconcile.Pending("NoDestination",
			"the gateway refuses requests, because no destination cluster has reported a backend Service. Check that the Service is deployed")
	}
	return usable, problem
}

func (u *update) targets(unreachable []string) []v1alpha1.RouteTarget {
	view := targets.View{Service: u.Service, Cluster: u.Cluster.Name, BackendReady: u.backend.ready, Unreachable: unreachable}
	all := view.HTTP()
	for i := range all {
		destinations := slices.DeleteFunc(all[i].Destinations, func(d v1alpha1.RouteDestination) bool {
			return d.Cluster == u.Cluster.Name && u.backend.ref == nil
		})
		if len(destinations) > maxBackendRefs {
			slices.SortStableFunc(destinations, func(a, b v1alpha1.RouteDestination) int { return cmp.Compare(b.Weight, a.Weight) })
			destinations = destinations[:maxBackendRefs]
		}
		if all[i].Destinations = destinations; len(destinations) == 0 && all[i].Reason != v1alpha1.TargetSuspended {
			all[i].Reason = v1alpha1.TargetNoDestination
		}
	}
	return all
}

// markLoaded records that every gateway pod has the current backends, and reports whether that is new.
func (s *routeState) markLoaded() (changed bool) {
	now := time.Now()
	for cluster, at := range s.loadedAt {
		if now.Before(at) {
			s.loadedAt[cluster], changed = now, true
		}
	}
	return changed
}
