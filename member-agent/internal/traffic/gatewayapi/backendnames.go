package gatewayapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// separatingControllers name a backend with a separator that no namespace can contain. Routes for these controllers
// refer to the application's own Service, so that policies which target that Service stay in effect.
var separatingControllers = []string{
	"gateway.envoyproxy.io/gatewayclass-controller", // KIND/NAMESPACE/ROUTE/rule/INDEX
	"gateway.nginx.org/nginx-gateway-controller",    // NAMESPACE_SERVICE_PORT
	"io.cilium/gateway-controller",                  // NAMESPACE:SERVICE:PORT
	"istio.io/gateway-controller",                   // outbound|PORT||SERVICE.NAMESPACE.svc.DOMAIN
}

// backendName names a Service of a route. Traefik before 3.7.6 identifies a backend by reconcile.Flatten of its namespace
// and name, so the name has two defenses:
//   - It ends with at least 96 bits of a hash of the namespace, so no other namespace derives a name with the same end.
//   - It has the maximum length and no repeated hyphen, so a Service in namespace "a" cannot be named "x-" followed by
//     the name of a Service in namespace "a-x".
func backendName(g *v1alpha1.GlobalService, role string, keys ...string) string {
	const maxPrefix = validation.DNS1035LabelMaxLength - len("-") - 96/4
	prefix := reconcile.Flatten("tripod", g.Name, role)
	prefix = strings.TrimSuffix(prefix[:min(len(prefix), maxPrefix)], "-")
	sum := sha256.Sum256([]byte(strings.Join(append([]string{g.Namespace, g.Name, role}, keys...), "/")))
	return fmt.Sprintf("%s-%x", prefix, sum)[:validation.DNS1035LabelMaxLength]
}

// checkBackendConflicts finds a route of another namespace whose backend the gateway could confuse with one of ours.
// A team needs permission to write routes for that, and can do so at any time after the probe of the backend.
func (u *update) checkBackendConflicts(ctx context.Context, peers []peer) error {
	if u.gateway.separatesNamespaces {
		return nil
	}
	var names []string
	if u.backend.copy != nil {
		names = append(names, u.backend.copy.name)
	}
	for _, pool := range u.backend.split.Pools() {
		names = append(names, u.backend.poolRefs[pool]["name"].(string))
	}
	for _, p := range peers {
		names = append(names, p.name)
	}
	var problem error
	for _, kind := range slices.Compact([]schema.GroupVersionKind{u.gateway.routeKind(u.Service, entryRole), u.gateway.routeKind(u.Service, peerRole)}) {
		for _, name := range names {
			problem = cmp.Or(problem, u.checkBackendConflict(ctx, kind, name))
		}
	}
	return problem
}

func (u *update) checkBackendConflict(ctx context.Context, kind schema.GroupVersionKind, name string) error {
	others, err := reconcile.List(ctx, u.Pass, reconcile.Empty(kind), metav1.NamespaceAll, reconcile.WithBackend(u.Service.Namespace, name))
	for _, other := range others {
		if other.GetNamespace() == u.Service.Namespace {
			continue
		}
		stored, err := decodeRoute(other)
		if err != nil {
			return err
		}
		if stored.accepted() && stored.attachedTo(u.gateway, other.GetNamespace(), u.gateway.Spec.Listeners) {
			return reconcile.Failed("BackendConflict", "%s %s has a backend that Gateway %s could confuse with Service %s/%s, "+
				"so another namespace could receive this GlobalService's requests. Delete that route, or rename its backend",
				kind.Kind, client.ObjectKeyFromObject(other), u.gateway, u.Service.Namespace, name)
		}
	}
	return explainMissingCRD(kind, err)
}
