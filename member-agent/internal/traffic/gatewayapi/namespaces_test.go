package gatewayapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/exhaustive"
)

func onlyInNorth(g *v1alpha1.GlobalService) {
	g.Spec.Endpoints, g.Spec.Host = g.Spec.Endpoints[:1], hostOf(g.Namespace)
}

func hostOf(namespace string) string { return namespace + ".example.test" }

// addTeam creates a namespace in north with one pod and its Service.
func (f *fleet) addTeam(t *testing.T, namespace, service string, host int, handler http.HandlerFunc) {
	f.north.apply(t, "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+namespace+"}")
	f.north.serve(t, host, handler)
	f.north.addPod(t, namespace, "web", host, "app: web")
	f.north.expose(t, namespace, service, "web")
}

// routeTeam creates the GlobalService "web" of a namespace for the duration of the test.
func (f *fleet) routeTeam(t *testing.T, namespace, service string) {
	f.commit(namespace+"/web", onlyInNorth, withBackend(service))
	t.Cleanup(func() { f.commit(namespace+"/web", onlyInNorth, deleted) })
}

// copyOf returns the name of the only copy of a Service.
func (c *cluster) copyOf(t *testing.T, namespace, service string) (name string) {
	t.Helper()
	eventually(t, func() error {
		var list corev1.ServiceList
		must(t, c.api.List(t.Context(), &list, client.InNamespace(namespace)))
		count := 0
		for _, s := range list.Items {
			if s.Annotations[split.AnnotationCopyOf] == service {
				name, count = s.Name, count+1
			}
		}
		return equal(count, 1)
	})
	return name
}

// Traefik 3.7.1 gives the three Services the same internal name.
func (f *fleet) testSimilarNames(t *testing.T) {
	teams := [][2]string{{"a-x", "web"}, {"a", "x-web"}, {"a--x", "web"}}
	for i, team := range teams {
		f.addTeam(t, team[0], team[1], backendHost+10+i, respondWith(team[0]))
		f.routeTeam(t, team[0], team[1])
	}
	backends := map[string]bool{}
	for _, team := range teams {
		f.await(t, team[0]+"/web", f.north, proven)
	}
	for _, team := range teams {
		for pod := 1; pod <= 2; pod++ {
			r := get("http://"+f.north.ip(pod)+":8000/", hostOf(team[0]))
			if backends[r.header.Get("Tripod-Backend")] = true; r.outcome != team[0] {
				t.Errorf("a request for namespace %s was answered by %s", team[0], r.outcome)
			}
		}
	}
	must(t, equal(len(backends), len(teams)))
}

// addRoute attaches a route that Tripod does not manage to the Gateway, and returns a function that deletes it.
func (c *cluster) addRoute(t *testing.T, namespace, service string) (remove func()) {
	c.apply(t, fmt.Sprintf(`apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: %s, name: own}
spec: {parentRefs: [{namespace: edge, name: public, sectionName: web}], hostnames: [own.test], rules: [{backendRefs: [{name: %s, port: 80}]}]}`,
		namespace, service))
	route := reconcile.NewObject(httpRouteKind, "own", nil)
	route.SetNamespace(namespace)
	return func() { must(t, client.IgnoreNotFound(c.api.Delete(t.Context(), route))) }
}

func (f *fleet) testBackendConflict(t *testing.T) {
	name := strings.TrimPrefix(f.north.copyOf(t, "pay", "api"), "tripod-")
	f.addTeam(t, "pay-tripod", name, backendHost+13, respondWith("other"))
	remove := f.north.addRoute(t, "pay-tripod", name)
	defer remove()
	t.Log(f.await(t, "api", f.north, "Failed BackendConflict").Message)
	remove()
	f.await(t, "api", f.north, proven)
}

// A more specific route serves the path of the probe from another Service, which no comparison of names can notice.
func (f *fleet) testOtherBackendAnswers(t *testing.T) {
	exhaustive.Only(t)
	f.addTeam(t, "misled", "web", backendHost+14, respondWith("own"))
	f.north.serve(t, backendHost+15, respondWith("other"))
	f.north.addPod(t, "misled", "other", backendHost+15, "app: other")
	f.north.expose(t, "misled", "other", "other")
	f.north.apply(t, fmt.Sprintf(`apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: misled, name: own}
spec:
  parentRefs: [{namespace: edge, name: public, sectionName: web}]
  hostnames: [%s]
  rules: [{matches: [{path: {type: Exact, value: %q}, method: GET}], backendRefs: [{name: other, port: 80}]}]`,
		hostOf("misled"), "/.well-known/tripod/backend/"+digest("")))
	f.routeTeam(t, "misled", "web")
	t.Log(f.await(t, "misled/web", f.north, "Failed BackendConflict").Message)
	route := reconcile.NewObject(httpRouteKind, "own", nil)
	route.SetNamespace("misled")
	must(t, f.north.api.Delete(t.Context(), route))
	f.await(t, "misled/web", f.north, proven)
}

func (f *fleet) testHangingBackend(t *testing.T) {
	exhaustive.Only(t)
	f.addTeam(t, "hanging", "web", backendHost+16, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	f.routeTeam(t, "hanging", "web")
	f.await(t, "hanging/web", f.north, proven)
}
