package applier

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/cmd/tripodctl/removal" //nolint:staticcheck // Only this package exports the steps of `tripodctl remove agent`.
	"tripod.dev/tripod/member-agent/internal/release/split"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestPodUpdatesWithKubernetesControllers(t *testing.T) {
	// The planner's tests cover the drain time. A ReplicaSet needs some to see the deletion costs.
	const replace, recreate, inPlace = "{maxSurgePercent: 100, drainSeconds: 1}", "{}", "{method: InPlace}"
	config := startWorkloadControllers(t)
	var running sync.WaitGroup
	defer running.Wait()
	run := func(name, kind, policy string, test func(*application)) {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(newApplication(t, config, name, kind, policy)) }) })
	}
	run("deployment-groups", "Deployment", replace, func(app *application) { app.testGroups(4) })
	run("statefulset-groups", "StatefulSet", recreate, func(app *application) { app.testGroups(4) })
	run("deployment-in-place", "Deployment", inPlace, func(app *application) { app.testGroups(2) })
	run("statefulset-in-place", "StatefulSet", inPlace, func(app *application) { app.testGroups(2) })
	run("statefulset-rollback", "StatefulSet", recreate, func(app *application) { app.testRollback(4) })
	run("in-place-rollback", "Deployment", inPlace, func(app *application) { app.testRollback(2) })
	run("statefulset-scale-up", "StatefulSet", recreate, (*application).testScaleUpWithUnreadyCanary)
	run("canary", "Deployment", replace, (*application).testCanary)
	run("refusals", "Deployment", inPlace, (*application).testRefusals)
	run("withdrawal", "Deployment", replace, (*application).testWithdrawal)
	run("in-place-replaced", "Deployment", inPlace, (*application).testChangeOfMethod)
	run("withdrawal-edited", "Deployment", replace, (*application).testEditAfterWithdrawal)
	// The removal of an agent affects the whole cluster, so it comes last.
	leaving := newApplication(t, config, "uninstall", "Deployment", replace)
	leaving.testForeignPod()
	running.Wait()
	leaving.testUninstall(config)
}

func (app *application) testGroups(created int32) {
	app.gatewayHangs.Store(true)
	app.assign("v1", "v2", "{groupPercent: 50}")
	app.awaitMessage("waiting for the gateways")
	app.expectImages(app.report().GetPodUpdate().GetBase().GetSelector(), "v1 v1")
	app.awaitEvent(corev1.EventTypeNormal, "PodUpdateStarted", "Do not resume")
	app.applier.SetActive(false) // The next activation has only the record.
	app.gatewayHangs.Store(false)
	app.applier.SetActive(true)
	app.awaitHealthy("v1 v2")
	app.assign("v2", "", "")
	app.awaitHealthy("v2 v2")
	app.awaitFinished(created)
	app.awaitEvent(corev1.EventTypeNormal, "PodUpdateFinished", "")
}

func (app *application) testRollback(created int32) {
	app.assign("broken", "", "")
	app.await("the broken pod", func() bool {
		pods := app.pods("")
		return len(pods) == 2 && pods[0].Spec.Containers[0].Image != pods[1].Spec.Containers[0].Image
	})
	app.assign("v1", "", "")
	app.awaitHealthy("v1 v1")
	app.awaitFinished(created)
}

func (app *application) testCanary() {
	for _, serving := range []string{"v1 v1", "v1 v1 v1"} {
		app.replicas = len(strings.Fields(serving))
		app.assign("v1", "v2", "{canary: {pods: 1, trafficPercent: 0}}")
		app.awaitHealthy(serving)
		app.expectImages(app.report().GetPodUpdate().GetCandidate().GetSelector(), "v2")
	}
	// The Service must not keep its gate if the workload disappears.
	app.revision++
	app.applier.Desired(state(1, app.revision, &agentv1.Burial{
		Tombstone: "pay/web", Revision: app.revision, Key: &agentv1.ObjectKey{ApiVersion: "apps/v1", Kind: app.kind, Namespace: app.namespace, Name: "web"},
	}))
	app.client.CoreV1().Secrets(app.namespace).Delete(app.t.Context(), "copy", metav1.DeleteOptions{}) // No garbage collector runs.
	app.awaitFinished(4)
}

func (app *application) testScaleUpWithUnreadyCanary() {
	for _, app.replicas = range []int{2, 4} {
		app.assign("v1", "broken", "{canary: {pods: 1}}")
		app.await("a canary with the last ordinal, and all other pods in service", func() bool {
			pods, last := app.pods(""), app.replicas-1
			return len(pods) == app.replicas && pods[last].Spec.Containers[0].Image == "broken" && len(app.pods(split.LabelServing+"=true")) == last
		})
	}
	app.assign("v1", "", "")
	app.awaitHealthy("v1 v1 v1 v1")
	app.awaitEvent(corev1.EventTypeNormal, "PodUpdateFinished", "")
	app.awaitEvent(corev1.EventTypeNormal, "PodUpdateStarted", "Do not resume") // The later passes have not repeated it.
}

func (app *application) testRefusals() {
	app.replicas = 3
	app.assign("v2, args: [new]", "", "")
	app.awaitMessage("changes more than images")
	app.awaitEvent(corev1.EventTypeWarning, "PodUpdateStuck", "changes more than images")
	app.await("the third replica", func() bool { return len(app.pods("")) == 3 })
	foreign := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "foreign"}, Spec: corev1.ServiceSpec{ClusterIP: "None", Selector: app.service().Spec.Selector}}
	app.assign("v1", "", "")
	app.awaitHealthy("v1 v1 v1")
	_, err := app.client.CoreV1().Services(app.namespace).Create(app.t.Context(), foreign, metav1.CreateOptions{})
	noError(app.t, err)
	app.awaitFinished(3)
	app.assign("v2", "", "")
	app.awaitMessage("Service foreign, which Tripod does not manage")
	app.assign("v1", "", "")
	app.awaitHealthy("v1 v1 v1")
	app.awaitFinished(3)
}

func (app *application) testWithdrawal() {
	app.assign("v1", "v2", "{canary: {pods: 1}}")
	app.awaitHealthy("v1 v1 v2")
	app.applier.Desired(state(1, app.revision+1))
	app.awaitFinished(3)
	app.expectImages("", "v1 v1")
}

func (app *application) testChangeOfMethod() {
	app.assign("v1", "v2", "{groupPercent: 50}")
	app.awaitHealthy("v1 v2")
	app.policy = "{maxSurgePercent: 100, drainSeconds: 1}"
	app.assign("v3, args: [new]", "", "")
	app.awaitHealthy("v3 v3")
	app.awaitFinished(4)
}

func (app *application) testEditAfterWithdrawal() {
	app.assign("broken", "", "")
	app.await("the broken pods", func() bool { return len(app.pods("")) == 4 })
	app.applier.Desired(state(1, app.revision+1))
	deployments := app.client.AppsV1().Deployments(app.namespace)
	_, err := deployments.Patch(app.t.Context(), "web", types.MergePatchType, app.json("{spec: {replicas: 3}}"), metav1.PatchOptions{})
	noError(app.t, err)
	app.await("a resumed Deployment with the owner's replicas", func() bool {
		d, err := deployments.Get(app.t.Context(), "web", metav1.GetOptions{})
		return err == nil && !d.Spec.Paused && *d.Spec.Replicas == 3
	})
}

// testForeignPod leaves a canary running.
func (app *application) testForeignPod() {
	app.assign("v1", "v2", "{canary: {pods: 1, trafficPercent: 0}}")
	app.awaitHealthy("v1 v1")
	pods := app.client.CoreV1().Pods(app.namespace)
	foreign := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "foreign", Labels: map[string]string{"app": "web"}}, Spec: app.pods("")[0].Spec}
	_, err := pods.Create(app.t.Context(), foreign, metav1.CreateOptions{})
	noError(app.t, err)
	app.awaitMessage("also selects pods of another workload")
	app.expectImages(labels.FormatLabels(app.service().Spec.Selector), "v1 v1")
	noError(app.t, pods.Delete(app.t.Context(), foreign.Name, metav1.DeleteOptions{}))
	app.awaitHealthy("v1 v1")
}

func (app *application) testUninstall(config *rest.Config) {
	app.applier.SetActive(false)
	steps, err := removal.Agent(app.t.Context(), config, app.namespace)
	noError(app.t, err)
	noError(app.t, steps.Run(app.t.Context(), io.Discard, time.Minute))
	app.await("the end of the canary", func() bool { return len(app.pods("")) == 2 })
	app.expectImages(labels.FormatLabels(app.service().Spec.Selector), "v1 v1")
}
