package gatewayapi

import (
	"context"
	"maps"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/gatewaypods"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// applyPeerRoute returns nil once every gateway pod serves the route for other gateways. The route has only the local
// backend, so two clusters that disagree about the destination cannot form a loop. The cluster's addresses are
// reported after the first proof, and a later problem does not withdraw them.
//
// A standby accepts the requests of a gateway whose route is outdated. If it refused them, a standby whose own route
// is outdated would refuse the requests of all gateways after its promotion.
func (u *update) applyPeerRoute(ctx context.Context) error {
	if !httproute.HasEndpoint(u.Service, u.Cluster.Name) || len(u.Service.RoutedClusters()) == 1 {
		u.driver.prover.Forget(u.Key + "/" + peerRole)
		u.driver.mutualTLS.Forget(u.Key)
		u.state.addresses, u.Status.Addresses = nil, nil
		return u.deleteRoute(ctx, peerKeysRole)
	}
	l, err := u.gateway.peerListener(u.Service)
	if err != nil {
		return err
	}
	r, refs := u.newRoute(peerRole, l), []fields{}
	local := maps.Clone(u.backend.ref)
	if r.kind == grpcRouteKind { // Traefik has no response filters for GRPCRoutes.
		delete(local, "filters")
	}
	if u.backend.split.Percent > 0 {
		refs = u.weightedRefs([]v1alpha1.RouteDestination{{Cluster: u.Cluster.Name, Weight: 1}}, map[string]fields{u.Cluster.Name: local})
	} else if local != nil {
		refs = append(refs, local)
	}
	r.rules = []fields{{"backendRefs": refs}}
	r.addHeaderRule(u.backend)
	u.addToken(r, "")
	if err := u.applyRoute(ctx, r); err != nil {
		return err
	}
	var hosts []string
	for _, address := range u.gateway.Status.Addresses {
		hosts = append(hosts, address.Value)
	}
	pods, port, podsErr := u.gateway.pods(ctx, u.Pass, l)
	addresses, addressErr := gatewaypods.PeerAddresses(u.gateway.object, hosts, port)
	err = reconcile.MostSevere(podsErr, addressErr, u.provePeer(r, pods), u.applyPeerKeyRoute(ctx, l, refs, pods), u.checkConflicts(ctx, r, l))
	if err == nil && u.backend.ref != nil {
		u.state.addresses, u.Status.Addresses = addresses, addresses
	}
	return err
}

func (u *update) provePeer(r *route, pods []gatewaypods.Pod) error {
	c, err := u.driver.certificates.Valid(u.peerSecret())
	if c == nil { // An invalid certificate does not delay pod updates, because other gateways cannot connect with it.
		u.Split.Await(err)
	}
	if err != nil {
		return err
	}
	var probes []proof.Probe
	for _, pod := range pods {
		for _, probe := range r.probes {
			probe.Pod, probe.Address, probe.ServerName, probe.ClientCertificate = pod.ID, pod.Address, peerServerName, &c.Pair
			probes = append(probes, probe)
		}
	}
	_, err = u.prove(r, probes)
	return reconcile.MostSevere(err, u.checkMutualTLS(pods))
}
