package gatewayapi

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/exhaustive"
)

// sendsTo reports whether the entry route and the peer route of "api" send requests to a Service.
func (c *cluster) sendsTo(t *testing.T, service string) (both bool) {
	return !slices.ContainsFunc([]string{entryRole, peerRole}, func(role string) bool {
		object := reconcile.Empty(httpRouteKind)
		must(t, c.api.Get(t.Context(), client.ObjectKey{Namespace: "pay", Name: reconcile.ObjectName("api", role)}, object))
		stored, err := decodeRoute(object)
		must(t, err)
		return !stored.sendsTo(service)
	})
}

// restartAgents calls change while no agent runs.
func (f *fleet) restartAgents(t *testing.T, change func()) {
	f.stop["north"]()
	f.stop["south"]()
	change()
	f.startAgent(t, f.north)
	f.startAgent(t, f.south)
}

// replaceSlowly commits a change that needs a new copy while the EndpointSlice controller is stopped. The routes must
// keep the previous Service and follow a failover, and must move to the copy once the controller runs again.
func (f *fleet) replaceSlowly(t *testing.T, previous, backend string, begin func()) {
	must(t, f.north.sliceController.Signal(syscall.SIGSTOP))
	defer f.north.sliceController.Signal(syscall.SIGCONT)
	begin()
	for _, active := range []string{"south", "north"} {
		f.commit("api", withBackend(backend), func(g *v1alpha1.GlobalService) { g.Status.Active = []string{active} })
		f.await(t, "api", f.south, proven)
		eventually(t, func() error { return equal(f.north.get(1).outcome, active) })
		f.await(t, "api", f.north, "Pending NotServed")
	}
	must(t, equal(f.north.sendsTo(t, previous), true))
	must(t, f.north.sliceController.Signal(syscall.SIGCONT))
	f.await(t, "api", f.north, proven)
	name := f.north.copyOf(t, "pay", backend)
	must(t, equal(f.north.sendsTo(t, name), true))
	must(t, equal(f.south.get(1).header.Get(backendHeader), name[len(name)-backendIDLength:]))
	must(t, equal(f.north.objects(t, "api"), "HTTPRoute HTTPRoute TraefikService Service Service EndpointSlice"))
}

// The routes for a separating controller are those that earlier releases wrote for every controller.
func (f *fleet) testUpgrade(t *testing.T) {
	exhaustive.Only(t)
	known, former := separatingControllers, f.north.copyOf(t, "pay", "api")
	f.restartAgents(t, func() { separatingControllers = []string{traefikController} })
	f.route(t)
	must(t, equal(f.north.objects(t, "api"), "HTTPRoute HTTPRoute TraefikService Service EndpointSlice"))
	must(t, f.north.api.DeleteAllOf(t.Context(), &discoveryv1.EndpointSlice{}, client.InNamespace("pay"),
		client.MatchingLabels{discoveryv1.LabelServiceName: former})) // The garbage collector does not run here.

	// While the copy cannot be created, the routes keep the application's Service.
	defer f.load(t)()
	f.north.apply(t, "apiVersion: v1\nkind: Service\nmetadata: {namespace: pay, name: "+former+"}\nspec: {ports: [{port: 80}]}")
	f.restartAgents(t, func() { separatingControllers = known })
	f.commit("api")
	must(t, equal(f.await(t, "api", f.north, "Failed NameTaken").BackendReady && f.north.sendsTo(t, "api"), true))
	f.replaceSlowly(t, "api", "api", func() {
		must(t, f.north.api.Delete(t.Context(), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: former}}))
	})
}

func (f *fleet) testBackendChange(t *testing.T) {
	f.north.exposeBackend(t, "next")
	f.south.exposeBackend(t, "next")
	defer f.load(t)()
	f.replaceSlowly(t, f.north.copyOf(t, "pay", "api"), "next", func() {})
}

// The backend has no TLS, so a request fails exactly while the gateway follows the policy.
func (f *fleet) testBackendTLS(t *testing.T) {
	f.north.apply(t, `apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {namespace: pay, name: api}
spec: {targetRefs: [{group: "", kind: Service, name: api, sectionName: http}], validation: {hostname: api.test, wellKnownCACertificates: System}}`)
	eventually(t, func() error { return equal(f.north.get(1).outcome[0], '5') })
	policy := reconcile.Empty(tlsPolicyKind)
	must(t, f.north.api.Get(t.Context(), client.ObjectKey{Namespace: "pay", Name: f.north.copyOf(t, "pay", "api")}, policy))
	hostname, _, _ := unstructured.NestedString(policy.Object, "spec", "validation", "hostname")
	must(t, equal(hostname, "api.test"))
	must(t, f.north.api.Get(t.Context(), client.ObjectKey{Namespace: "pay", Name: "api"}, policy))
	must(t, f.north.api.Delete(t.Context(), policy))
	eventually(t, func() error { return equal(f.north.get(1).outcome, "north") })
}

func TestBackendNamesOfDifferentNamespacesStayDistinctInTraefik(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		words := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "tripod", "backend", strings.Repeat("x", 14)}), 3, 4).Draw(t, "words")
		seen := map[string]string{}
		for cut := 1; cut < len(words); cut++ {
			for _, separators := range [][2]string{{"-", "-"}, {"--", "-"}, {"-", "."}, {"-", "--"}} {
				g := &v1alpha1.GlobalService{}
				g.Namespace, g.Name = strings.Join(words[:cut], separators[0]), strings.Join(words[cut:], separators[1])
				name, key := backendName(g, "main-1"), fmt.Sprint(g.Namespace, "/", g.Name)
				if len(validation.IsDNS1035Label(name)) > 0 || len(reconcile.Flatten(name)) != validation.DNS1035LabelMaxLength {
					t.Fatalf("the name %s of %s is invalid, or leaves room for a prefix", name, key)
				}
				flattened := reconcile.Flatten(g.Namespace, name)
				if other, taken := seen[flattened]; taken && other != key {
					t.Fatalf("%s and %s share the backend %s", key, other, flattened)
				}
				seen[flattened] = key
			}
		}
	})
}
