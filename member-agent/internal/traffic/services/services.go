// Package services is the traffic driver Service. It keeps ordinary Kubernetes Services pointing at an
// application's primary, or at its nearest readable replica, in whichever cluster that runs.
package services

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/serviceselector"
	"tripod.dev/tripod/member-agent/internal/traffic/proxy"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

// Driver implements reconcile.Driver.
type Driver struct{ prober proxy.Prober }

// New returns a Driver. The caller must call Run.
func New() Driver { return Driver{proxy.NewProber(proxy.Dial)} }

// Run probes the pods of shared proxies until ctx ends.
func (d Driver) Run(ctx context.Context) error { return d.prober.Run(ctx) }

// Forget ends the probes of a route.
func (d Driver) Forget(key string) { d.prober.Forget(key) }

// Apply implements reconcile.Driver. A problem with the local backend or with one Service does not keep the
// other Services from following the primary.
func (d Driver) Apply(ctx context.Context, p *reconcile.Pass) error {
	local, backendErr := findBackend(ctx, p)
	if _, definite := errors.AsType[*reconcile.Problem](backendErr); backendErr != nil && !definite {
		return backendErr
	}
	p.Status.Addresses, p.Status.BackendReady = local.addresses, len(local.pods) > 0
	destinations := chooseDestinations(p, local)
	var via proxy.State
	if p.Service.Spec.Proxy != nil {
		via = proxy.Apply(ctx, p, d.prober, destinations, proxy.Replica{Selector: local.selector, Addresses: local.pods})
	} else {
		d.Forget(p.Key)
	}
	var failed, pending error
	for _, spec := range p.Service.Spec.ClusterServices {
		addresses := destinations[cmp.Or(spec.Role, v1alpha1.ServicePrimary)]
		if p.Service.Spec.ChangeFeed != nil && !via.Ready() { // Nothing would close a direct connection when the source changes.
			addresses, pending = nil, reconcile.Pending("NoDestination", "Service %s has no endpoints, because a change feed needs a ready proxy", spec.Name)
		} else if len(addresses) == 0 {
			pending = reconcile.Pending("NoDestination", "Service %s has no endpoints, because the application has no ready primary at a known address", spec.Name)
		}
		if slices.Contains(local.services, spec.Name) {
			failed = reconcile.Failed("ServiceIsBackend",
				"Service %s exposes the local database replica to other clusters, so it cannot also route to the primary. "+
					"Use another Service name in the GlobalService's spec.clusterServices", spec.Name)
			continue
		}
		failed = cmp.Or(failed, route(ctx, p, spec, addresses, via))
	}
	if failed != nil {
		return failed
	}
	return cmp.Or(release(ctx, p, p.Service.Spec.ClusterServices), backendErr, pending)
}

// Remove implements reconcile.Driver.
func (Driver) Remove(ctx context.Context, p *reconcile.Pass) error { return release(ctx, p, nil) }

// chooseDestinations returns the addresses for each role, and reports the targets that the Services use.
func chooseDestinations(p *reconcile.Pass, local backend) proxy.Targets {
	if p.Service.Spec.ChangeFeed != nil && !p.HubCurrent { // The hub may have changed the source, or stopped the feed.
		return proxy.Targets{v1alpha1.ServicePrimary: nil}
	}
	view := targets.View{Service: p.Service, Cluster: p.Cluster.Name, BackendReady: p.Status.BackendReady}
	destinations := proxy.Targets{v1alpha1.ServicePrimary: addressesOf(p, view.Default(), local)}
	for _, spec := range p.Service.Spec.ClusterServices {
		target := view.Default()
		if spec.Role == v1alpha1.ServiceRead {
			target = view.Read(p.HubCurrent)
			destinations[spec.Role] = addressesOf(p, target, local)
		}
		if !slices.ContainsFunc(p.Status.Targets, func(t v1alpha1.RouteTarget) bool { return t.Match == target.Match }) {
			p.Status.Targets = append(p.Status.Targets, target)
		}
	}
	return destinations
}

// release gives back the converted Services other than keep, and deletes what this pass has not applied.
func release(ctx context.Context, p *reconcile.Pass, keep []v1alpha1.ClusterService) error {
	if err := restoreSelectors(ctx, p, keep); err != nil {
		return err
	}
	if err := p.Prune(ctx, &discoveryv1.EndpointSlice{}, &corev1.Service{}); err != nil || len(keep) > 0 && p.Service.Spec.Proxy != nil {
		return err
	}
	return proxy.Remove(ctx, p)
}

// addressesOf uses pod addresses for the local cluster, because a node translates a connection only once:
// an endpoint at its own node port would not work.
func addressesOf(p *reconcile.Pass, target v1alpha1.RouteTarget, local backend) (addresses []netip.AddrPort) {
	for _, d := range target.Destinations {
		if d.Cluster == p.Cluster.Name {
			addresses = append(addresses, local.pods...)
		} else {
			addresses = append(addresses, p.PeerAddresses(d.Cluster)...)
		}
	}
	return addresses
}

// route points one Service at the proxy if that is ready, and otherwise at addresses. An existing Service loses its
// selector last, so that it never lacks endpoints.
func route(ctx context.Context, p *reconcile.Pass, spec v1alpha1.ClusterService, addresses []netip.AddrPort, via proxy.State) error {
	service, err := ensureService(ctx, p, spec)
	if err != nil || len(service.Spec.Selector) > 0 && len(addresses) == 0 && !serviceselector.Converted(service) {
		return err
	}
	follows := func(port corev1.ServicePort) bool {
		return port.Port == spec.Port && port.Protocol == corev1.ProtocolTCP
	}
	if !slices.ContainsFunc(service.Spec.Ports, follows) {
		return reconcile.Failed("PortMissing", "Service %s has no TCP port %d. Add the port, or correct it in the GlobalService's spec.clusterServices",
			spec.Name, spec.Port)
	}
	withIP := service
	if service.Spec.ClusterIP == corev1.ClusterIPNone {
		if withIP, err = routeHeadless(ctx, p, service, spec.Hostname); err != nil {
			return err
		}
	}
	var selector map[string]string
	for _, port := range service.Spec.Ports {
		switch {
		case !follows(port):
			var local []netip.AddrPort
			if local, err = localEndpoints(ctx, p, service, port); err == nil {
				err = p.ApplyEndpoints(ctx, withIP.Name, port, "", local)
			}
		case via.Ready():
			selector, err = routeToProxy(ctx, p, spec, withIP, port, via)
		default:
			err = p.ApplyEndpoints(ctx, withIP.Name, port, "", addresses)
		}
		if err != nil {
			return err
		}
	}
	if err := replaceSelector(ctx, p, withIP, selector); err != nil || withIP == service {
		return err
	}
	return replaceSelector(ctx, p, service, nil)
}

// ensureService creates the Service, or returns an existing one whose owner has opted it in.
func ensureService(ctx context.Context, p *reconcile.Pass, spec v1alpha1.ClusterService) (*corev1.Service, error) {
	existing := &corev1.Service{}
	switch err := p.Get(ctx, p.Service.Namespace, spec.Name, existing); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return nil, err
	case !p.Created(existing):
		return existing, checkConvertible(ctx, p, existing)
	case (existing.Spec.ClusterIP == corev1.ClusterIPNone) != (spec.Hostname != ""): // The field clusterIP is immutable.
		if err := p.Cluster.Client.Delete(ctx, existing, client.Preconditions{UID: &existing.UID}); client.IgnoreNotFound(err) != nil {
			return nil, err
		}
	}
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: spec.Name},
		Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{
			{Name: "tcp", Protocol: corev1.ProtocolTCP, Port: spec.Port, TargetPort: targetPort(p.Service, spec)},
		}},
	}
	if spec.Hostname != "" {
		// A headless Service without a selector defaults to RequireDualStack, so a single-stack cluster would refuse to add a selector later.
		service.Spec.ClusterIP, service.Spec.IPFamilyPolicy = corev1.ClusterIPNone, new(corev1.IPFamilyPolicySingleStack)
	}
	return service, p.Apply(ctx, service)
}

// routeHeadless makes the DNS names of a headless Service resolve to the cluster IP of a second Service, which it
// returns. That IP translates the port, and stays valid for clients that cache DNS answers.
func routeHeadless(ctx context.Context, p *reconcile.Pass, headless *corev1.Service, hostname string) (*corev1.Service, error) {
	withIP := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: reconcile.ObjectName(headless.Name, "ip")}}
	for _, port := range headless.Spec.Ports {
		if !p.Created(headless) {
			port.Port = cmp.Or(port.TargetPort.IntVal, port.Port) // Clients of a headless Service connect to the pod's port.
		}
		withIP.Spec.Ports = append(withIP.Spec.Ports, port)
	}
	if err := p.Apply(ctx, withIP); err != nil {
		return nil, err
	}
	ip, err := netip.ParseAddr(withIP.Spec.ClusterIP)
	if err != nil {
		return nil, err
	}
	for _, port := range withIP.Spec.Ports {
		if err := p.ApplyEndpoints(ctx, headless.Name, port, hostname, []netip.AddrPort{netip.AddrPortFrom(ip, uint16(port.Port))}); err != nil {
			return nil, err
		}
	}
	return withIP, nil
}
