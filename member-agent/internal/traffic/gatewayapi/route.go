package gatewayapi

import (
	"cmp"
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// Roles of a route.
const (
	entryRole = "entry"
	peerRole  = "peer"
	// A cell has a second pair of routes, for its requests to the host that all cells share.
	keysRole     = "keys"
	peerKeysRole = "peer-keys"
)

// route is an HTTPRoute or a GRPCRoute that is being rendered.
type route struct {
	kind      schema.GroupVersionKind
	name      string
	role      string
	hostnames []string
	parents   []fields
	rules     []fields
	// probes prove the route. They do not name a pod yet.
	probes []proof.Probe
	// version identifies the stored object after apply.
	version string
}

func (u *update) newRoute(role string, listeners ...listener) *route {
	r := &route{
		kind: u.gateway.routeKind(u.Service, role), name: reconcile.ObjectName(u.Service.Name, role), role: role, hostnames: []string{httproute.Host(u.Service)},
	}
	if r.sharesHost() {
		r.hostnames = []string{u.Service.Status.Keys.Host}
	}
	for _, l := range listeners {
		r.parents = append(r.parents, fields{"namespace": u.gateway.Namespace, "name": u.gateway.Name, "sectionName": l.Name})
	}
	return r
}

// readRoute returns the zero value if the route does not exist.
func (u *update) readRoute(ctx context.Context, role string) (stored storedRoute, _ error) {
	kind := u.gateway.routeKind(u.Service, role)
	object := reconcile.Empty(kind)
	if err := u.Get(ctx, u.Service.Namespace, reconcile.ObjectName(u.Service.Name, role), object); err != nil {
		return stored, explainMissingCRD(kind, client.IgnoreNotFound(err))
	}
	return decodeRoute(object)
}

// hasRoomForProbe reports whether a rule for a path fits before the last rule, which holds the route's token.
func (r *route) hasRoomForProbe() bool { return r.kind == httpRouteKind && len(r.rules) < maxRules-1 }

func (r *route) sharesHost() bool { return r.role == keysRole || r.role == peerKeysRole }

func (r *route) spec() fields {
	return fields{"parentRefs": r.parents, "hostnames": r.hostnames, "rules": r.rules}
}

// applyRoute stops the probes of a route that could not be applied.
func (u *update) applyRoute(ctx context.Context, r *route) error {
	err := r.apply(ctx, u.Pass)
	if err != nil {
		u.Split.Await(err)
		u.driver.prover.Forget(u.Key + "/" + r.role)
	}
	return err
}

// apply writes the route, and returns what the gateway's controller has objected to.
func (r *route) apply(ctx context.Context, p *reconcile.Pass) error {
	object := reconcile.NewObject(r.kind, r.name, r.spec())
	if err := p.Apply(ctx, object); err != nil {
		return explainMissingCRD(r.kind, err)
	}
	r.version = fmt.Sprint(object.GetUID(), "/", object.GetGeneration())
	stored, err := decodeRoute(object)
	problem := cmp.Or(r.deleteOtherKind(ctx, p), err)
	for _, parent := range stored.Parents {
		for _, c := range parent.Conditions {
			if c.Status != metav1.ConditionFalse || c.ObservedGeneration != object.GetGeneration() || c.Type != "Accepted" && c.Type != "ResolvedRefs" {
				continue
			}
			report := reconcile.Failed
			if c.Reason == "BackendNotFound" { // The controller has seen the route before its backend.
				report = reconcile.Pending
			}
			problem = reconcile.MostSevere(problem, report("RouteNotAccepted",
				"%s %s/%s has the condition %s=False (%s). Check the Gateway's status and its controller's log",
				r.kind.Kind, p.Service.Namespace, r.name, c.Type, cmp.Or(c.Message, c.Reason)))
		}
	}
	return problem
}

// deleteOtherKind completes a change of protocol. It cannot wait for the proof, because a gateway
// may accept only the older of an HTTPRoute and a GRPCRoute for one host.
func (r *route) deleteOtherKind(ctx context.Context, p *reconcile.Pass) error {
	if r.kind == grpcRouteKind {
		return deleteIfCreated(ctx, p, httpRouteKind, r.name)
	}
	return deleteIfCreated(ctx, p, grpcRouteKind, r.name)
}

func deleteIfCreated(ctx context.Context, p *reconcile.Pass, kind schema.GroupVersionKind, name string) error {
	object := reconcile.Empty(kind)
	if p.Get(ctx, p.Service.Namespace, name, object) != nil || !p.Created(object) {
		return nil
	}
	return client.IgnoreNotFound(p.Cluster.Client.Delete(ctx, object))
}

// checkConflicts finds another route that also claims all requests for the host. It could take the traffic while the
// probes, which use a reserved path, succeed.
func (u *update) checkConflicts(ctx context.Context, r *route, listeners ...listener) error {
	others, err := reconcile.List(ctx, u.Pass, reconcile.Empty(r.kind), metav1.NamespaceAll, reconcile.WithHostname(httproute.Host(u.Service)))
	for _, other := range others {
		if other.GetNamespace() == u.Service.Namespace && u.Created(other) {
			continue
		}
		stored, err := decodeRoute(other)
		if err != nil {
			return err
		}
		attached := stored.attachedTo(u.gateway, other.GetNamespace(), listeners)
		if attached && stored.accepted() && stored.matchesEverything {
			return reconcile.Failed("HostConflict", "%s %s conflicts with this GlobalService, because it also routes all requests for %s on Gateway %s. "+
				"Delete that route, or attach it to another listener",
				r.kind.Kind, client.ObjectKeyFromObject(other), httproute.Host(u.Service), u.gateway)
		}
	}
	return explainMissingCRD(r.kind, err)
}
