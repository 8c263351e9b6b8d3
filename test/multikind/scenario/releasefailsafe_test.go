package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

func TestS216CanariesFailSafe(t *testing.T) {
	f := fleetForCanaries(t)
	t.Run("budget and monitoring", func(t *testing.T) { t.Parallel(); f.testIdleCanary(t); f.testUnmeasuredCanary(t) })
	t.Run("hang", func(t *testing.T) { t.Parallel(); f.testHungCanary(t) })
	t.Run("migration", func(t *testing.T) { t.Parallel(); f.testBlockedMigration(t) })
}

func podsOfVersion(t *testing.T, app *webapp.App, cluster, version string) []corev1.Pod {
	pods, err := app.Pods(t.Context(), cluster)
	noError(t, err)
	return slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return pod.Spec.Containers[0].Image != "tripod.dev/webapp:"+version })
}

func (f releaseFleet) testIdleCanary(t *testing.T) {
	const cluster = "north-1"
	chart, api := f.installChart(t, cluster), f.env.Direct[cluster]
	values := chart.Released
	values.Budget = 1
	noError(t, chart.Upgrade(t.Context(), values))
	must(t)(f.Tripodctl(t.Context(), "release", "start", chart.Key().String()))
	values.Image = "v2"
	noError(t, chart.Upgrade(t.Context(), values))
	order, err := webapp.StartOrder(t.Context(), "stages: [{name: green, canary: {podsPercent: 100, trafficPercent: 0}, onSuccess: Pause}]", chart.App)
	noError(t, err)
	awaitPauseAfter(t, order, "green")

	// A ServiceMonitor selects Services by their labels, and scrapes the ready endpoints of a named port.
	noError(t, f.env.Await(t.Context(), func(ctx context.Context) error {
		var list discoveryv1.EndpointSliceList
		err, targets := api.List(ctx, &list, client.InNamespace(chart.Namespace), client.MatchingLabels{"chart": chart.Name}), []string(nil)
		for _, slice := range list.Items {
			for _, endpoint := range slice.Endpoints {
				if *slice.Ports[0].Name == "http" && *endpoint.Conditions.Ready {
					targets = append(targets, endpoint.TargetRef.Name)
				}
			}
		}
		if slices.Sort(targets); len(targets) != 4 || len(slices.Compact(targets)) != 4 {
			return errors.Join(err, fmt.Errorf("monitoring finds the pods %v, want each of the four once", targets))
		}
		return nil
	}))

	stable := podsOfVersion(t, chart.App, cluster, "v1")
	noError(t, api.SubResource("eviction").Create(t.Context(), &stable[0], &policyv1.Eviction{}))
	if err := api.SubResource("eviction").Create(t.Context(), &stable[1], &policyv1.Eviction{}); !apierrors.IsTooManyRequests(err) {
		t.Errorf("the eviction of the last serving pod returned %v, want a refusal by the disruption budget", err)
	}
	abortOrder(t, order)
	awaitOnlyVersion(t, "v1", chart.App)
}

func (f releaseFleet) testUnmeasuredCanary(t *testing.T) {
	web := f.deployApp(t, webapp.App{Clusters: []string{"north-1"}, RouteMode: "Nearest"})
	startLosslessLoad(t, web.Gateways()...)
	order := releaseVersion(t, "bad", `
stages: [{name: canary, canary: {trafficPercent: 20}}]
checks: [{name: errors, prometheus: {service: missing, query: up}, limits: {max: "0"}, noDataSeconds: 5}]`, web)
	awaitOrderPhase(t, order, v1alpha1.ReleasePaused, v1alpha1.ReasonAnalysisNoData)
	awaitOrderPhase(t, order, v1alpha1.ReleaseFailed, v1alpha1.ReasonAnalysisNoData)
	expectResponses(t, web.Gateway("north-1"), webapp.HeaderVersion, "v1")
}

// testHungCanary has a readiness probe that a stopped process passes.
func (f releaseFleet) testHungCanary(t *testing.T) {
	const cluster = "north-2"
	web := f.deployApp(t, webapp.App{Clusters: []string{cluster}, TCPProbe: true})
	order := releaseVersion(t, "v2", `
stages: [{name: canary, canary: {pods: 1}, onSuccess: Pause}]
checks: [{name: http, http: {port: 8080, timeoutSeconds: 4}}]`, web)
	awaitPauseAfter(t, order, "canary")
	canary, node := podsOfVersion(t, web, cluster, "v2")[0].Name, f.Lab.Centers()[slices.IndexFunc(f.Lab.Centers(), func(c center.Plan) bool { return c.Name == cluster })]
	pids, err := node.Cgroup.Processes()
	noError(t, err)
	i := slices.IndexFunc(pids, func(pid int) bool {
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		return bytes.Contains(environment, []byte("POD="+canary+"\x00"))
	})
	noError(t, syscall.Kill(pids[i], syscall.SIGSTOP))
	noError(t, order.Await(t.Context(), "the rollback", func(s *v1alpha1.ReleaseOrderStatus) bool { return s.Reason == v1alpha1.ReasonAnalysisFailed }))
	noError(t, syscall.Kill(pids[i], syscall.SIGCONT)) // It would otherwise use its whole grace period.
	awaitOrderPhase(t, order, v1alpha1.ReleaseFailed, v1alpha1.ReasonAnalysisFailed)
	awaitOnlyVersion(t, "v1", web)
}

func (f releaseFleet) testBlockedMigration(t *testing.T) {
	const (
		cluster = "south-1"
		spec    = "applications: [{name: web, migrations: [{name: drop, compatibility: PointOfNoReturn, job: {image: 'tripod.dev/webapp:v1', args: [migrate]%s}}]}]"
	)
	web, api := f.deployApp(t, webapp.App{Clusters: []string{cluster}}), f.env.Direct[cluster]
	createQuota := func() {
		f.kubectlIn(t, cluster, "", "-n", web.Namespace, "create", "quota", "cpu", "--hard", "requests.cpu=1")
		f.kubectlIn(t, cluster, "", "-n", web.Namespace, "wait", "quota/cpu", `--for=jsonpath={.status.hard.requests\.cpu}=1`)
	}
	createQuota()
	order := releaseVersion(t, "v2", fmt.Sprintf(spec, ""), web)
	awaitOrderPhase(t, order, v1alpha1.ReleasePaused, "MigrationBlocked")
	abortOrder(t, order)
	noError(t, web.AwaitPlacement(t.Context(), "an aborted release without a point of no return", func(s v1alpha1.PlacementStatus) bool {
		return s.Release.Phase == v1alpha1.ReleaseAborted && s.Release.MinRevision == 0
	}))
	f.kubectlIn(t, cluster, "", "-n", web.Namespace, "delete", "quota", "cpu")
	noError(t, f.Throughout(t.Context(), 5*time.Second, "the cancelled Job has failed without a pod", func(ctx context.Context) (string, error) {
		var jobs batchv1.JobList
		if err := api.List(ctx, &jobs, client.InNamespace(web.Namespace)); err != nil {
			return "", err
		}
		s := jobs.Items[0].Status
		if s.Active+s.Succeeded+s.Failed > 0 || !slices.ContainsFunc(s.Conditions, func(c batchv1.JobCondition) bool { return c.Type == batchv1.JobFailed }) {
			return fmt.Sprintf("the Job has the status %+v", s), nil
		}
		return "", nil
	}))

	createQuota()
	order, err := webapp.StartOrder(t.Context(), fmt.Sprintf(spec, ", requests: {cpu: 10m}"), web)
	noError(t, err)
	awaitOrderPhase(t, order, v1alpha1.ReleaseSucceeded, "")
}
