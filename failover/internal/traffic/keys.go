package traffic

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// maxModulus must be a multiple of the number of slots, because gateways match at most the last four digits of a key.
const maxModulus = 10000

// KeyRoutingProblem says why gateways cannot route some requests of a KeySpace to their cell, or is empty.
func KeyRoutingProblem(s *snapshot.Snapshot, k *v1alpha1.KeySpace) string {
	front, problem := frontService(s, k)
	if front == nil {
		return problem
	}
	if len(front.Spec.HTTP.Rules) > 0 {
		return fmt.Sprintf("requests may reach the wrong cell, because GlobalService %s has its own HTTP routing rules. "+
			"To route only by key, remove its spec.http.rules", front.Name)
	}
	for _, cell := range k.Spec.Cells {
		app := s.FindApplication(types.NamespacedName{Namespace: k.Namespace, Name: cell.Name})
		if app == nil || cell.Role == v1alpha1.CellGlobal {
			continue
		}
		g := cellService(s, app, front)
		if g == nil {
			return fmt.Sprintf("gateways cannot route requests to cell %s, because its Application has no suitable GlobalService. "+
				"Add a GlobalService with mode ActiveOnly and its own host. Copy the traffic driver, spec.http.gateway and protocol from GlobalService %s",
				cell.Name, front.Name)
		}
		routed := g.RoutedClusters()
		if missing := slices.DeleteFunc(front.RoutedClusters(), func(c string) bool { return slices.Contains(routed, c) }); len(missing) > 0 {
			return fmt.Sprintf("the gateway of cluster %s cannot route requests to cell %s. Add that cluster to spec.clientClusters of GlobalService %s",
				missing[0], cell.Name, g.Name)
		}
	}
	return ""
}

// WhyCellCannotServe says why requests that gateways route to a cell would fail. It ignores a cluster that cannot apply its route.
func WhyCellCannotServe(s *snapshot.Snapshot, k *v1alpha1.KeySpace, cell string) (noBackend, unproven string) {
	var g *v1alpha1.GlobalService
	app := s.FindApplication(types.NamespacedName{Namespace: k.Namespace, Name: cell})
	if front, _ := frontService(s, k); front != nil && app != nil {
		g = cellService(s, app, front)
	}
	if g == nil {
		return "", ""
	}
	for _, r := range g.Status.Clusters {
		if slices.Contains(g.Status.Active, r.Cluster) && !r.BackendReady {
			noBackend = fmt.Sprintf("the cutover to the destination shard waits until Service %s has a ready pod in cluster %s", g.Spec.HTTP.Backend.Name, r.Cluster)
		}
	}
	for _, cluster := range g.UnprovenClusters() {
		if g.RouteIn(cluster).State != v1alpha1.RouteFailed {
			unproven = fmt.Sprintf("the cutover waits until the gateway of cluster %s can route requests to the destination cell %s", cluster, cell)
		}
	}
	return noBackend, unproven
}

// frontService returns the GlobalService of a KeySpace's shared host, or else why spec.routing cannot work.
func frontService(s *snapshot.Snapshot, k *v1alpha1.KeySpace) (front *v1alpha1.GlobalService, problem string) {
	routing := k.Spec.Routing
	if routing == nil {
		return nil, ""
	}
	const consequence = "requests are not routed to the shard that owns their key, because "
	switch front = s.Index().Services[types.NamespacedName{Namespace: k.Namespace, Name: routing.Service}]; {
	case front == nil:
		return nil, fmt.Sprintf(consequence+"GlobalService %s/%s does not exist. Create it, or correct spec.routing.service", k.Namespace, routing.Service)
	case front.Spec.HTTP == nil:
		return nil, fmt.Sprintf(consequence+"GlobalService %s is not attached to an HTTP gateway. "+
			"Set its spec.http, and add \"Gateway\" or \"Istio\" to its spec.drivers", front.Name)
	case routing.PathPrefix != "" && isGRPC(front):
		return nil, consequence + "the path of a gRPC call cannot contain a key. Set spec.routing.header instead of pathPrefix"
	case strings.EqualFold(routing.Header, "Tripod-Cell"):
		return nil, consequence + "spec.routing.header is Tripod-Cell, which is reserved for Tripod's own use. Choose another header to carry the key"
	}
	switched := snapshot.FalseCondition(front.Status.Conditions, v1alpha1.ConditionSwitched)
	if switched != nil && slices.Contains([]string{"HostTaken", "Unservable", "UnknownDriver"}, switched.Reason) {
		return nil, fmt.Sprintf(consequence+"GlobalService %s is not routing traffic. For the cause, see `tripodctl traffic %s`", front.Name, snapshot.Key(front))
	}
	return front, ""
}

// cellService returns the first GlobalService of a cell that can receive requests for the shared host, or nil.
func cellService(s *snapshot.Snapshot, cell *v1alpha1.Application, front *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	for _, g := range s.ServicesOf(cell) {
		if g.Spec.HTTP != nil && !g.Spec.Mode.ServesEverywhere() && hostOf(g) != hostOf(front) &&
			g.ClusterDriver() == front.ClusterDriver() && g.Spec.HTTP.Gateway == front.Spec.HTTP.Gateway && isGRPC(g) == isGRPC(front) {
			return g
		}
	}
	return nil
}

// keysOf returns the status.keys that a GlobalService should have. It returns the current pointer if nothing changes.
func keysOf(s *snapshot.Snapshot, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) *v1alpha1.KeyRoute {
	if g.Spec.HTTP == nil || len(datasets) == 0 {
		return nil
	}
	app := s.ApplicationOf(datasets[0])
	for _, k := range s.KeySpaces {
		if app == nil || k.Namespace != app.Namespace || k.Cell(app.Name) == nil {
			continue
		}
		front, _ := frontService(s, k)
		if front == nil || !hostConfirmed(front, g.Status.Keys) {
			continue
		}
		if chosen := cellService(s, app, front); chosen == nil || chosen.Name != g.Name {
			continue
		}
		keys := ownedKeys(k, app.Name)
		if keys.Host, keys.Version = hostOf(front), g.KeysVersion(); !snapshot.Differ(keys, g.Status.Keys) {
			return g.Status.Keys
		}
		// With the revision, a version is not used again after the keys were removed.
		keys.Version = max(keys.Version+1, snapshot.Revision(g))
		return keys
	}
	return nil
}

// hostConfirmed is false until the traffic drivers have checked a new host for an older owner.
func hostConfirmed(front *v1alpha1.GlobalService, current *v1alpha1.KeyRoute) bool {
	switched := meta.FindStatusCondition(front.Status.Conditions, v1alpha1.ConditionSwitched)
	return switched != nil && switched.ObservedGeneration == front.Generation || current != nil && current.Host == hostOf(front)
}

// ownedKeys includes the slots that are closed for a move. Their requests wait in the source, which then forwards them.
func ownedKeys(k *v1alpha1.KeySpace, cell string) *v1alpha1.KeyRoute {
	keys := &v1alpha1.KeyRoute{KeySpace: k.Name, Cell: cell, KeyLocation: k.Spec.Routing.KeyLocation}
	scheme, owned := keyspaces.Scheme(k), keyspaces.Map(k).OwnedBy(cell)
	var matched slots.Set
	if !scheme.Hashed && maxModulus%scheme.Slots == 0 {
		matched = owned.Intersect(scheme.Ordinary())
		keys.Modulus, keys.Slots = scheme.Slots, matched.String()
	}
	for i, key := range scheme.Pinned {
		if owned.Has(scheme.Slots + int32(i)) {
			keys.PinnedKeys = append(keys.PinnedKeys, key)
		} else if slot, err := scheme.Unpinned().Slot(key); err == nil && matched.Has(slot) {
			keys.ExcludedKeys = append(keys.ExcludedKeys, key)
		}
	}
	return keys
}

func hostOf(g *v1alpha1.GlobalService) string {
	return strings.ToLower(strings.TrimSuffix(g.Spec.Host, "."))
}

func isGRPC(g *v1alpha1.GlobalService) bool { return g.Spec.HTTP.Protocol == v1alpha1.RouteGRPC }
