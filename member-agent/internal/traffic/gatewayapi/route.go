package gatewayapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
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

// storedRoute has the fields of a route that the driver reads.
type storedRoute struct {
	Spec struct {
		ParentRefs []parentRef
		Rules      []storedRule
	}
	Status struct {
		Parents []struct{ Conditions []metav1.Condition }
	}
}

type parentRef struct {
	Namespace, Name, SectionName string
	Port                         int32
}

type storedRule struct {
	Matches []struct {
		Path                         struct{ Type, Value string }
		Method, Headers, QueryParams any
	}
	BackendRefs []struct {
		Name   string
		Weight int32
	}
}

func (u *update) newRoute(role string, listeners ...listener) *route {
	r := &route{
		kind: u.gateway.routeKind(u.Service, role), name: reconcile.ObjectName(u.Service.Name, role), role: role, hostnames: []string{httproute.Host(u.Service)},
	}
	if r.sharesHost() {
		r.hostnames = []string{u.Service.Status.Keys.Host}
	}
	for _, l := range listeners {
		r.parents = append(r.parents, fields{"namespace": u.gateway.Metadata.Namespace, "name": u.gateway.Metadata.Name, "sectionName": l.Name})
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
	err := reconcile.Decode(object, &stored)
	return stored, err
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
	object, stored := reconcile.NewObject(r.kind, r.name, r.spec()), storedRoute{}
	if err := p.Apply(ctx, object); err != nil {
		return explainMissingCRD(r.kind, err)
	}
	r.version = fmt.Sprint(object.GetUID(), "/", object.GetGeneration())
	problem := cmp.Or(r.deleteOtherKind(ctx, p), reconcile.Decode(object, &stored))
	for _, parent := range stored.Status.Parents {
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
		var stored storedRoute
		if err := reconcile.Decode(other, &stored); err != nil {
			return err
		}
		attached := stored.attachedTo(u.gateway, other.GetNamespace(), listeners)
		if attached && stored.accepted() && slices.ContainsFunc(stored.Spec.Rules, storedRule.matchesEverything) {
			return reconcile.Failed("HostConflict", "%s %s conflicts with this GlobalService, because it also routes all requests for %s on Gateway %s. "+
				"Delete that route, or attach it to another listener",
				r.kind.Kind, client.ObjectKeyFromObject(other), httproute.Host(u.Service), u.gateway)
		}
	}
	return explainMissingCRD(r.kind, err)
}

// attachedTo reports whether the route, which is in namespace, names one of the Gateway's listeners.
func (r storedRoute) attachedTo(g *gateway, namespace string, listeners []listener) bool {
	return slices.ContainsFunc(r.Spec.ParentRefs, func(ref parentRef) bool {
		return g.Metadata == reference{cmp.Or(ref.Namespace, namespace), ref.Name} && slices.ContainsFunc(listeners, ref.selects)
	})
}

func (ref parentRef) selects(l listener) bool {
	return cmp.Or(ref.SectionName, l.Name) == l.Name && cmp.Or(ref.Port, l.Port) == l.Port
}

func (r storedRoute) accepted() bool {
	for _, parent := range r.Status.Parents {
		if meta.IsStatusConditionTrue(parent.Conditions, "Accepted") {
			return true
		}
	}
	return false
}

// sendsTo reports whether a backend receives requests other than probes.
func (r storedRoute) sendsTo(backend string) bool {
	for _, rule := range r.Spec.Rules {
		if len(rule.Matches) > 0 && strings.HasPrefix(rule.Matches[0].Path.Value, reservedPath) {
			continue
		}
		for _, ref := range rule.BackendRefs {
			if ref.Name == backend && ref.Weight > 0 {
				return true
			}
		}
	}
	return false
}

func (r storedRule) matchesEverything() bool {
	for _, m := range r.Matches {
		if m.Path.Type != "Exact" && cmp.Or(m.Path.Value, "/") == "/" && m.Method == nil && m.Headers == nil && m.QueryParams == nil {
			return true
		}
	}
	return len(r.Matches) == 0
}
