package scenario

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// Each pod has eight workers, and each request takes one for 100 ms. Each of the two survivors has one pod.
const (
	workPath          = "/work?delay=100ms"
	survivorsCapacity = 2 * 80.0
	overloadTime      = 15 * time.Second
	clientPatience    = 2 * time.Second
)

// offered is the result of a load whose requests arrive independently of the responses.
type offered struct {
	milliseconds []float64
	// statuses counts a request without a response as status 0.
	statuses map[int]int
	duration time.Duration
}

func (o offered) percentOfCapacity() float64 {
	return 100 * float64(o.statuses[http.StatusOK]) / o.duration.Seconds() / survivorsCapacity
}

func (o offered) p99() float64 { return stats.Percentile(o.milliseconds, 99) }

var overloadClient = &http.Client{Timeout: clientPatience, Transport: &http.Transport{MaxIdleConnsPerHost: 1000}}

func statusOf(address, host, path string) int {
	request, _ := http.NewRequest(http.MethodGet, "http://"+address+path, nil)
	request.Host = host
	response, err := overloadClient.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

// offer sends a Poisson stream of requests to the addresses until ctx ends or the duration has passed.
func offer(ctx context.Context, duration time.Duration, perSecond float64, host string, addresses ...string) offered {
	result, random, start := offered{statuses: map[int]int{}}, rand.New(rand.NewPCG(1, 2)), time.Now()
	var mu sync.Mutex
	var running sync.WaitGroup
	for ; ctx.Err() == nil && result.duration < duration; result.duration += time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)) {
		due, address := start.Add(result.duration), addresses[random.IntN(len(addresses))]
		<-time.After(time.Until(due))
		running.Go(func() {
			status := statusOf(address, host, workPath)
			mu.Lock()
			defer mu.Unlock()
			if result.statuses[status]++; status == http.StatusOK {
				result.milliseconds = append(result.milliseconds, float64(time.Since(due).Microseconds())/1000)
			}
		})
	}
	running.Wait()
	return result
}

// startLimitingHAProxy returns the address of an HAProxy that gives each pod as many requests as it has workers.
func startLimitingHAProxy(t *testing.T, app *webapp.App, clusters []string) string {
	ports, err := freeport.Find(1)
	noError(t, err)
	address := freeport.Address(ports[0])
	config := "defaults\n mode http\n timeout connect 1s\n timeout client 5s\n timeout server 5s\n timeout queue 50ms\nlisten web\n bind " + address + "\n"
	for _, cluster := range clusters {
		nodePort, err := app.NodePort(t.Context(), cluster)
		noError(t, err)
		config += fmt.Sprintf(" server %s %s maxconn 8\n", cluster, nodePort.Address)
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	noError(t, os.WriteFile(file, []byte(config), 0o600))
	haproxy := exec.CommandContext(t.Context(), "haproxy", "-db", "-f", file)
	noError(t, haproxy.Start())
	t.Cleanup(func() { _ = haproxy.Wait() })
	return address
}

func TestS220TheSurvivorsCarryTheLoad(t *testing.T) {
	f, ctx, survivors := fleetForCanaries(t), t.Context(), []string{"north-1", "north-2"}
	values := webapp.App{Clusters: append(survivors, remoteCenter), Replicas: 1, RouteMode: "Nearest"}
	app, unlimited, reports := f.deployApp(t, values), f.deployApp(t, values), f.deployApp(t, webapp.App{Clusters: survivors})
	patch := func(a *webapp.App, kind, spec string) {
		must(t)(f.Kubectl(ctx, nil, "--context", "hub", "-n", a.Namespace, "patch", kind, a.Name, "--type=merge", "-p", `{"spec":`+spec+`}`))
	}
	patch(reports, "placement", `{"whileCenterLost":{"replicasPercent":0}}`)
	patch(app, "globalservice", `{"http":{"limits":{"concurrentRequestsPerPod":12},"circuitBreaker":{},"shedWhenCenterLost":[{"pathPrefix":"/statements"}]}}`)
	must(t)(f.Tripodctl(ctx, "traffic", "wait", app.Key().String()))
	must(t)(f.Kubectl(ctx, nil, "--context", "hub", "-n", app.Namespace, "wait", "globalservice", app.Name, "--for=jsonpath={.status.clusters[0].limits.concurrentRequests}=12"))
	gateways := []string{app.Gateway(survivors[0]).Address, app.Gateway(survivors[1]).Address}
	f.wantAReleaseDespiteRefusals(t, app, gateways[0])
	noError(t, f.await(ctx, time.Minute, "the capacity check counts the pods that would stop", func(ctx context.Context) (string, error) {
		if out, err := f.Tripodctl(ctx, "capacity"); !strings.Contains(out, "pods=2,cpu=20m") {
			return out, err
		}
		return "", nil
	}))
	expect := func(status int, pods map[string]int) {
		noError(t, f.env.Await(ctx, func(ctx context.Context) error {
			if got := statusOf(gateways[0], app.Host(), "/statements/2026"); got != status {
				return fmt.Errorf("the path /statements has the status %d, want %d", got, status)
			}
			return reports.CheckVersions(ctx, survivors[1], pods)
		}))
	}
	expect(http.StatusOK, map[string]int{"v1": 2})
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: remoteCenter})
	expect(http.StatusServiceUnavailable, nil)

	compareOverloads(t, app, unlimited, gateways, startLimitingHAProxy(t, unlimited, survivors))
	noError(t, f.Repair(ctx))
	noError(t, f.AwaitClusters(ctx))
	expect(http.StatusOK, map[string]int{"v1": 2})
}

func (f releaseFleet) wantAReleaseDespiteRefusals(t *testing.T, app *webapp.App, gateway string) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	load := make(chan offered, 1)
	go func() { load <- offer(ctx, time.Hour, survivorsCapacity, app.Host(), gateway) }()
	order := releaseVersion(t, "v2", `
stages: [{name: canary, clusters: {names: [north-1]}, canary: {trafficPercent: 20}}, {name: all}]
checks: [{name: http, http: {port: 8080, path: /check, requests: 5}}]`, app)
	noError(t, order.AwaitPhase(ctx, v1alpha1.ReleaseSucceeded, ""))
	stop()
	if statuses := (<-load).statuses; statuses[http.StatusTooManyRequests] == 0 || len(statuses) != 2 {
		t.Errorf("want successes and refusals during the release, got the statuses %v", statuses)
	}
}

func compareOverloads(t *testing.T, app, unlimited *webapp.App, gateways []string, haproxy string) {
	run := func(load float64, a *webapp.App, addresses ...string) offered {
		result := offer(t.Context(), overloadTime, load*survivorsCapacity, a.Host(), addresses...)
		t.Logf("%g times the capacity gave the statuses %v", load, result.statuses)
		return result
	}
	normal, ours := run(0.5, app, gateways...), run(2, app, gateways...)
	for _, peer := range []struct {
		name string
		offered
	}{{"HAProxy with maxconn", run(2, unlimited, haproxy)}, {"No limit", run(2, unlimited, gateways...)}} {
		noError(t, emit(os.Stdout,
			report.Row{Bench: "overload/successful", Ours: ours.percentOfCapacity(), Unit: "% of capacity", Better: report.Higher, Goal: new(90.0),
				Peer: peer.name, Theirs: peer.percentOfCapacity(), Rounds: 1},
			report.Row{Bench: "overload/p99", Ours: ours.p99(), Unit: "ms", Better: report.Lower, Goal: new(2 * normal.p99()),
				Peer: peer.name, Theirs: peer.p99(), Rounds: 1}))
	}
	if ours.statuses[http.StatusTooManyRequests] == 0 || len(ours.statuses) != 2 {
		t.Errorf("want only successes and refusals, got the statuses %v", ours.statuses)
	}
}
