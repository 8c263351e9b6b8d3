package applier

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	kubewatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startWorkloadControllers runs a real API server with Kubernetes' controllers of workloads and EndpointSlices.
func startWorkloadControllers(t *testing.T) *rest.Config {
	config := kubeapi.Start(t)
	_, err := kubernetes.NewForConfigOrDie(config).CoreV1().Nodes().Create(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}}, metav1.CreateOptions{})
	noError(t, err)
	kubeapi.RunControllers(t, config, "deployment,replicaset,statefulset,endpointslice")
	return config
}

// application is a workload and its Service, with their own namespace and agent. The test is the hub, the kubelet and the router.
type application struct {
	t               *testing.T
	client          kubernetes.Interface
	applier         *Applier
	namespace, kind string
	policy          string
	replicas        int
	revision        int64
	gatewayHangs    atomic.Bool
	// created counts pods. undrained counts the pods that were stopped without having left the Services.
	created, undrained atomic.Int32
}

func newApplication(t *testing.T, config *rest.Config, namespace, kind, policy string) *application {
	app := &application{t: t, client: kubernetes.NewForConfigOrDie(config), namespace: namespace, kind: kind, policy: policy, replicas: 2}
	var err error
	app.applier, err = New(Config{RESTConfig: config, Namespace: namespace, Routes: func(_, _, _ string) split.Status {
		return split.Status{Routed: true, Proven: !app.gatewayHangs.Load(), Preloaded: !app.gatewayHangs.Load()}
	}})
	noError(t, err)
	pods, err := app.client.CoreV1().Pods(namespace).Watch(t.Context(), metav1.ListOptions{ResourceVersion: "0"})
	noError(t, err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { app.applier.Run(t.Context()) })
	running.Go(func() { app.runKubelet(pods) })
	app.applier.SetActive(true)
	app.assign("v1", "", "")
	app.awaitHealthy("v1 v1")
	return app
}

// runKubelet makes every pod ready, unless its image is "broken".
func (app *application) runKubelet(events kubewatch.Interface) {
	previous := map[types.UID]*corev1.Pod{}
	for event := range events.ResultChan() {
		pod, ok := event.Object.(*corev1.Pod)
		if !ok {
			return
		}
		image, last, status := pod.Spec.Containers[0].Image, previous[pod.UID], pod.Status.DeepCopy()
		if previous[pod.UID] = pod; last == nil {
			status.PodIP = fmt.Sprint("10.1.0.", app.created.Add(1))
		} else if old := last.Spec.Containers[0].Image; event.Type != kubewatch.Deleted && old == image {
			continue
		} else if old != "broken" && last.Annotations[corev1.PodDeletionCost] == "" || last.Labels[split.LabelServing] == "true" {
			app.undrained.Add(1)
		}
		ready := map[bool]corev1.ConditionStatus{true: corev1.ConditionFalse, false: corev1.ConditionTrue}[image == "broken"]
		status.Phase, status.Conditions = corev1.PodRunning, []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, LastTransitionTime: metav1.Now()}}
		status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c", Image: image, ContainerID: "test://" + pod.ResourceVersion, Ready: image != "broken"}}
		if data, _ := json.Marshal(map[string]any{"status": status}); event.Type != kubewatch.Deleted {
			app.client.CoreV1().Pods(app.namespace).Patch(app.t.Context(), pod.Name, types.MergePatchType, data, metav1.PatchOptions{}, "status")
		}
	}
}

func (app *application) json(format string, args ...any) []byte {
	data, err := yaml.YAMLToJSON(fmt.Appendf(nil, format, args...))
	noError(app.t, err)
	return data
}

// assign sends the images of the base and the candidate. Other fields of the container may follow an image.
func (app *application) assign(base, candidate, share string) {
	const template = `{metadata: {labels: {app: web}}, spec: {nodeName: node, terminationGracePeriodSeconds: 0, containers: [{name: c, image: %s}]}}`
	app.revision++
	object := func(apiVersion, kind string, spec []byte) *agentv1.DesiredObject {
		return &agentv1.DesiredObject{
			Key: &agentv1.ObjectKey{ApiVersion: apiVersion, Kind: kind, Namespace: app.namespace, Name: "web"}, Revision: app.revision,
			Manifest: app.json(`{apiVersion: %s, kind: %s, metadata: {namespace: %s, name: web, annotations: {%s: "%d", %s: "1"}}, spec: %s}`,
				apiVersion, kind, app.namespace, v1alpha1.AnnotationRevision, app.revision, v1alpha1.AnnotationIncarnation, spec),
		}
	}
	workload := object("apps/v1", app.kind, app.json(`{replicas: %d, selector: {matchLabels: {app: web}}, template: `+template+`}`, app.replicas, base))
	update := &agentv1.PodUpdate{Policy: app.json("%s", app.policy), Dependencies: []*agentv1.PodDependency{{Kind: "Service", Name: "web", Revision: app.revision}}}
	if workload.PodUpdate = update; candidate != "" {
		update.Candidate, update.CandidateTemplate = app.json("%s", share), app.json(template, candidate)
		update.ConfigCopies = [][]byte{app.json(`{apiVersion: v1, kind: Secret, metadata: {name: copy}}`)}
	}
	app.applier.Desired(state(1, app.revision, workload, object("v1", "Service", app.json(`{selector: {app: web}, ports: [{port: 80}]}`))))
}

func (app *application) report() *agentv1.AppliedObject {
	for _, o := range app.applier.Status().GetObjects() {
		if o.GetKey().GetKind() == app.kind && o.GetRevision() == app.revision {
			return o
		}
	}
	return nil
}

func (app *application) pods(selector string) []corev1.Pod {
	pods, err := app.client.CoreV1().Pods(app.namespace).List(app.t.Context(), metav1.ListOptions{LabelSelector: selector})
	noError(app.t, err)
	return pods.Items
}

func (app *application) service() *corev1.Service {
	service, err := app.client.CoreV1().Services(app.namespace).Get(app.t.Context(), "web", metav1.GetOptions{})
	noError(app.t, err)
	return service
}

func (app *application) await(what string, holds func() bool) {
	app.t.Helper()
	if wait.PollUntilContextTimeout(app.t.Context(), 50*time.Millisecond, 30*time.Second, true, func(context.Context) (bool, error) { return holds(), nil }) != nil {
		for _, pod := range app.pods("") {
			app.t.Log(pod.Name, pod.Spec.Containers[0].Image, pod.Labels, pod.Annotations)
		}
		app.t.Fatalf("timed out waiting for %s\nreport: %v\nService: %v", what, app.report(), app.service().Annotations)
	}
}

func (app *application) awaitMessage(part string) {
	app.t.Helper()
	app.await(part, func() bool { return strings.Contains(app.report().GetMessage(), part) })
}

// awaitEvent expects exactly one Event with a reason, and selects it as kubectl describe does.
func (app *application) awaitEvent(eventType, reason, text string) {
	app.t.Helper()
	live, err := app.applier.cluster.get(app.t.Context(), &agentv1.ObjectKey{ApiVersion: "apps/v1", Kind: app.kind, Namespace: app.namespace, Name: "web"})
	noError(app.t, err)
	selector := fmt.Sprintf("involvedObject.kind=%s,involvedObject.name=web,involvedObject.uid=%s,reason=%s", app.kind, live.GetUID(), reason)
	var events *corev1.EventList
	app.await("the Event "+reason, func() bool {
		events, err = app.client.CoreV1().Events(app.namespace).List(app.t.Context(), metav1.ListOptions{FieldSelector: selector})
		return err == nil && len(events.Items) > 0
	})
	if got := events.Items; len(got) != 1 || got[0].Type != eventType || !strings.Contains(got[0].Message, text) {
		app.t.Errorf("got %v, want one %s Event with %q", got, eventType, text)
	}
}

func (app *application) expectImages(selector, want string) {
	app.t.Helper()
	var images []string
	for _, pod := range app.pods(selector) {
		images = append(images, pod.Spec.Containers[0].Image)
	}
	if slices.Sort(images); strings.Join(images, " ") != want {
		app.t.Fatalf("the pods with %q run %q, want %s", selector, images, want)
	}
}

// awaitHealthy expects the images of the pods that the Service selects at the first healthy report.
func (app *application) awaitHealthy(images string) {
	app.t.Helper()
	app.await("a healthy report", func() bool { return app.report().GetHealthy() && app.report().GetPodUpdate() != nil })
	app.expectImages(metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: app.service().Spec.Selector}), images)
}

// awaitFinished expects that the objects match their manifests, and that a number of pods were ever created.
func (app *application) awaitFinished(created int32) {
	app.t.Helper()
	app.await("the deletion of the record and the copies", func() bool {
		secrets, err := app.client.CoreV1().Secrets(app.namespace).List(app.t.Context(), metav1.ListOptions{})
		return err == nil && len(secrets.Items) == 0
	})
	if s := app.service(); !reflect.DeepEqual(s.Spec.Selector, map[string]string{"app": "web"}) || s.Labels[split.LabelPodUpdate]+s.Annotations[split.AnnotationSplit] != "" {
		app.t.Errorf("the Service was not restored: %v", s)
	}
	if app.created.Load() != created || app.undrained.Load() > 0 {
		app.t.Errorf("%d pods were created, want %d; %d were not drained", app.created.Load(), created, app.undrained.Load())
	}
	live, err := app.applier.cluster.get(app.t.Context(), &agentv1.ObjectKey{ApiVersion: "apps/v1", Kind: app.kind, Namespace: app.namespace, Name: "web"})
	if apierrors.IsNotFound(err) {
		return
	}
	noError(app.t, err)
	if spec := fmt.Sprint(live.Object["spec"]); strings.Contains(spec, "paused") || !strings.Contains(spec, "type:RollingUpdate") || ailment(live) != "" {
		app.t.Errorf("the workload was not restored: %s %s", spec, ailment(live))
	}
	for _, pod := range app.pods("") {
		if len(pod.Annotations) > 0 || strings.Contains(fmt.Sprint(pod.Labels), split.LabelPrefixPool) {
			app.t.Errorf("pod %s still has %v %v", pod.Name, pod.Labels, pod.Annotations)
		}
	}
}
