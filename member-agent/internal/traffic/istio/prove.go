package istio

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// peerPodsSuffix separates a route's health checks of the local gateway pods from those of the clusters.
const peerPodsSuffix = "/pods"

// appliedRoute is a stored VirtualService. Its servers return token for a request to host and path.
type appliedRoute struct {
	object            client.Object
	servers           []server
	host, path, token string
}

func (r appliedRoute) probes(ctx context.Context, p *reconcile.Pass, g *gateway, version string) (probes []proof.Probe, _ error) {
	for _, s := range r.servers {
		pods, _, err := g.finder().Pods(ctx, p, s.Port.Name, s.Port.Number)
		if err != nil {
			return nil, err
		}
		probe := proof.Probe{Host: r.host, Path: r.path, Header: proofHeader, Token: r.token, Status: http.StatusOK}
		if !s.plaintext() {
			probe.ServerName = probe.Host
		}
		for _, pod := range pods {
			probe.Pod, probe.Address = pod.ID+"/"+version, pod.Address
			probes = append(probes, probe)
		}
	}
	return probes, nil
}

// prove returns nil once every ready gateway pod has returned the token of each route.
func (d *Driver) prove(ctx context.Context, p *reconcile.Pass, g *gateway, routes []appliedRoute) error {
	// An earlier result does not hold after someone has edited or re-created one of the objects.
	version := fmt.Sprint(g.object.GetUID(), g.object.GetGeneration())
	var names []string
	for _, r := range routes {
		version += fmt.Sprint(r.object.GetUID(), r.object.GetGeneration())
		names = append(names, client.ObjectKeyFromObject(r.object).String())
	}
	var probes []proof.Probe
	for _, r := range routes {
		more, err := r.probes(ctx, p, g, version)
		if err != nil {
			d.prover.Forget(p.Key)
			return err
		}
		probes = append(probes, more...)
	}
	result := d.prover.Check(p.Key, probes, func() { p.Requeue(0) })
	p.Split.Probed = result.Pods > 0
	p.Split.Await(result.Err)
	if p.Status.GatewayPods, p.Status.ProvenPods = result.Pods, result.Proven; result.Err != nil {
		return reconcile.Pending("NotServed",
			"%d of %d gateway pods have applied the last change of VirtualService %s so far; %v",
			result.Proven, result.Pods, strings.Join(names, " and "), result.Err)
	}
	return nil
}

// checkPeerServer returns nil if the peer server of every ready gateway pod requests a client certificate.
func (d *Driver) checkPeerServer(ctx context.Context, p *reconcile.Pass, g *gateway) error {
	if g.peerPort == 0 {
		d.health.Forget(p.Key + peerPodsSuffix)
		return nil
	}
	pods, _, err := g.finder().Pods(ctx, p, peerPortName, g.peerPort)
	var addresses []netip.AddrPort
	for _, pod := range pods {
		addresses = append(addresses, pod.Address)
	}
	d.health.Subscribe(p.Key+peerPodsSuffix, addresses, func() { p.Requeue(0) })
	for _, address := range addresses {
		switch health := d.health.Get(address); {
		case health.Down:
			return reconcile.Failed("PeerListenerInvalid",
				"the cross-cluster server \"peer\" of Istio Gateway %s fails the TLS handshake at %s: %s. "+
					"Check that the Gateway's selector matches this pod, and that the agent may connect to it",
				g.key, address, health.Cause)
		case !health.Up:
			err = reconcile.Pending("NotServed", "the cross-cluster server \"peer\" of Istio Gateway %s has not responded to a health check at %s yet",
				g.key, address)
		}
	}
	return err
}

// checkHostConflict looks for another VirtualService with the same host. A gateway merges the two and a sidecar uses
// only one, so that the proof could succeed while the requests go elsewhere.
func checkHostConflict(ctx context.Context, p *reconcile.Pass, g *gateway) error {
	all, err := reconcile.List(ctx, p, reconcile.Empty(kindVirtualService), "", reconcile.WithHostname(httproute.Host(p.Service)))
	for _, other := range all {
		bound, _, _ := unstructured.NestedStringSlice(other.Object, "spec", "gateways")
		overlaps := len(bound) == 0 || slices.ContainsFunc(bound, func(name string) bool {
			return name == meshGateway || name == g.key || other.GetNamespace()+"/"+strings.TrimPrefix(name, "./") == g.key
		})
		ofCell := other.GetName() == keysName(other.GetLabels()[v1alpha1.LabelGlobalService])
		if own := other.GetNamespace() == p.Service.Namespace && (p.Created(other) || ofCell); overlaps && !own {
			return reconcile.Failed("HostConflict", "VirtualService %s conflicts with this GlobalService, "+
				"because it also routes %s on Gateway %s or in the mesh. Delete that VirtualService, or remove the host from it",
				client.ObjectKeyFromObject(other), httproute.Host(p.Service), g.key)
		}
	}
	return err
}
