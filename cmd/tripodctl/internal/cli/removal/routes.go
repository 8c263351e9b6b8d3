package removal

import (
	"context"
	"slices"
	"strings"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// dropEndpoints removes the endpoints of some clusters, and the rules' references to them, and returns those
// clusters. It changes nothing if no endpoint would be left, because the hub requires one.
func dropEndpoints(g *v1alpha1.GlobalService, leaves func(cluster string) bool) (dropped []string) {
	var kept []v1alpha1.ServiceEndpoint
	for _, e := range g.Spec.Endpoints {
		if !leaves(e.Cluster) {
			kept = append(kept, e)
		} else if !slices.Contains(dropped, e.Cluster) {
			dropped = append(dropped, e.Cluster)
		}
	}
	if len(kept) == 0 {
		return nil
	}
	g.Spec.Endpoints = kept
	if http := g.Spec.HTTP; http != nil {
		for i, rule := range http.Rules {
			http.Rules[i].Clusters = slices.DeleteFunc(rule.Clusters, leaves)
		}
		http.Rules = slices.DeleteFunc(http.Rules, func(rule v1alpha1.RoutingRule) bool { return len(rule.Clusters) == 0 })
	}
	return dropped
}

// leaveRoute removes every reference to a cluster from a GlobalService.
func (h *Hub) leaveRoute(s *Steps, g *v1alpha1.GlobalService, cluster string) {
	leaves := func(name string) bool { return name == cluster }
	if len(g.EndpointsIn([]string{cluster})) == len(g.Spec.Endpoints) {
		s.Note("GlobalService %s/%s has endpoints only in cluster %s, which is being removed. Delete the GlobalService, or give it other endpoints.",
			g.Namespace, g.Name, cluster)
		return
	}
	if len(g.EndpointsIn([]string{cluster})) == 0 && !slices.Contains(g.Spec.ClientClusters, cluster) {
		return
	}
	s.Add(func(ctx context.Context) error {
		return procedure.Edit(ctx, h.api, g, func() error {
			dropEndpoints(g, leaves)
			g.Spec.ClientClusters = slices.DeleteFunc(g.Spec.ClientClusters, leaves)
			return nil
		})
	}, "remove cluster %s from GlobalService %s/%s", cluster, g.Namespace, g.Name)
	if g.ClusterDriver() != "" {
		s.Note("Clients in cluster %s can no longer use the Services or gateway routes of GlobalService %s/%s.", cluster, g.Namespace, g.Name)
	}
}

// pinRoute keeps only one cluster's endpoints. The gateways of the other clusters keep forwarding requests to it.
func (h *Hub) pinRoute(s *Steps, g *v1alpha1.GlobalService, cluster string) {
	leaves := func(name string) bool { return name != cluster }
	dropped := dropEndpoints(g.DeepCopy(), leaves)
	if len(dropped) == 0 {
		return
	}
	s.Add(func(ctx context.Context) error {
		return procedure.Edit(ctx, h.api, g, func() error {
			for _, name := range dropEndpoints(g, leaves) {
				if g.Spec.HTTP != nil && !slices.Contains(g.Spec.ClientClusters, name) {
					g.Spec.ClientClusters = append(g.Spec.ClientClusters, name)
				}
			}
			return nil
		})
	}, "remove the endpoints in %s from GlobalService %s/%s", strings.Join(dropped, " and "), g.Namespace, g.Name)
}
