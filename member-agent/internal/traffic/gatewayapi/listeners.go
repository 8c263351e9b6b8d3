package gatewayapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const peerListenerName = "peer"

type listener = gatewayv1.Listener

// hostnameOf is empty for a listener that accepts every host.
func hostnameOf(l listener) string { return string(ptr.Deref(l.Hostname, "")) }

func acceptsHost(l listener, host string) bool {
	suffix, wildcard := strings.CutPrefix(hostnameOf(l), "*")
	return hostnameOf(l) == "" || hostnameOf(l) == host || wildcard && strings.HasSuffix(host, suffix)
}

// shadows reports whether l takes the requests for a host that both listeners accept.
func shadows(l, other listener) bool {
	return l.Port == other.Port && len(strings.TrimPrefix(hostnameOf(l), "*")) > len(strings.TrimPrefix(hostnameOf(other), "*"))
}

// clientListeners returns the listeners of the entry route. It excludes the whole port of the peer listener,
// where an entry route would forward a request a second time.
func (g *gateway) clientListeners(service *v1alpha1.GlobalService) (allowed []listener, refusal error) {
	peer, only := g.listener(peerListenerName), service.Spec.HTTP.Gateway.Listener
	matching := slices.DeleteFunc(slices.Clone(g.Spec.Listeners), func(l listener) bool {
		isHTTP := l.Protocol == gatewayv1.HTTPProtocolType || l.Protocol == gatewayv1.HTTPSProtocolType
		return l.Port == peer.Port || !isHTTP || !acceptsHost(l, httproute.Host(service))
	})
	for _, l := range matching {
		if only != "" && string(l.Name) != only || slices.ContainsFunc(matching, func(other listener) bool { return shadows(other, l) }) {
			continue
		}
		if err := g.checkAllowed(l, service, entryRole); err != nil {
			refusal = err
			continue
		}
		allowed = append(allowed, l)
	}
	if len(allowed) > 0 {
		return allowed, nil
	}
	if only != "" {
		only = fmt.Sprintf(" named %q", only)
	}
	return nil, cmp.Or(refusal, reconcile.Failed("ListenerMissing",
		"Gateway %s has no HTTP or HTTPS listener%s for clients of the host %s. Add a listener, or correct the GlobalService's spec.http.gateway",
		g, only, httproute.Host(service)))
}

func (g *gateway) peerListener(service *v1alpha1.GlobalService) (listener, error) {
	l := g.listener(peerListenerName)
	switch {
	case l.Name == "":
		return l, reconcile.Failed("PeerListenerMissing",
			"Gateway %s has no listener named \"peer\" for requests from other clusters. Add that listener, as docs/gateway-api.md describes", g)
	case hostnameOf(l) != "":
		return l, reconcile.Failed("PeerListenerInvalid",
			"the cross-cluster listener \"peer\" of Gateway %s must accept every host. Remove the listener's hostname", g)
	case l.Protocol != gatewayv1.HTTPSProtocolType && !g.traefik:
		return l, reconcile.Failed("PeerListenerInvalid", "the cross-cluster listener \"peer\" of Gateway %s has the protocol %s. Change the protocol to HTTPS",
			g, l.Protocol)
	}
	return l, g.checkAllowed(l, service, peerRole)
}

// listener returns the zero value if no listener has the name.
func (g *gateway) listener(name gatewayv1.SectionName) listener {
	if i := slices.IndexFunc(g.Spec.Listeners, func(l listener) bool { return l.Name == name }); i >= 0 {
		return g.Spec.Listeners[i]
	}
	return listener{}
}

func (g *gateway) checkAllowed(l listener, service *v1alpha1.GlobalService, role string) error {
	allowed := service.Namespace == g.Namespace
	routes := ptr.Deref(l.AllowedRoutes, gatewayv1.AllowedRoutes{})
	switch namespaces := ptr.Deref(routes.Namespaces, gatewayv1.RouteNamespaces{}); ptr.Deref(namespaces.From, "") {
	case gatewayv1.NamespacesFromAll:
		allowed = true
	case gatewayv1.NamespacesFromSelector:
		selector, err := metav1.LabelSelectorAsSelector(namespaces.Selector)
		allowed = err == nil && selector.Matches(g.routeNamespace)
	}
	kind := gatewayv1.Kind(g.routeKind(service, role).Kind)
	if allowed && (len(routes.Kinds) == 0 || slices.ContainsFunc(routes.Kinds, func(k gatewayv1.RouteGroupKind) bool { return k.Kind == kind })) {
		return nil
	}
	return reconcile.Failed("RouteNotAllowed", "listener %s of Gateway %s does not allow %ss from namespace %s: change its allowedRoutes",
		l.Name, g, kind, service.Namespace)
}
