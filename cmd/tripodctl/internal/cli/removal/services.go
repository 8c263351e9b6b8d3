package removal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/internal/traffic/serviceselector"
)

// otherClusterTimeout limits optional work in a cluster that may be down.
const otherClusterTimeout = 10 * time.Second

// tryIn does optional work in a cluster, and ignores its failure.
func (h *Hub) tryIn(ctx context.Context, cluster string, do func(context.Context, client.Client) error) {
	ctx, cancel := context.WithTimeout(ctx, otherClusterTimeout)
	defer cancel()
	if api, err := h.cluster(cluster); err == nil {
		_ = do(ctx, api)
	}
}

func serviceNames(g *v1alpha1.GlobalService) (names []string) {
	for _, entry := range g.Spec.ClusterServices {
		names = append(names, entry.Name)
	}
	return names
}

// releaseServices leaves ordinary Services in the primary's cluster, and restores the user's own Services elsewhere.
func (db *database) releaseServices(ctx context.Context, s *Steps, g *v1alpha1.GlobalService) {
	route, names := client.ObjectKeyFromObject(g), strings.Join(serviceNames(g), ", ")
	others := slices.DeleteFunc(g.RoutedClusters(), func(cluster string) bool { return cluster == db.primary })
	s.Add(func(ctx context.Context) error {
		if err := db.keepServices(ctx, g); err != nil {
			return err
		}
		for _, cluster := range others { // The agent of an unreachable cluster restores the selectors when it reconnects.
			db.hub.tryIn(ctx, cluster, func(ctx context.Context, api client.Client) error { return takeover.RestoreServices(ctx, api, route) })
		}
		return takeover.RemoveServiceDriver(ctx, db.hub.api, route)
	}, "stop cross-cluster routing for the Services %s, and give them ordinary pod selectors in cluster %s", names, db.primary)
	if len(others) > 0 {
		s.Note("Clients in %s will no longer reach the database through its Services. In those clusters, Services that you created get their selectors back, "+
			"and Services that Tripod created are deleted.",
			strings.Join(others, " and "))
	}
	for _, cluster := range others {
		db.hub.tryIn(ctx, cluster, func(ctx context.Context, api client.Client) error {
			clients, err := takeover.RunningClients(ctx, api, client.ObjectKey{Namespace: g.Namespace, Name: db.set.Name}, serviceNames(g))
			if len(clients) > 0 {
				s.Note("WARNING: These workloads in cluster %s will lose their connection to the database: %s. "+
					"Switch over to that cluster before you remove protection, or point the workloads to %s.",
					cluster, strings.Join(clients, ", "), db.dataset.Member(db.primary).Address)
			}
			return err
		})
	}
}

// keepServices edits the Services in place, so that they keep their cluster IPs. One that never had a selector
// selects the same pods and port as the Service that exposes the endpoint.
func (db *database) keepServices(ctx context.Context, g *v1alpha1.GlobalService) error {
	var list corev1.ServiceList
	if err := db.there.List(ctx, &list, client.InNamespace(g.Namespace)); err != nil {
		return fmt.Errorf("cannot list the Services in cluster %s: %w", db.primary, err)
	}
	selector, port := backendOf(list.Items, g.EndpointsIn([]string{db.primary}))
	if len(selector) == 0 {
		selector = db.primarySelector()
	}
	for _, service := range list.Items {
		if service.Labels[v1alpha1.LabelGlobalService] != g.Name || !slices.Contains(serviceNames(g), service.Name) {
			continue
		}
		if err := procedure.Edit(ctx, db.there, &service, func() error {
			if service.Labels[v1alpha1.LabelTrafficDriver] != "" && port != nil {
				service.Spec.Ports[0].TargetPort = port.TargetPort
			}
			if takeover.RestoreSelector(&service); len(service.Spec.Selector) == 0 {
				setSelector(&service.Spec, selector)
			}
			return nil
		}); err != nil {
			return fmt.Errorf("cannot set the selector of Service %s in cluster %s: %w", service.Name, db.primary, err)
		}
	}
	return nil
}

func (db *database) primarySelector() map[string]string {
	if db.dataset.Spec.Driver == cnpg.Driver {
		return cnpg.PrimarySelector(db.dataset.Name)
	}
	return map[string]string{appsv1.StatefulSetPodNameLabel: db.pod().Name}
}

// setSelector also resets the IP families. Kubernetes makes a headless Service without a selector dual-stack even in a
// single-stack cluster, and rejects that once the Service has a selector.
func setSelector(spec *corev1.ServiceSpec, selector map[string]string) {
	spec.Selector = selector
	if spec.ClusterIP == corev1.ClusterIPNone && len(spec.IPFamilies) > 1 {
		spec.IPFamilyPolicy, spec.IPFamilies = new(corev1.IPFamilyPolicySingleStack), spec.IPFamilies[:1]
	}
}

// backendOf returns the selector and the port of the Service whose node port or load balancer is one of the endpoints.
func backendOf(services []corev1.Service, endpoints []v1alpha1.ServiceEndpoint) (map[string]string, *corev1.ServicePort) {
	for _, e := range endpoints {
		for _, s := range services {
			balanced := slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(i corev1.LoadBalancerIngress) bool { return i.IP == e.Address })
			for _, port := range s.Spec.Ports {
				if port.NodePort == e.Port || balanced && port.Port == e.Port {
					return s.Spec.Selector, &port
				}
			}
		}
	}
	return nil, nil
}

// releaseServices cleans up after an agent that left the fleet before it could do so. Nothing would update the
// endpoints again, and the original selectors would be lost with Tripod's annotations.
func (a *agent) releaseServices(ctx context.Context, s *Steps) error {
	var services corev1.ServiceList
	var endpoints discoveryv1.EndpointSliceList
	err := errors.Join(a.api.List(ctx, &services), a.api.List(ctx, &endpoints, client.MatchingLabels{v1alpha1.LabelTrafficDriver: v1alpha1.TrafficService}))
	for _, service := range services.Items {
		switch key := client.ObjectKeyFromObject(&service); {
		case service.Labels[v1alpha1.LabelTrafficDriver] == v1alpha1.TrafficService:
			s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, a.api, &service) },
				"delete Service %s, which the agent created to route clients to a database's primary", key)
		case serviceselector.Converted(&service):
			s.Add(func(ctx context.Context) error {
				return procedure.Edit(ctx, a.api, &service, func() error { takeover.RestoreSelector(&service); return nil })
			}, "restore the original selector of Service %s", key)
		}
	}
	var stale []client.Object
	for _, slice := range endpoints.Items {
		stale = append(stale, &slice)
	}
	if len(stale) > 0 {
		s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, a.api, stale...) }, "delete the EndpointSlices that the agent created "+
			"to route Services to database primaries")
	}
	return errors.Join(err, a.deleteProxies(ctx, s))
}

// deleteProxies must follow the steps that restore the Services' selectors.
func (a *agent) deleteProxies(ctx context.Context, s *Steps) error {
	var objects []client.Object
	for _, list := range []client.ObjectList{&appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &corev1.ConfigMapList{}, &networkingv1.NetworkPolicyList{}} {
		if err := a.api.List(ctx, list, client.MatchingLabels{v1alpha1.LabelTrafficDriver: v1alpha1.TrafficService}); err != nil {
			return err
		}
		_ = meta.EachListItem(list, func(o runtime.Object) error { // The function never fails.
			objects = append(objects, o.(client.Object))
			return nil
		})
	}
	if len(objects) > 0 {
		s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, a.api, objects...) },
			"delete the database proxies that the agent created, which closes their connections")
	}
	return nil
}
