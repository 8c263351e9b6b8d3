package gatewayapi

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/manual"
)

var weightChanges = flag.Int("weight-changes", 15, "number of weight changes under load")

func TestTraefik(t *testing.T) {
	traefikBinary(t)
	f := &fleet{
		north: newCluster(t, "north", 1), south: newCluster(t, "south", 2), peerSecret: selfSigned(t, peerServerName, time.Hour),
		services: map[string]*v1alpha1.GlobalService{}, queues: map[string]*workloop.Queue[string]{},
		stop: map[string]func(){}, passes: map[string]int{}, requests: map[string]int{},
	}
	for _, c := range []*cluster{f.north, f.south} {
		f.startAgent(t, c)
		t.Cleanup(func() { f.stop[c.name]() })
		f.commit("api")
		f.await(t, "api", c, "Failed CRDMissing")
		c.install(t, f.peerSecret)
		c.startPod(t, 1)
	}
	f.north.startPod(t, 2)
	f.commit("api")
	must(t, equal(len(f.await(t, "api", f.north, "Failed GatewayPodsMissing").Addresses), 0))
	f.north.setReadyPods(t, 1, 2)
	f.south.setReadyPods(t, 1)
	f.route(t) // After this first proof, each cluster knows the address of the other.
	run := func(name string, test func(*testing.T)) {
		f.route(t)
		t.Run(name, test)
	}
	run("every gateway follows the active cluster", f.testActiveOnly)
	run("clusters that disagree forward a request once", f.testNoLoop)
	run("weights, rules and proximity select the cluster", f.testSelection)
	run("a weight change fails no request and writes one object", f.testWeightChanges)
	run("a cluster joins and leaves under load", f.testMembership)
	run("a canary pool gets its header and its share", f.testPools)
	run("limits follow the ready pods, and cover clients and peers together", f.testLimits)
	run("limits come and go under load", f.testLimitChanges)
	run("pools have limits", f.testLimitedPools)
	run("a circuit breaker opens and closes", f.testCircuitBreaker)
	run("paths are shed without the hub", f.testShedding)
	run("gRPC crosses clusters", f.testGRPC)
	run("requests reach the cell of their key", f.testKeys)
	run("the proof needs every pod", f.testEveryPod)
	run("an unreachable cluster leaves the route", f.testHealth)
	run("a cluster without a backend only forwards", f.testEntryOnly)
	run("an HTTPS listener needs a certificate for the host", f.testHTTPS)
	run("a new address of a peer needs a new proof", f.testNewPeerAddress)
	run("a missing permission is reported at once", f.testMissingPermission)
	run("a wrong GlobalService is explained", f.testWrongSpec)
	run("a broken peer side does not stop a failover", f.testBrokenPeerSide)
	run("a peer listener without client authentication is reported", f.testInsecureListener)
	run("another route for the host is reported", f.testHostConflict)
	run("similar names in other namespaces receive no requests", f.testSimilarNames)
	run("a backend that another namespace imitates is reported", f.testBackendConflict)
	run("the proof fails if another backend answers", f.testOtherBackendAnswers)
	run("a route of an earlier release moves to the copy under load", f.testUpgrade)
	run("the backend changes under load", f.testBackendChange)
	run("an application that hangs does not block the proof", f.testHangingBackend)
	run("the copy gets the TLS policy of the backend", f.testBackendTLS)
	run("other implementations get standard objects", f.testPortable)
	run("other routes cause no work for a route", f.testIndependence)
	run("new certificates are loaded without a restart", f.testRotation)
	run("backends outlive their route", f.testRemove)
}

func (f *fleet) testActiveOnly(t *testing.T) {
	f.expect(t, "north")
	report := f.await(t, "api", f.north, proven)
	must(t, equal(fmt.Sprint(report.Addresses, report.BackendReady, report.ProvenPods, report.Targets), "[10.9.1.200:9443] true 2 [{default Active [{north 1}]}]"))
	headers := []string{"Authorization", "Bearer a", "Cookie", "a=b; c=d"}
	must(t, equal(f.south.get(1, headers...).header.Get("Received"), f.north.get(1, headers...).header.Get("Received")))
	must(t, equal(get("http://"+f.north.ip(1)+":8000"+backendsPath, testHost).outcome, "503"))
	f.route(t, func(g *v1alpha1.GlobalService) { g.Status.Suspended = true })
	f.expect(t, "503")
	f.route(t, activeInSouth)
	f.expect(t, "south")
	must(t, equal(f.north.get(1).header.Get(epochHeader), "2"))
}

func (f *fleet) testNoLoop(t *testing.T) {
	f.stop["south"]()
	defer f.startAgent(t, f.south)
	f.commit("api", activeInSouth)
	f.await(t, "api", f.north, proven)
	must(t, equal(f.north.get(1).outcome+" "+f.south.get(1).outcome, "south north"))
}

func (f *fleet) testSelection(t *testing.T) {
	f.route(t, weights(3, 1))
	counts := map[string]int{}
	for range 100 {
		counts[f.south.get(1).outcome]++
	}
	if counts["south"] < 20 || counts["north"] < 70 || len(counts) != 2 {
		t.Errorf("the weights 3:1 gave %v", counts)
	}
	f.route(t, weights(1, 1), func(g *v1alpha1.GlobalService) { g.Spec.Mode = v1alpha1.Nearest })
	must(t, equal(f.north.get(1).outcome+" "+f.south.get(1).outcome, "north south"))
	f.route(t, weights(1, 0), func(g *v1alpha1.GlobalService) {
		g.Spec.HTTP.Rules = append(slices.Repeat([]v1alpha1.RoutingRule{{Header: "x-pin", Value: "n", Clusters: []string{"north"}}}, 10),
			v1alpha1.RoutingRule{Header: "x-beta", Value: "true", Clusters: []string{"south"}},
			v1alpha1.RoutingRule{Cookie: "beta", Value: "1.0+", Clusters: []string{"south"}})
	})
	f.expect(t, "north")
	f.expect(t, "south", "X-Beta", "true")
	f.expect(t, "north", "X-Beta", "true", "X-Pin", "n")
	f.expect(t, "south", "Cookie", "a=b; beta=1.0+; c=d")
	f.expect(t, "north", "Cookie", "nobeta=1.0+; beta=1.0+1; beta=100")
}

// load sends up to 200 requests per second until the returned function is called.
func (f *fleet) load(t *testing.T, headers ...string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, c := range []*cluster{f.north, f.south} {
		running.Go(func() {
			sent := 0
			for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
				if outcome := c.get(1, headers...).outcome; outcome != "north" && outcome != "south" {
					t.Errorf("a request to %s failed: %s", c.name, outcome)
				}
				sent++
			}
			t.Logf("sent %d requests to %s", sent, c.name)
		})
	}
	return func() { cancel(); running.Wait() }
}

func (f *fleet) testWeightChanges(t *testing.T) {
	exhaustive.Only(t)
	conn, err := net.Dial("tcp", f.south.ip(1)+":8000")
	must(t, err)
	defer conn.Close()
	config, err := websocket.NewConfig("ws://"+testHost+"/echo", "http://"+testHost)
	must(t, err)
	socket, err := websocket.NewClient(config, conn)
	must(t, err)
	defer f.load(t)()
	f.locked(func() { clear(f.requests) })
	var durations []time.Duration
	pace := time.Tick(250 * time.Millisecond) // Traefik 3.7.1 applies five changes per second.
	for i := range int32(*weightChanges) {
		<-pace
		start := time.Now()
		f.route(t, weights(i%3, 2-i%3))
		durations = append(durations, time.Since(start))
		must(t, websocket.Message.Send(socket, "ping"))
		must(t, websocket.Message.Receive(socket, new(string)))
	}
	t.Logf("change to proof at three pods: p50 %s, p95 %s", stats.Median(durations), stats.Percentile(durations, 95))
	f.locked(func() {
		for request, count := range f.requests {
			if !strings.HasPrefix(request, "GET") && !strings.HasSuffix(request, reconcile.ObjectName("api", entryRole)) {
				t.Errorf("the driver sent %s %d times", request, count)
			}
		}
	})
}

func (f *fleet) testMembership(t *testing.T) {
	defer f.load(t)()
	for range 2 {
		f.route(t, func(g *v1alpha1.GlobalService) {
			g.Spec.Endpoints, g.Spec.ClientClusters = g.Spec.Endpoints[:1], []string{"south"}
		})
		must(t, equal(f.north.objects(t, "api"), "HTTPRoute HTTPRoute Service"))
		f.route(t, weights(0, 1))
		eventually(t, func() error { return equal(f.north.get(1).outcome, "south") })
		f.route(t, weights(1, 0))
	}
}

func (f *fleet) testGRPC(t *testing.T) {
	f.route(t, withGRPC)
	must(t, equal(f.north.objects(t, "api"), "HTTPRoute GRPCRoute TraefikService Service Service EndpointSlice"))
	rpc := f.callNorthThroughSouth(t)
	f.route(t, withGRPC, activeInSouth)
	_, err := rpc.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "south"})
	must(t, err)
}

func (f *fleet) callNorthThroughSouth(t *testing.T) grpc_health_v1.HealthClient {
	conn, err := grpc.NewClient(f.south.ip(1)+":8000", grpc.WithAuthority(testHost), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	rpc := grpc_health_v1.NewHealthClient(conn)
	_, err = rpc.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "north"})
	must(t, err)
	stream, err := rpc.Watch(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "north"})
	must(t, err)
	status, err := stream.Recv()
	must(t, err)
	must(t, equal(status.GetStatus(), grpc_health_v1.HealthCheckResponse_SERVING))
	return rpc
}

func (f *fleet) testEveryPod(t *testing.T) {
	defer f.north.setReadyPods(t, 1, 2)
	f.north.setReadyPods(t, 1, 2, 3)
	eventually(t, func() error { // the first such report may be left from the previous step
		report := f.await(t, "api", f.north, "Pending NotServed")
		return equal(report.GatewayPods-report.ProvenPods, 1)
	})
	f.north.startPod(t, 3)
	must(t, equal(f.north.get(3).outcome, "north"))
	must(t, equal(f.await(t, "api", f.north, proven).ProvenPods, 3))

	must(t, f.north.pods[3].Signal(syscall.SIGSTOP))
	entry := reconcile.NewObject(httpRouteKind, reconcile.ObjectName("api", entryRole), nil)
	entry.SetNamespace("pay")
	must(t, f.north.api.Delete(t.Context(), entry))
	f.await(t, "api", f.north, "Pending NotServed") // The re-created route needs a new proof.
	f.commit("api", activeInSouth)
	eventually(t, func() error { return equal(f.north.get(1).outcome, "south") })
	f.await(t, "api", f.north, "Pending NotServed")
	must(t, f.north.pods[3].Signal(syscall.SIGCONT))
	f.await(t, "api", f.north, proven)
	must(t, equal(f.north.get(3).outcome, "south"))
}

func (f *fleet) testHealth(t *testing.T) {
	f.route(t, weights(0, 1))
	defer f.south.cut.Store(false)
	f.south.cut.Store(true)
	start := time.Now()
	eventually(t, func() error { return equal(f.north.get(1).outcome, "north") })
	t.Logf("the cluster left the route after %s: %s", time.Since(start), f.await(t, "api", f.north, proven).Message)

	f.route(t, activeInSouth)
	must(t, equal(fmt.Sprint(f.await(t, "api", f.north, proven).Targets), "[{default Active [{south 1}]}]"))

	// An agent that holds a lease trusts its own checks, and refuses the requests for a lost active cluster.
	f.hubCurrent.Store(true)
	defer f.hubCurrent.Store(false)
	f.route(t, activeInSouth)
	must(t, equal(f.north.get(1).outcome, "503"))

	// A restarted agent must not assume that the cluster is healthy again.
	f.route(t, weights(0, 1))
	f.stop["north"]()
	f.startAgent(t, f.north)
	f.commit("api", weights(0, 1))
	eventually(t, func() error {
		g := f.service("pay/api")
		report := g.RouteIn("north")
		if strings.Contains(fmt.Sprint(report.Targets), "south") {
			t.Fatalf("the restarted agent routes to the unreachable cluster: %+v", report)
		}
		return equal(g.IsCurrent(report) && len(report.Targets) > 0, true)
	})
	f.south.cut.Store(false)
	eventually(t, func() error { return equal(f.north.get(1).outcome, "south") })
}

func (f *fleet) testEntryOnly(t *testing.T) {
	f.south.exposeBackend(t, "south-only")
	f.route(t, weights(1, 1), withBackend("south-only"))
	f.route(t, weights(1, 1), withBackend("south-only")) // South has north's new report now.
	f.expect(t, "south")
	f.expect(t, "south")
}

func (f *fleet) testIndependence(t *testing.T) {
	exhaustive.Only(t)
	add := func(name string) {
		for _, edit := range []edit{weights(1, 1), weights(1, 2)} {
			f.commit(name, edit)
			f.await(t, name, f.north, proven)
			f.await(t, name, f.south, proven)
		}
	}
	add("second") // Meanwhile, the last events of the first route arrive.
	// On a busy machine, a health check can also cause a pass. A dependency would cause one in every attempt.
	passes := -1
	for i := 0; i < 3 && passes != 0; i++ {
		f.locked(func() { clear(f.passes) })
		add(fmt.Sprint("third-", i))
		f.locked(func() { passes = f.passes["pay/api"] })
	}
	must(t, equal(passes, 0))
}

// testRotation replaces the CA and all certificates with those that the manual's commands issue.
func (f *fleet) testRotation(t *testing.T) {
	script := exec.Command("sh", "-ec", strings.Join(manual.Commands(t, "gateway-api", "With OpenSSL"), ""))
	script.Dir = t.TempDir()
	if output, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	secret := map[string][]byte{}
	for name := range f.peerSecret {
		content, err := os.ReadFile(filepath.Join(script.Dir, name))
		must(t, err)
		secret[name] = content
	}
	f.south.mountSecret(t, secret)
	eventually(t, func() error { return equal(f.south.get(1).outcome[0], '5') })
	f.north.mountSecret(t, secret)
	eventually(t, func() error { return equal(f.south.get(1).outcome, "north") })
	must(t, checkPeerSecret(secret))
}

func (f *fleet) testRemove(t *testing.T) {
	must(t, f.north.pods[2].Signal(syscall.SIGSTOP))
	f.commit("api", deleted)
	eventually(t, func() error { return equal(f.north.get(1).outcome, "404") })
	f.await(t, "api", f.north, "Pending NotServed")
	must(t, equal(f.north.objects(t, "api"), "TraefikService Service Service EndpointSlice"))
	must(t, f.north.pods[2].Signal(syscall.SIGCONT))
	eventually(t, func() error { return equal(f.north.objects(t, "api")+f.south.objects(t, "api"), "") })
	f.expect(t, "404")
}
