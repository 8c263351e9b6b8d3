package gatewayapi

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/test/exhaustive"
)

func limited(concurrent, rate int32) edit {
	return func(g *v1alpha1.GlobalService) {
		g.Spec.HTTP.Limits = &v1alpha1.RequestLimits{ConcurrentRequestsPerPod: concurrent, RequestsPerSecondPerPod: rate}
	}
}

// admitted returns how many requests the backend in north holds at once. They enter the first gateway pod of north from
// clients and from south, with different spellings of the host.
func (f *fleet) admitted(t *testing.T, headers ...string) (count int) {
	const requests = 24
	release, reached := make(chan struct{}), make(chan bool)
	hold := func() { reached <- true; <-release }
	f.north.hook.Store(&hold)
	defer f.north.hook.Store(nil)
	var running sync.WaitGroup
	for i := range requests {
		running.Go(func() {
			entry := []*cluster{f.north, f.south}[i%2]
			if r := get("http://"+entry.ip(1)+":8000/hook", fmt.Sprint(testHost, ":", 80+i), headers...); r.outcome != "north" {
				if reached <- false; r.outcome != "429" {
					t.Errorf("a request through %s got %s", entry.name, r.outcome)
				}
			}
		})
	}
	for range requests {
		if <-reached {
			count++
		}
	}
	close(release)
	running.Wait()
	return count
}

func (f *fleet) testLimits(t *testing.T) {
	f.route(t, limited(6, 0))
	must(t, equal(*f.await(t, "api", f.north, proven).Limits, v1alpha1.AppliedLimits{ReadyPods: 1, ConcurrentRequests: 3}))
	eventually(t, func() error { return equal(f.admitted(t), 3) }) // A reload of Traefik resets its counters.

	const secondHost = backendHost + 2
	f.north.serve(t, secondHost, f.north.serveHook)
	f.north.addPod(t, "pay", "second", secondHost, "app: api")
	eventually(t, func() error { return equal(f.admitted(t), 6) })
	f.north.setReadyPods(t, 1)
	eventually(t, func() error { return equal(f.admitted(t), 12) })
	f.north.setReadyPods(t, 1, 2)
	must(t, f.north.api.Delete(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "second"}}))
	eventually(t, func() error { return equal(f.admitted(t), 3) })

	f.route(t, limited(0, 2), weights(1, 0))
	eventually(t, func() error { return equal(f.south.get(1).outcome, "429") })
	eventually(t, func() error { return equal(f.south.get(1).outcome, "north") })
	must(t, equal(f.await(t, "api", f.south, proven).Message, "")) // Refusals fail no health check.

	f.route(t, limited(6, 0), withGRPC)
	f.callNorthThroughSouth(t)
}

func (f *fleet) testLimitChanges(t *testing.T) {
	exhaustive.Only(t)
	before := f.north.objects(t, "api")
	stop := f.load(t)
	for range 3 {
		f.route(t, limited(100, 0))
		f.route(t, limited(100, 1000), withBreaker)
		f.route(t)
	}
	stop()
	must(t, equal(f.north.objects(t, "api"), before))
}

func (f *fleet) testLimitedPools(t *testing.T) {
	f.north.addPod(t, "pay", "api", backendHost, "app: api, tripod.dev/serving: 'true', pool.tripod.dev/main-7: 'true'")
	defer f.north.exposeBackend(t, "api")
	f.route(t, limited(6, 0))
	stop := f.load(t)
	f.publish(t, split.Split{Preload: "main-7"})
	f.publish(t, split.Split{Main: "main-7"})
	stop()
	g := f.service("pay/api")
	must(t, equal(f.north.sendsTo(t, limiterName(g, backendName(g, "main-7"))), true))
	eventually(t, func() error { return equal(f.admitted(t), 3) })
	defer f.load(t)()
	f.publish(t, split.Split{})
}

func withBreaker(g *v1alpha1.GlobalService) {
	g.Spec.HTTP.CircuitBreaker = &v1alpha1.CircuitBreaker{ErrorPercent: 50, OpenSeconds: 1}
}

func (f *fleet) testCircuitBreaker(t *testing.T) {
	f.route(t, withBreaker)
	fail := func() { panic(http.ErrAbortHandler) }
	f.north.hook.Store(&fail)
	defer f.north.hook.Store(nil)
	eventually(t, func() error { return equal(get("http://"+f.south.ip(1)+":8000/hook", testHost).outcome, "429") })
	eventually(t, func() error { return equal(f.south.get(1).outcome, "north") })
}

func (f *fleet) testShedding(t *testing.T) {
	exhaustive.Only(t)
	f.route(t, weights(1, 0), func(g *v1alpha1.GlobalService) {
		g.Spec.HTTP.ShedWhenCenterLost = []v1alpha1.ShedPath{{PathPrefix: "/statements/"}}
		g.Spec.HTTP.Rules = []v1alpha1.RoutingRule{{Header: "x-beta", Value: "true", Clusters: []string{"north"}}}
		g.Status.Sites = []v1alpha1.RouteSite{{Cluster: "north", Center: "north"}, {Cluster: "south", Center: "south"}}
	})
	request := func(path string) response {
		return get("http://"+f.north.ip(1)+":8000"+path, testHost, "X-Beta", "true")
	}
	must(t, equal(request("/statements").outcome, "north"))
	defer f.south.cut.Store(false)
	f.south.cut.Store(true)
	eventually(t, func() error { return equal(request("/statements").outcome, "503") })
	must(t, equal(request("/statements/2026").header.Get(httproute.RefusedHeader), httproute.RefusedShed))
	must(t, equal(request("/statements-archive").outcome, "north"))
	eventually(t, func() error {
		return equal(fmt.Sprint(f.await(t, "api", f.north, proven).Targets[2:]), "[{/statements Shed []}]")
	})
	f.south.cut.Store(false)
	eventually(t, func() error { return equal(request("/statements").outcome, "north") })
}
