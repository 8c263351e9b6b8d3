package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// releaseFleet is the shared fleet with the images of the application that the scenarios release.
type releaseFleet struct {
	*Fleet
	env *webapp.Env
}

func fleetForReleases(t *testing.T) releaseFleet {
	t.Helper()
	return withReleases(t, fleet(t))
}

func withReleases(t *testing.T, f *Fleet) releaseFleet {
	t.Helper()
	env, err := webapp.NewEnv(t.Context(), f, f.Lab, 45*time.Second)
	noError(t, err)
	return releaseFleet{f, env}
}

// fleetForCanaries also runs gateways until the test ends. A kept lab keeps them for the next run.
func fleetForCanaries(t *testing.T) releaseFleet {
	t.Helper()
	skipWithoutTraefik(t)
	f := fleetForReleases(t)
	if os.Getenv("TRIPOD_KEEP_LAB") == "" {
		t.Cleanup(func() { f.stopGateways(t) })
	}
	noError(t, f.AddGateways(t.Context()))
	return f
}

func (f releaseFleet) deployApp(t *testing.T, values webapp.App) *webapp.App {
	t.Helper()
	app := f.newApp(t, values)
	noError(t, app.Deploy(t.Context()))
	return app
}

// newApp removes the application when the test ends. After a failure, it logs diagnostics first.
func (f releaseFleet) newApp(t *testing.T, values webapp.App) *webapp.App {
	app := f.env.NewApp(values)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(app.Diagnostics(t.Context()))
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 15*time.Second)
		defer cancel()
		noError(t, app.Remove(ctx))
		noError(t, app.RemoveFromClusters(ctx))
	})
	return app
}

// deployInLedger deploys an application whose Placement belongs to the ledger's Application until the test ends. It
// must be in the ledger's namespace, so it gets a new name instead of a new namespace.
func (f releaseFleet) deployInLedger(t *testing.T, values webapp.App) *webapp.App {
	t.Helper()
	const ledgerApp = "applications.tripod.dev/ledger"
	values.Namespace, values.Name = ledger.Namespace, "web-"+rand.String(5)
	app := f.deployApp(t, values)
	placements := f.inPay(t, "get", ledgerApp, "-o", "jsonpath={.spec.placements}")
	t.Cleanup(func() { f.patchSpec(t, ledgerApp, "placements", placements) })
	f.patchSpec(t, ledgerApp, "placements/-", `"`+app.Name+`"`)
	return app
}

// userWithRoles returns the kubeconfig of a new user who has ClusterRoles in one namespace of the hub.
func (f releaseFleet) userWithRoles(t *testing.T, namespace, name string, roles ...string) string {
	t.Helper()
	for i, role := range roles {
		must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "-n", namespace,
			"create", "rolebinding", fmt.Sprint(name, i), "--clusterrole", role, "--user", namespace+":"+name))
	}
	return f.personOf(t, namespace, name)
}

// releaseCommand runs `tripodctl release VERB ORDER`.
func (f releaseFleet) releaseCommand(t *testing.T, verb string, order *webapp.Order, flags ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*f.env.Timeout)
	defer cancel()
	return must(t)(f.Tripodctl(ctx, append([]string{"release", verb, order.Ref()}, flags...)...))
}

// releaseVersion changes the applications' image, and creates an order for the new revisions.
func releaseVersion(t *testing.T, version, spec string, apps ...*webapp.App) *webapp.Order {
	t.Helper()
	for _, app := range apps {
		app.Version = version
		noError(t, app.Edit(t.Context()))
	}
	order, err := webapp.StartOrder(t.Context(), spec, apps...)
	noError(t, err)
	return order
}

func awaitOrderPhase(t *testing.T, order *webapp.Order, phase v1alpha1.ReleasePhase, reason string) {
	t.Helper()
	start := time.Now()
	noError(t, order.AwaitPhase(t.Context(), phase, reason))
	t.Logf("order %s is %s after %.1f s: %s", order.Ref(), phase, time.Since(start).Seconds(), order.Status.Message)
}

func awaitPauseAfter(t *testing.T, order *webapp.Order, stage string) {
	t.Helper()
	noError(t, order.Await(t.Context(), "the pause after stage "+stage, func(s *v1alpha1.ReleaseOrderStatus) bool {
		for _, step := range s.Steps {
			if step.Name == s.CurrentStep {
				return step.Stage == stage && s.Reason == v1alpha1.ReasonPausedAfterStage
			}
		}
		return false
	}))
}

func awaitStepStarted(t *testing.T, order *webapp.Order, i int) {
	t.Helper()
	noError(t, order.Await(t.Context(), fmt.Sprint("step ", i), func(s *v1alpha1.ReleaseOrderStatus) bool {
		return i < len(s.Steps) && s.Steps[i].StartedAt != nil
	}))
}

func awaitPodVersions(t *testing.T, app *webapp.App, cluster string, want webapp.Versions) {
	t.Helper()
	noError(t, app.Env.Await(t.Context(), func(ctx context.Context) error { return app.CheckVersions(ctx, cluster, want) }))
}

// awaitOnlyVersion waits until every cluster runs only one version, and its agent has undone all temporary changes.
func awaitOnlyVersion(t *testing.T, version string, apps ...*webapp.App) {
	t.Helper()
	for _, app := range apps {
		for _, cluster := range app.Clusters {
			awaitPodVersions(t, app, cluster, webapp.Versions{version: app.Replicas})
			noError(t, app.Env.Await(t.Context(), func(ctx context.Context) error { return app.CheckCleanedUp(ctx, cluster) }))
		}
	}
}

// expectPodsStay checks for two seconds that a cluster keeps these pods.
func (f releaseFleet) expectPodsStay(t *testing.T, app *webapp.App, cluster string, want webapp.Versions) {
	t.Helper()
	noError(t, f.Throughout(t.Context(), 2*time.Second, "the pods do not change", func(ctx context.Context) (string, error) {
		if err := app.CheckVersions(ctx, cluster, want); err != nil {
			return err.Error(), nil
		}
		return "", nil
	}))
}

// rememberPods returns a check that the application still has the same pods, with the same UIDs and IP addresses.
func rememberPods(t *testing.T, app *webapp.App) (expectSamePods func()) {
	t.Helper()
	before, err := app.Identities(t.Context())
	noError(t, err)
	return func() {
		t.Helper()
		after, err := app.Identities(t.Context())
		noError(t, err)
		if diff := cmp.Diff(before, after); diff != "" {
			t.Errorf("the pods were replaced (-before +after):\n%s", diff)
		}
	}
}

func nodePortOf(t *testing.T, app *webapp.App, cluster string) httpload.Request {
	t.Helper()
	request, err := app.NodePort(t.Context(), cluster)
	noError(t, err)
	return request
}

// startLosslessLoad sends requests until the test ends. Only errors that the application itself returns are tolerated.
func startLosslessLoad(t *testing.T, requests ...httpload.Request) *httpload.Load {
	load := httpload.Start(context.WithoutCancel(t.Context()), 20*len(requests), requests...)
	t.Cleanup(func() {
		results := load.Stop().Where(func(r httpload.Result) bool { return r.Status != 500 || r.Header.Get(webapp.HeaderPod) == "" })
		t.Logf("responses by version: %v", webapp.CountBy(results, webapp.HeaderVersion))
		noError(t, results.Err())
	})
	return load
}

func checkResponses(ctx context.Context, request httpload.Request, header, want string) error {
	results := request.Send(ctx, 20)
	if got := webapp.CountBy(results, header); got[want] != len(results) {
		return fmt.Errorf("the responses from %s have the %s values %v, want only %q", request.Address, header, got, want)
	}
	return nil
}

// expectResponses does not retry, so it detects a step that succeeded before its route was in effect.
func expectResponses(t *testing.T, request httpload.Request, header, want string) {
	t.Helper()
	if err := checkResponses(t.Context(), request, header, want); err != nil {
		t.Error(err)
	}
}

// expectFloor fails the test if any version of the Service's only EndpointSlice has fewer ready endpoints than floor.
func expectFloor(t *testing.T, app *webapp.App, cluster string, floor int) {
	t.Helper()
	lowest := math.MaxInt
	stop, err := webapp.Watch(context.WithoutCancel(t.Context()), app.Env.Direct[cluster], &discoveryv1.EndpointSliceList{}, func(event watch.Event) {
		ready := 0
		for _, endpoint := range event.Object.(*discoveryv1.EndpointSlice).Endpoints {
			if *endpoint.Conditions.Ready && event.Type != watch.Deleted {
				ready++
			}
		}
		if ready >= floor || lowest != math.MaxInt { // At first, the slice may lag behind the new application's pods.
			lowest = min(lowest, ready)
		}
	}, client.InNamespace(app.Namespace), client.MatchingLabels{discoveryv1.LabelServiceName: app.Name})
	noError(t, err)
	t.Cleanup(func() {
		noError(t, stop())
		if lowest == math.MaxInt {
			t.Errorf("the Service in %s never had %d ready endpoints", cluster, floor)
		} else if lowest < floor {
			t.Errorf("the Service in %s fell to %d ready endpoints, want at least %d", cluster, lowest, floor)
		}
	})
}

// expectUpdates compares the started updates with entries of the form "APPLICATION [CLUSTERS] PERCENT". A canary has 0 percent.
func expectUpdates(t *testing.T, order *webapp.Order, want ...string) {
	t.Helper()
	var got []string
	for _, step := range order.Updates() {
		got = append(got, fmt.Sprintf("%s %v %d", step.Application, step.Clusters, step.GroupPercent))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the order has other updates (-want +got):\n%s", diff)
	}
}

// expectEachStepOnce checks in a JSON report that each step started once, and succeeded before the next one started.
func expectEachStepOnce(t *testing.T, order *webapp.Order, reportJSON string) {
	t.Helper()
	var report struct {
		Records []struct{ Kind, Subject, Text string }
	}
	noError(t, json.Unmarshal([]byte(reportJSON), &report))
	var got, want []string
	for _, r := range report.Records {
		if phase, _, _ := strings.Cut(r.Text, "."); r.Kind == "Step" {
			got = append(got, r.Subject+" "+phase)
		}
	}
	for _, step := range order.Status.Steps {
		want = append(want, step.Name+" Progressing", step.Name+" Succeeded")
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the report has other step records (-want +got):\n%s", diff)
	}
}
