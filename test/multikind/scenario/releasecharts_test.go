package scenario

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/chartedits"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

func (f releaseFleet) installChart(t *testing.T, cluster string) *chartedits.Chart {
	t.Helper()
	chart, err := chartedits.Install(t.Context(), f.newApp(t, webapp.App{Clusters: []string{cluster}, RouteMode: "Nearest"}))
	noError(t, err)
	return chart
}

func TestS214EditsOfAWholeChart(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/release-rules.md")
	noError(t, err)
	combine, refused := chartedits.Combine, map[string]string{"port-name": "ServicePortChanged", "service-port": "RouteBackendLost"}
	f := fleetForCanaries(t)
	for i, edits := range [][]chartedits.Edit{
		{combine("rename"), combine("autoscaler"), combine("rename", "autoscaler"), combine("port-name")},
		{combine("rename-with-selector"), combine("hashed-config", "image"), combine("container-port"), combine("service-port")},
		{combine("rename-with-service-selector"), combine("cache-image", "image"), combine("service-account", "hashed-secret", "volume")},
	} {
		cluster := f.Lab.Centers()[i].Name
		t.Run(cluster, func(t *testing.T) {
			t.Parallel()
			chart := f.installChart(t, cluster)
			for n, edit := range slices.Concat(edits, chartedits.Random(uint64(i), 3)) {
				outcome, err := chart.Try(t.Context(), edit, n > len(edits))
				t.Logf("%s took %s and %d requests; refusal: %q", edit.Name, outcome.Duration, len(outcome.Requests), outcome.Rule)
				noError(t, err)
				noError(t, outcome.Requests.Err())
				if n < len(edits) && outcome.Rule != refused[edit.Name] || outcome.Rule != "" && !strings.Contains(string(manual), "`"+outcome.Rule+"`") {
					t.Errorf("the edit %s has the refusal %q, want %q or a rule of the manual", edit.Name, outcome.Rule, refused[edit.Name])
				}
			}
		})
	}
}

func TestS215BrokenRevisionsLeaveTheOldPodsServing(t *testing.T) {
	f := fleetForCanaries(t)
	t.Run("missing image", func(t *testing.T) { t.Parallel(); f.testMissingImage(t) })
	t.Run("wrong port", func(t *testing.T) { t.Parallel(); f.testWrongPort(t) })
	t.Run("StatefulSet", func(t *testing.T) { t.Parallel(); f.testStatefulSetRollback(t) })
}

// awaitBlocked releases a chart's new values, and waits until the cluster's message has a cause.
func awaitBlocked(t *testing.T, chart *chartedits.Chart, values chartedits.Values, cause string) *webapp.Order {
	t.Helper()
	noError(t, chart.Upgrade(t.Context(), values))
	order, err := webapp.StartOrder(t.Context(), "stages: [{name: all}]", chart.App)
	noError(t, err)
	awaitCause(t, order, cause)
	return order
}

func awaitCause(t *testing.T, order *webapp.Order, cause string) {
	t.Helper()
	noError(t, order.Await(t.Context(), cause, func(s *v1alpha1.ReleaseOrderStatus) bool { return strings.Contains(s.Message, cause) }))
	t.Log(order.Status.Message)
}

func abortOrder(t *testing.T, order *webapp.Order) {
	t.Helper()
	noError(t, order.Control(t.Context(), `{"state":"Aborted"}`))
	awaitOrderPhase(t, order, v1alpha1.ReleaseAborted, v1alpha1.ReasonAbortedByUser)
}

func (f releaseFleet) testMissingImage(t *testing.T) {
	const cluster = "north-1"
	chart := f.installChart(t, cluster)
	for _, edit := range []string{"rename-with-service-selector", "rename", "hashed-config"} {
		t.Run(edit, func(t *testing.T) {
			startLosslessLoad(t, chart.Gateway(cluster), nodePortOf(t, chart.App, cluster))
			values := chart.Released
			chartedits.Combine(edit).Apply(&values, len(edit))
			values.Image = "missing"
			order := awaitBlocked(t, chart, values, "ErrImageNeverPull")
			f.expectOldPodCanStart(t, chart.App, cluster)
			abortOrder(t, order)
			awaitOnlyVersion(t, "v1", chart.App)
		})
	}
}

// expectOldPodCanStart starts a copy of an old pod, as the replacement of an evicted one would. The copy gets no requests.
func (f releaseFleet) expectOldPodCanStart(t *testing.T, app *webapp.App, cluster string) {
	pods, err := app.Pods(t.Context(), cluster)
	noError(t, err)
	copied := &corev1.Pod{Spec: pods[slices.IndexFunc(pods, func(pod corev1.Pod) bool { return webapp.Ready(&pod) })].Spec}
	copied.Namespace, copied.GenerateName = app.Namespace, "copy-"
	noError(t, f.env.Direct[cluster].Create(t.Context(), copied))
	f.kubectlIn(t, cluster, "", "-n", app.Namespace, "wait", "pod/"+copied.Name, "--for=condition=Ready", "--timeout=40s")
	noError(t, f.env.Direct[cluster].Delete(t.Context(), copied))
}

// testWrongPort releases pods that are ready, but do not listen on the port that they declare.
func (f releaseFleet) testWrongPort(t *testing.T) {
	const cluster, cause = "north-2", v1alpha1.AnnotationSkipServiceChecks
	chart := f.installChart(t, cluster)
	values := chart.Released
	values.WrongPort = true
	t.Run("update", func(t *testing.T) {
		startLosslessLoad(t, chart.Gateway(cluster), nodePortOf(t, chart.App, cluster))
		abortOrder(t, awaitBlocked(t, chart, values, cause))
	})
	t.Run("rename", func(t *testing.T) {
		startLosslessLoad(t, chart.Gateway(cluster), nodePortOf(t, chart.App, cluster))
		values.Deployment, values.Component = 1, 1
		abortOrder(t, awaitBlocked(t, chart, values, cause))
	})
	awaitOnlyVersion(t, "v1", chart.App)
}

// testStatefulSetRollback has no pod updates, so Kubernetes would keep the broken pod.
func (f releaseFleet) testStatefulSetRollback(t *testing.T) {
	const cluster = "south-1"
	web := f.deployApp(t, webapp.App{Kind: "StatefulSet", Clusters: []string{cluster}, PodPolicy: "none"})
	web.Version = "missing"
	noError(t, web.Edit(t.Context()))
	must(t)(f.Tripodctl(t.Context(), "release", "start", web.Key().String(), "--wait=false"))
	awaitPodVersions(t, web, cluster, webapp.Versions{"v1": 1, "missing (not ready)": 1})
	must(t)(f.Tripodctl(t.Context(), "release", "rollback", web.Key().String(), "--timeout=1m"))
	noError(t, web.CheckVersions(t.Context(), cluster, webapp.Versions{"v1": 2}))
	noError(t, f.env.AwaitHub(t.Context(), func(ctx context.Context, hub client.Client) error {
		var p v1alpha1.Placement
		if err := hub.Get(ctx, web.Key(), &p); err != nil || len(p.Status.Release.PendingRollbacks) == 0 {
			return err
		}
		return fmt.Errorf("the rollbacks %v are pending", p.Status.Release.PendingRollbacks)
	}))
}
