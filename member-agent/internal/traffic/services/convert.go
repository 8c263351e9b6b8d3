package services

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/serviceselector"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// kubernetesManagers derive EndpointSlices from a selector and from an Endpoints object.
var kubernetesManagers = []string{"endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"}

func derived(slice *discoveryv1.EndpointSlice) bool {
	return slices.Contains(kubernetesManagers, slice.Labels[discoveryv1.LabelManagedBy])
}

// checkConvertible requires the consent of an existing Service's owner. If the owner has withdrawn it, the
// Service is given back.
func checkConvertible(ctx context.Context, p *reconcile.Pass, service *corev1.Service) error {
	switch owner := service.Labels[v1alpha1.LabelGlobalService]; {
	case owner != p.Service.Name:
		if owner == "" {
			if err := restoreSelector(ctx, p, service); err != nil {
				return err
			}
		}
		if err := deleteSlices(ctx, p, service, func(s *discoveryv1.EndpointSlice) bool { return p.Created(s) }); err != nil {
			return err
		}
		return reconcile.Failed("NameTaken",
			"Service %s already exists. To let Tripod point the Service at the application's active cluster, "+
				"run in the Service's cluster: `kubectl -n %s label service %[1]s %[3]s=%[4]s`",
			service.Name, service.Namespace, v1alpha1.LabelGlobalService, p.Service.Name)
	case service.Spec.Type == corev1.ServiceTypeExternalName:
		return reconcile.Failed("NameTaken", "Tripod cannot route Service %s to the primary, because a Service of type ExternalName cannot have endpoints. "+
			"Delete the Service, or change its type", service.Name)
	case service.Spec.InternalTrafficPolicy != nil && *service.Spec.InternalTrafficPolicy == corev1.ServiceInternalTrafficPolicyLocal,
		service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
		return reconcile.Failed("LocalTrafficPolicy",
			"Service %s cannot forward traffic to another cluster, because it has the traffic policy \"Local\". Set the policy to \"Cluster\"", service.Name)
	case service.Labels[v1alpha1.LabelManagedBy] != "" && serviceselector.Own(service) != nil:
		return reconcile.Failed("NameTaken", "Tripod cannot route Service %s to the primary, "+
			"because the Service is deployed from the hub with a pod selector. Remove spec.selector from its manifest in the hub", service.Name)
	}
	return nil
}

// replaceSelector moves a Service's selector into an annotation, and sets the proxy's or none.
func replaceSelector(ctx context.Context, p *reconcile.Pass, service *corev1.Service, selector map[string]string) error {
	patch := func(preferSameNode bool) error {
		next := service.DeepCopy()
		if serviceselector.Replace(next, selector); preferSameNode {
			next.Spec.TrafficDistribution = new(corev1.ServiceTrafficDistributionPreferSameNode)
		}
		if equality.Semantic.DeepEqual(service, next) {
			return nil
		}
		return p.Cluster.Client.Patch(ctx, next, client.MergeFromWithOptions(service, client.MergeFromWithOptimisticLock{}))
	}
	err := patch(selector != nil && p.Service.Spec.Proxy.Mode == v1alpha1.ProxyPerNode)
	if apierrors.IsInvalid(err) { // Kubernetes before 1.34 lacks PreferSameNode.
		err = patch(false)
	}
	if err != nil {
		return fmt.Errorf("cannot replace the selector of Service %s: %w", service.Name, err)
	}
	if selector != nil {
		return nil
	}
	return deleteDerivedEndpoints(ctx, p, service)
}

// deleteDerivedEndpoints cleans up after a Service has lost its selector. Kubernetes then stops updating the Service's
// Endpoints and EndpointSlices but does not delete them, so they would keep sending clients to the selected pods.
func deleteDerivedEndpoints(ctx context.Context, p *reconcile.Pass, service *corev1.Service) error {
	stale := false
	err := deleteSlices(ctx, p, service, func(s *discoveryv1.EndpointSlice) bool {
		stale = stale || derived(s)
		return derived(s)
	})
	if err != nil || !stale {
		return err
	}
	//nolint:staticcheck // Endpoints is deprecated, but Kubernetes still mirrors it into EndpointSlices.
	endpoints := &corev1.Endpoints{ObjectMeta: metav1.ObjectMeta{Namespace: service.Namespace, Name: service.Name}}
	return client.IgnoreNotFound(p.Cluster.Client.Delete(ctx, endpoints))
}

func deleteSlices(ctx context.Context, p *reconcile.Pass, service *corev1.Service, selected func(*discoveryv1.EndpointSlice) bool) error {
	all, err := reconcile.List(ctx, p, &discoveryv1.EndpointSlice{}, service.Namespace, reconcile.OfService(service.Name))
	for _, slice := range all {
		if !selected(slice) {
			continue
		}
		if err := p.Cluster.Client.Delete(ctx, slice); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot delete the outdated EndpointSlice %s: %w", slice.Name, err)
		}
	}
	return err
}

func restoreSelectors(ctx context.Context, p *reconcile.Pass, keep []v1alpha1.ClusterService) error {
	services, err := reconcile.List(ctx, p, &corev1.Service{}, p.Service.Namespace, reconcile.OfRoute(p.Service.Name))
	for _, service := range services {
		if p.Created(service) || slices.ContainsFunc(keep, func(s v1alpha1.ClusterService) bool { return s.Name == service.Name }) {
			continue
		}
		// The cache may not show a conversion that has just happened.
		err := p.Cluster.Client.Get(ctx, client.ObjectKeyFromObject(service), service)
		if err == nil {
			err = restoreSelector(ctx, p, service)
		}
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return err
}

func restoreSelector(ctx context.Context, p *reconcile.Pass, service *corev1.Service) error {
	if !serviceselector.Converted(service) {
		return nil
	}
	patch := client.MergeFromWithOptions(service.DeepCopy(), client.MergeFromWithOptimisticLock{})
	if serviceselector.Restore(service) != nil {
		return invalidSelector(service)
	}
	if err := p.Cluster.Client.Patch(ctx, service, patch); err != nil {
		return fmt.Errorf("cannot restore the selector of Service %s: %w", service.Name, err)
	}
	return nil
}

func invalidSelector(service *corev1.Service) error {
	return reconcile.Failed("InvalidSelector",
		"the original pod selector, saved in the annotation %s of Service %s, is not a valid selector in JSON. Correct or remove the annotation",
		v1alpha1.AnnotationOriginalSelector, service.Name)
}

// localEndpoints returns the local pods behind a port that does not follow the application, such as a metrics
// port. A second Service with the original selector makes Kubernetes find them.
func localEndpoints(ctx context.Context, p *reconcile.Pass, service *corev1.Service, port corev1.ServicePort) ([]netip.AddrPort, error) {
	selector, err := serviceselector.Original(service)
	if err != nil {
		return nil, invalidSelector(service)
	}
	if len(selector) == 0 {
		return nil, nil
	}
	local := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: reconcile.ObjectName(service.Name, "local")},
		Spec:       corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: selector, PublishNotReadyAddresses: service.Spec.PublishNotReadyAddresses},
	}
	for _, port := range service.Spec.Ports {
		port.NodePort = 0
		local.Spec.Ports = append(local.Spec.Ports, port)
	}
	if err := p.Apply(ctx, local); err != nil {
		return nil, err
	}
	return p.ReadyAddresses(ctx, local, port.Name)
}
