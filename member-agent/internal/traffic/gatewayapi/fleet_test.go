package gatewayapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	testHost = "api.example.test"
	proven   = "Proven"
)

// fleet runs the driver in two clusters, and passes their reports to each other as the hub does.
// Unlike the agent, it never retries a Problem, so the tests fail if the driver misses a notification.
type fleet struct {
	north, south *cluster
	peerSecret   map[string][]byte

	mu       sync.Mutex
	services map[string]*v1alpha1.GlobalService
	queues   map[string]*workloop.Queue[string]
	stop     map[string]func()
	passes   map[string]int
	// requests counts the API requests of the drivers by method and path.
	requests map[string]int
	// generation increases across all GlobalServices.
	generation atomic.Int64
	hubCurrent atomic.Bool
	// splits maps "CLUSTER KEY" to the reconcile.SplitProof of the last pass.
	splits sync.Map
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (f *fleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fleet) startAgent(t *testing.T, c *cluster) {
	config, driver, queue := rest.CopyConfig(c.config), New(), workloop.New[string]("routes", workloop.DefaultBackoff)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			f.locked(func() { f.requests[r.Method+" "+r.URL.Path]++ })
			return next.RoundTrip(r)
		})
	})
	cached, err := reconcile.NewCluster(config, c.name, "default", queue.AddAfter)
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { cached.Run(ctx) })
	running.Go(func() { driver.Run(ctx) })
	cached.WaitStarted(ctx)
	running.Go(func() {
		queue.Run(ctx, 4, func(ctx context.Context, key string) error { return f.reconcile(ctx, cached, driver, key) })
	})
	f.locked(func() { f.queues[c.name], f.stop[c.name] = queue, func() { cancel(); running.Wait() } })
}

func (f *fleet) reconcile(ctx context.Context, c *reconcile.Cluster, driver *Driver, key string) (err error) {
	p := c.NewPass(f.service(key))
	p.HubCurrent = f.hubCurrent.Load()
	if p.Service.DeletionTimestamp == nil {
		err = driver.Apply(ctx, p)
	} else if err = driver.Remove(ctx, p); err == nil {
		driver.Forget(key)
		c.Forget(key)
	}
	if problem, ok := errors.AsType[*reconcile.Problem](err); ok {
		p.Status.State, p.Status.Reason, p.Status.Message, err = problem.State, problem.Reason, problem.Message, nil
	} else if err != nil {
		p.Status.Message = err.Error()
	} else {
		p.Status.State = v1alpha1.RouteProven
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.passes[key]++
	f.splits.Store(c.Name+" "+key, p.Split)
	g := f.services[key]
	if last := g.RouteIn(c.Name); last.BackendReady != p.Status.BackendReady || !slices.Equal(last.Addresses, p.Status.Addresses) {
		f.notifyLocked(key)
	}
	g.Status.Clusters = append(slices.DeleteFunc(g.Status.Clusters, func(r v1alpha1.ClusterRoute) bool { return r.Cluster == c.Name }), p.Status)
	return err
}

func (f *fleet) notifyLocked(key string) {
	for _, queue := range f.queues {
		queue.Add(key)
	}
}

func (f *fleet) service(key string) (g *v1alpha1.GlobalService) {
	f.locked(func() { g = f.services[key].DeepCopy() })
	return g
}

type edit = func(*v1alpha1.GlobalService)

// keyOf adds the namespace pay to a name that has no namespace.
func keyOf(name string) string {
	if strings.Contains(name, "/") {
		return name
	}
	return "pay/" + name
}

// commit replaces a GlobalService with an edited default, which is active in north.
func (f *fleet) commit(name string, edits ...edit) {
	key := keyOf(name)
	namespace, name, _ := strings.Cut(key, "/")
	g := &v1alpha1.GlobalService{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Generation: f.generation.Add(1)},
		Spec: v1alpha1.GlobalServiceSpec{
			Host: name + ".example.test", Mode: v1alpha1.ActiveOnly, Drivers: []string{v1alpha1.TrafficGateway},
			Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "north", Weight: 1}, {Cluster: "south", Weight: 1}},
			HTTP: &v1alpha1.HTTPRouting{
				Gateway: v1alpha1.GatewayReference{Namespace: "edge", Name: "public"}, Backend: v1alpha1.BackendReference{Name: "api", Port: 80},
			},
		},
		Status: v1alpha1.GlobalServiceStatus{Active: []string{"north"}, Epoch: 1},
	}
	for _, edit := range edits {
		edit(g)
	}
	f.locked(func() {
		if old := f.services[key]; old != nil {
			g.Status.Clusters = old.Status.Clusters
		}
		f.services[key] = g
		f.notifyLocked(key)
	})
}

// await waits for a cluster to report "STATE" or "STATE REASON" about the current route.
func (f *fleet) await(t *testing.T, name string, c *cluster, want string) (r v1alpha1.ClusterRoute) {
	t.Helper()
	eventually(t, func() error {
		g := f.service(keyOf(name))
		if r = g.RouteIn(c.name); !g.IsCurrent(r) || strings.TrimSpace(string(r.State)+" "+r.Reason) != want {
			return fmt.Errorf("got %+v, want %s", r, want)
		}
		return nil
	})
	return r
}

// route commits the GlobalService "api", and waits for both proofs.
func (f *fleet) route(t *testing.T, edits ...edit) {
	t.Helper()
	f.commit("api", edits...)
	f.await(t, "api", f.north, proven)
	f.await(t, "api", f.south, proven)
}

func activeInSouth(g *v1alpha1.GlobalService) { g.Status.Active, g.Status.Epoch = []string{"south"}, 2 }
func deleted(g *v1alpha1.GlobalService)       { g.DeletionTimestamp = &metav1.Time{} }
func withGRPC(g *v1alpha1.GlobalService) {
	g.Spec.HTTP.Protocol, g.Spec.HTTP.Backend.Port = v1alpha1.RouteGRPC, 81
}

func withBackend(name string) edit {
	return func(g *v1alpha1.GlobalService) { g.Spec.HTTP.Backend.Name = name }
}

func weights(north, south int32) edit {
	return func(g *v1alpha1.GlobalService) {
		g.Spec.Mode, g.Status.Active = v1alpha1.AllHealthy, []string{"north", "south"}
		g.Spec.Endpoints[0].Weight, g.Spec.Endpoints[1].Weight = north, south
	}
}

type response struct {
	// outcome is the body of a successful response, or else the status code or the error.
	outcome string
	header  http.Header
}

var testTransport = &http.Transport{
	DialContext:     (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(10, 9, 0, 7)}}).DialContext,
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ResponseHeaderTimeout: 20 * time.Second,
}

func get(url, host string, headers ...string) response {
	request, _ := http.NewRequest(http.MethodGet, url, nil)
	request.Host = host
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Add(pair[0], pair[1])
	}
	r, err := testTransport.RoundTrip(request)
	if err != nil {
		return response{outcome: err.Error()}
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		return response{fmt.Sprint(r.StatusCode), r.Header}
	}
	return response{string(body), r.Header}
}

func (c *cluster) get(pod int, headers ...string) response {
	return get("http://"+c.ip(pod)+":8000/a?b=c", testHost, headers...)
}

// expect sends one request to every pod, without a retry.
func (f *fleet) expect(t *testing.T, want string, headers ...string) {
	t.Helper()
	for _, r := range []response{f.north.get(1, headers...), f.north.get(2, headers...), f.south.get(1, headers...)} {
		must(t, equal(r.outcome, want))
	}
}

// objects returns the kinds of the objects that the driver has created for a GlobalService.
func (c *cluster) objects(t *testing.T, name string) string {
	var kinds []string
	for _, kind := range []schema.GroupVersionKind{httpRouteKind, grpcRouteKind, traefikServiceKind, middlewareKind, tlsPolicyKind,
		{Version: "v1", Kind: "ConfigMap"}, {Version: "v1", Kind: "Service"}, {Group: "discovery.k8s.io", Version: "v1", Kind: "EndpointSlice"}} {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(kind)
		must(t, c.api.List(t.Context(), list, client.MatchingLabels{v1alpha1.LabelGlobalService: name}))
		for _, object := range list.Items {
			if len(object.GetOwnerReferences()) == 0 { // Kubernetes copies a Service's labels to its EndpointSlices.
				kinds = append(kinds, kind.Kind)
			}
		}
	}
	return strings.Join(kinds, " ")
}
