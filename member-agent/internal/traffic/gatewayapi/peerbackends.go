package gatewayapi

import (
	"cmp"
	"context"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	peerServicePort = 443
	// traefikTransport holds the client certificate. deploy/traefik defines it, outside the teams' namespaces.
	traefikTransport = "tripod-peer@file"
)

// peer is the gateway of another cluster, as a backend of the entry route.
type peer struct {
	// name is the name of the backend's objects.
	cluster, name string
	ref           fields
	health        peerhealth.Health
	// applied is false if this pass could not write the objects.
	applied bool
}

// applyPeerBackends keeps a backend for every cluster that could serve, so that a failover or a change of weights
// writes only the entry route. It returns all peers, also with an error.
func (u *update) applyPeerBackends(ctx context.Context) (peers []peer, problem error) {
	var targets []peerTarget
	for _, cluster := range u.Service.RoutedClusters() {
		addresses := u.PeerAddresses(cluster)
		if cluster == u.Cluster.Name || len(addresses) == 0 || !httproute.HasEndpoint(u.Service, cluster) {
			continue
		}
		// Traefik joins namespace and name with a hyphen. With the namespace in the hash, two teams' names cannot collide.
		name := reconcile.ObjectName(u.Service.Name, cluster, u.Service.Namespace)
		ref := fields{"name": name, "port": peerServicePort}
		if u.gateway.traefik {
			ref = traefikServiceRef(name)
		}
		peers = append(peers, peer{cluster: cluster, name: name, ref: ref})
		for _, address := range addresses {
			targets = append(targets, peerTarget{address: address, secret: u.peerSecret()})
		}
	}
	if u.driver.certificates.Get(u.peerSecret()) != nil {
		u.driver.health.Subscribe(u.Key, targets, u.requeue())
	} else {
		u.driver.health.Forget(u.Key)
	}
	for i := range peers {
		addresses, health := u.healthiestAddresses(peers[i].cluster)
		err := u.applyPeerBackend(ctx, peers[i].name, addresses)
		peers[i].health, peers[i].applied, problem = health, err == nil, reconcile.MostSevere(problem, err)
	}
	return peers, problem
}

// healthiestAddresses returns the addresses of a cluster that are up, or all if none is.
func (u *update) healthiestAddresses(cluster string) (up []netip.AddrPort, _ peerhealth.Health) {
	all, overall := u.PeerAddresses(cluster), peerhealth.Health{Down: true}
	for _, address := range all {
		health := u.driver.health.Get(peerTarget{address: address, secret: u.peerSecret()})
		if health.Up {
			up = append(up, address)
		}
		overall.Down, overall.Cause = overall.Down && health.Down, cmp.Or(overall.Cause, health.Cause)
	}
	if len(up) == 0 {
		return all, overall
	}
	return up, peerhealth.Health{Up: true}
}

func (u *update) applyPeerBackend(ctx context.Context, name string, addresses []netip.AddrPort) error {
	port := corev1.ServicePort{Name: "https", Port: peerServicePort, TargetPort: intstr.FromInt32(peerServicePort), Protocol: corev1.ProtocolTCP}
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: []corev1.ServicePort{port}},
	}
	if err := u.Apply(ctx, service); err != nil {
		return err
	}
	if err := u.ApplyEndpoints(ctx, name, port, "", addresses); err != nil {
		return err
	}
	if !u.gateway.traefik {
		return u.applyTLSPolicy(ctx, name)
	}
	return explainMissingCRD(traefikServiceKind, u.Apply(ctx, reconcile.NewObject(traefikServiceKind, name, fields{"weighted": fields{"services": []any{
		fields{"name": name, "port": peerServicePort, "scheme": "https", "serversTransport": traefikTransport, "nativeLB": false},
	}}})))
}

// applyTLSPolicy copies the CA certificate, because a BackendTLSPolicy can refer only to its own namespace.
func (u *update) applyTLSPolicy(ctx context.Context, name string) error {
	c, err := u.driver.certificates.Valid(u.peerSecret())
	if err != nil {
		return err
	}
	policy := reconcile.NewObject(tlsPolicyKind, name, fields{
		"targetRefs": []any{fields{"group": "", "kind": "Service", "name": name}},
		"validation": fields{"hostname": peerServerName, "caCertificateRefs": []any{fields{"group": "", "kind": "ConfigMap", "name": name}}},
	})
	if err := u.Apply(ctx, policy); err != nil {
		return explainMissingCRD(tlsPolicyKind, err)
	}
	return u.Apply(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{certificates.CAKey: string(c.CA)}})
}

func pruneBackends(ctx context.Context, p *reconcile.Pass) error {
	// Pruning a kind caches all its objects. A route has ConfigMaps only while it has BackendTLSPolicies.
	policies, err := reconcile.List(ctx, p, reconcile.Empty(tlsPolicyKind), p.Service.Namespace, reconcile.OfRoute(p.Service.Name))
	if len(policies) > 0 {
		err = p.Prune(ctx, &corev1.ConfigMap{}, reconcile.Empty(tlsPolicyKind))
	}
	if err != nil && !meta.IsNoMatchError(err) {
		return err
	}
	if err := pruneMiddlewares(ctx, p); err != nil {
		return err
	}
	return p.Prune(ctx, reconcile.Empty(traefikServiceKind), &discoveryv1.EndpointSlice{}, &corev1.Service{})
}
