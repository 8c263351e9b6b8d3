package gatewayapi

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// storedRoute is what the driver needs to know about an HTTPRoute or a GRPCRoute in the cluster.
type storedRoute struct {
	gatewayv1.CommonRouteSpec
	gatewayv1.RouteStatus
	hasRules bool
	// matchesEverything is true if a rule claims all requests for the route's hosts.
	matchesEverything bool
	// backends are those of the rules for clients, as opposed to probes.
	backends []gatewayv1.BackendRef
}

func decodeRoute(object *unstructured.Unstructured) (storedRoute, error) {
	if object.GetKind() == grpcRouteKind.Kind {
		var route gatewayv1.GRPCRoute
		err := reconcile.Decode(object, &route)
		return summarizeGRPC(&route), err
	}
	var route gatewayv1.HTTPRoute
	err := reconcile.Decode(object, &route)
	return summarizeHTTP(&route), err
}

func summarizeHTTP(route *gatewayv1.HTTPRoute) storedRoute {
	path := func(m gatewayv1.HTTPRouteMatch) (value string, exact bool) {
		p := ptr.Deref(m.Path, gatewayv1.HTTPPathMatch{})
		return ptr.Deref(p.Value, "/"), ptr.Deref(p.Type, "") == gatewayv1.PathMatchExact
	}
	matchesAll := func(m gatewayv1.HTTPRouteMatch) bool {
		value, exact := path(m)
		return value == "/" && !exact && m.Method == nil && m.Headers == nil && m.QueryParams == nil
	}
	r := storedRoute{CommonRouteSpec: route.Spec.CommonRouteSpec, RouteStatus: route.Status.RouteStatus, hasRules: len(route.Spec.Rules) > 0}
	for _, rule := range route.Spec.Rules {
		r.matchesEverything = r.matchesEverything || len(rule.Matches) == 0 || slices.ContainsFunc(rule.Matches, matchesAll)
		if len(rule.Matches) > 0 {
			if value, _ := path(rule.Matches[0]); strings.HasPrefix(value, reservedPath) {
				continue
			}
		}
		for _, ref := range rule.BackendRefs {
			r.backends = append(r.backends, ref.BackendRef)
		}
	}
	return r
}

func summarizeGRPC(route *gatewayv1.GRPCRoute) storedRoute {
	matchesAll := func(m gatewayv1.GRPCRouteMatch) bool { return m.Method == nil && m.Headers == nil }
	r := storedRoute{CommonRouteSpec: route.Spec.CommonRouteSpec, RouteStatus: route.Status.RouteStatus, hasRules: len(route.Spec.Rules) > 0}
	for _, rule := range route.Spec.Rules {
		r.matchesEverything = r.matchesEverything || len(rule.Matches) == 0 || slices.ContainsFunc(rule.Matches, matchesAll)
		for _, ref := range rule.BackendRefs {
			r.backends = append(r.backends, ref.BackendRef)
		}
	}
	return r
}

// attachedTo reports whether the route, which is in namespace, names one of the Gateway's listeners.
func (r storedRoute) attachedTo(g *gateway, namespace string, listeners []listener) bool {
	return slices.ContainsFunc(r.ParentRefs, func(ref gatewayv1.ParentReference) bool {
		selected := func(l listener) bool {
			return ptr.Deref(ref.SectionName, l.Name) == l.Name && ptr.Deref(ref.Port, l.Port) == l.Port
		}
		return string(ptr.Deref(ref.Namespace, gatewayv1.Namespace(namespace))) == g.Namespace && string(ref.Name) == g.Name &&
			slices.ContainsFunc(listeners, selected)
	})
}

func (r storedRoute) accepted() bool {
	return slices.ContainsFunc(r.Parents, func(parent gatewayv1.RouteParentStatus) bool {
		return meta.IsStatusConditionTrue(parent.Conditions, string(gatewayv1.RouteConditionAccepted))
	})
}

// sendsTo reports whether a backend receives requests other than probes.
func (r storedRoute) sendsTo(backend string) bool {
	return slices.ContainsFunc(r.backends, func(ref gatewayv1.BackendRef) bool {
		return string(ref.Name) == backend && ptr.Deref(ref.Weight, 1) > 0
	})
}
