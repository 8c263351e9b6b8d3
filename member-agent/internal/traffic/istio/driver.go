// Package istio is the traffic driver Istio. In each cluster it renders a GlobalService into one VirtualService for
// the ingress gateway and the mesh, and into the ServiceEntries and DestinationRules of its destinations.
// docs/istio.md describes the objects and the proof.
package istio

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
	"tripod.dev/tripod/member-agent/internal/traffic/poll"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

// propagationRecheck is how often a route is reconciled while it waits for propagationDelay.
const propagationRecheck = propagationDelay / 4

// Driver implements reconcile.Driver.
type Driver struct {
	prover       *proof.Prover
	health       *poll.Group[netip.AddrPort, peerhealth.Health]
	certificates certificates.Poller
	// destinations maps a route's key to its *destinations.
	destinations sync.Map
}

// New returns a Driver. The caller must call Run.
func New() *Driver {
	return &Driver{prover: proof.New(), health: peerhealth.New(checkPeer), certificates: certificates.NewPoller("create it, or correct tls.credentialName")}
}

// Run runs probes and health checks until ctx ends.
func (d *Driver) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{d.prover.Run, d.health.Run, d.certificates.Run} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

// Apply implements reconcile.Driver.
func (d *Driver) Apply(ctx context.Context, p *reconcile.Pass) error {
	if p.Service.Spec.HTTP == nil {
		return reconcile.Failed("GatewayMissing", "HTTP requests cannot be routed, because the GlobalService names no Gateway. Set spec.http.gateway")
	}
	err := d.apply(ctx, p)
	if meta.IsNoMatchError(err) {
		return reconcile.Failed("CRDMissing", "the cluster lacks Istio's CRDs for %s. Install or upgrade Istio (%v)",
			apiVersion, err)
	}
	return err
}

// apply writes the VirtualService even if the Gateway or the backend has a problem. The mesh uses the route without
// a gateway, and must not keep sending requests to a former primary.
func (d *Driver) apply(ctx context.Context, p *reconcile.Pass) error {
	g, err := readGateway(ctx, p)
	if err != nil {
		return err
	}
	known, err := d.destinationsOf(ctx, p)
	if err != nil {
		return err
	}
	if known.routeDeleted = (time.Time{}); len(g.identities) > 0 {
		known.identities = g.identities
	}
	var addressErr, backendErr error
	var addresses []string
	if g.peerPort != 0 {
		addresses, addressErr = g.peerAddresses(ctx, p)
	}
	if len(addresses) == 0 {
		known.reported = nil
	}
	p.Status.Addresses = known.reported
	wanted := wantedDestinations(p, addresses, known.identities)
	declared := known.update(wanted, time.Now())
	if known.clusters[p.Cluster.Name] != nil {
		backendErr = applyBackend(ctx, p, g, known)
	}
	p.Status.BackendReady = p.Status.BackendReady && httproute.HasEndpoint(p.Service, p.Cluster.Name)
	propagating := known.propagating(time.Now())
	r := d.chooseRoute(p, g, wanted, propagating).withSplit(known.split)
	peersErr := applyPeers(ctx, p, r.view, declared, known.identities)
	if peersErr == nil {
		known.markWritten(time.Now())
	} else if len(propagating) == len(known.clusters) { // No destination exists yet.
		return peersErr
	}
	virtualService, token := r.virtualService()
	if err := p.Apply(ctx, virtualService); err != nil {
		return err
	}
	p.Status.Targets = append(r.view.HTTP(), r.shed.Targets()...)
	applied, keysErr := applyKeyRoute(ctx, p, r)
	applied = append(applied, appliedRoute{object: virtualService, servers: g.probed, host: httproute.Host(p.Service), path: proofPath, token: token})
	proofErr := reconcile.MostSevere(d.prove(ctx, p, g, applied), d.checkPeerServer(ctx, p, g))
	if proofErr == nil && len(g.probed) > 0 {
		known.reported, p.Status.Addresses = addresses, addresses
	}
	// This ServiceEntry has no endpoints. It only makes the host known to clients in the mesh.
	meshErr := p.Apply(ctx, serviceEntry(p.Service, routeName(p.Service), httproute.Host(p.Service), fields{}))
	err = reconcile.MostSevere(g.problem, addressErr, backendErr, peersErr, meshErr, checkHostConflict(ctx, p, g), d.checkCertificates(p, g),
		keysErr, proofErr, checkDestinations(p, r.view, propagating))
	if !known.poolsPropagated(p) || err != nil {
		return p.PrunePools(ctx, err)
	}
	if known.markProven(wanted, time.Now()) {
		p.Requeue(propagationRecheck)
	}
	return pruneDestinations(ctx, p)
}

// wantedDestinations returns the clusters with an endpoint, standbys included. It takes their addresses from the
// agents' reports, because the author of a GlobalService could put any address into spec.endpoints.
func wantedDestinations(p *reconcile.Pass, localAddresses, identities []string) peerAddresses {
	wanted := peerAddresses{}
	if httproute.HasEndpoint(p.Service, p.Cluster.Name) {
		wanted[p.Cluster.Name] = nil
	}
	if len(identities) == 0 { // Proxies would accept any workload of the mesh as a gateway.
		return wanted
	}
	for _, text := range localAddresses {
		if address, err := netip.ParseAddrPort(text); err == nil {
			wanted[p.Cluster.Name] = append(wanted[p.Cluster.Name], address)
		}
	}
	for _, e := range p.Service.Spec.Endpoints {
		if addresses := p.PeerAddresses(e.Cluster); e.Cluster != p.Cluster.Name && len(addresses) > 0 {
			wanted[e.Cluster] = addresses
		}
	}
	return wanted
}

// chooseRoute avoids the clusters that are propagating or fail their health checks, unless no other may serve.
func (d *Driver) chooseRoute(p *reconcile.Pass, g *gateway, wanted peerAddresses, propagating []string) route {
	d.health.Subscribe(p.Key, slices.Concat(slices.Collect(maps.Values(wanted))...), func() { p.Requeue(0) })
	responds := func(cluster string) bool {
		return slices.ContainsFunc(wanted[cluster], func(address netip.AddrPort) bool { return !d.health.Get(address).Down })
	}
	view := targets.View{Service: p.Service, Cluster: p.Cluster.Name, BackendReady: p.Status.BackendReady, Unreachable: slices.Clone(propagating)}
	for _, cluster := range p.Service.RoutedClusters() {
		if cluster != view.Cluster && !responds(cluster) {
			view.Unreachable = append(view.Unreachable, cluster)
			if addresses := wanted[cluster]; len(addresses) > 0 {
				p.Status.Message = fmt.Sprintf("the gateway of cluster %s fails its health check: %s", cluster, d.health.Get(addresses[0]).Cause)
			}
		}
	}
	// A subset has one TLS configuration, so nearestSubset reaches the local backend through the local peer server.
	weights := eligible(view)
	failover := p.Service.Spec.Mode == v1alpha1.Nearest && len(weights) > 1 && (weights[view.Cluster] == 0 || responds(view.Cluster))
	shed := httproute.ShedIn(p.Service, view.Cluster, p.HubCurrent, func(cluster string) (results []peerhealth.Health) {
		for _, address := range wanted[cluster] {
			results = append(results, d.health.Get(address))
		}
		return results
	})
	return route{view: view, gateway: g, peers: wanted, localityFailover: failover, shed: shed}
}

// applyPeers writes the DestinationRule first, so that no proxy knows a peer without its TLS settings.
func applyPeers(ctx context.Context, p *reconcile.Pass, view targets.View, peers peerAddresses, identities []string) error {
	if len(identities) == 0 {
		return nil
	}
	if err := p.Apply(ctx, peersRule(p.Service, peers)); err != nil {
		return err
	}
	return p.Apply(ctx, peersEntry(view, peers, identities))
}

func checkDestinations(p *reconcile.Pass, view targets.View, propagating []string) error {
	if len(propagating) > 0 {
		p.Requeue(propagationRecheck)
		return reconcile.Pending("PeerStarting",
			"Istio's proxies are still loading the gateway addresses of the clusters %q", propagating)
	}
	if view.Default().Reason == v1alpha1.TargetNoDestination && len(p.Service.Status.Active) > 0 {
		return reconcile.Pending("NoDestination", "the gateway refuses requests, because no destination cluster has reported its gateway's address. "+
			"Check the Gateways in those clusters")
	}
	return nil
}

// Remove implements reconcile.Driver. It deletes the destinations propagationDelay after the VirtualService.
func (d *Driver) Remove(ctx context.Context, p *reconcile.Pass) error {
	if err := p.Prune(ctx, reconcile.Empty(kindVirtualService)); err != nil {
		return err
	}
	switch known, err := d.destinationsOf(ctx, p); {
	case meta.IsNoMatchError(err):
	case err != nil:
		return err
	case !propagated(known.routeDeleted, time.Now()):
		known.routeDeleted = cmp.Or(known.routeDeleted, time.Now())
		p.Requeue(propagationRecheck)
		return reconcile.Pending("NotServed", "the route is being removed, and the agent is waiting for Istio's proxies to stop using "+
			"VirtualService %s", routeName(p.Service))
	}
	return pruneDestinations(ctx, p)
}

// Forget stops the background work of a route that has been removed.
func (d *Driver) Forget(key string) {
	d.prover.Forget(key)
	d.health.Forget(key)
	d.health.Forget(key + peerPodsSuffix)
	d.certificates.Forget(key)
	d.destinations.Delete(key)
}

func (d *Driver) destinationsOf(ctx context.Context, p *reconcile.Pass) (*destinations, error) {
	if known, ok := d.destinations.Load(p.Key); ok {
		return known.(*destinations), nil
	}
	known, err := loadDestinations(ctx, p)
	if err == nil {
		d.destinations.Store(p.Key, known)
	}
	return known, err
}

func pruneDestinations(ctx context.Context, p *reconcile.Pass) error {
	return p.Prune(ctx, reconcile.Empty(kindServiceEntry), reconcile.Empty(kindDestinationRule), &corev1.Service{})
}
