package capacity

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/readiness/packing"
)

func parse[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// twoZones has four free cores in zone a, and two in zone b.
func twoZones(t *testing.T) snapshot {
	return snapshot{Cluster: parse[packing.Cluster](t, `
Nodes:
- {metadata: {name: a, labels: {topology.kubernetes.io/zone: a}}, status: &status {allocatable: {cpu: 4, pods: 9}, conditions: [{type: Ready, status: "True"}]}}
- {metadata: {name: b, labels: {topology.kubernetes.io/zone: b}}, status: *status}
Pods:
- metadata: {namespace: pay, name: api-1-x, ownerReferences: [{kind: ReplicaSet, name: api-1, controller: true}]}
  spec: {nodeName: b, containers: [{resources: {requests: {cpu: 2}}}]}
Claims: [{metadata: {namespace: pay, name: data-db-0}, spec: {volumeName: disk}, status: {phase: Bound}}]
Volumes: [{metadata: {name: disk, labels: {topology.kubernetes.io/zone: b}}}]
StorageClasses: [{metadata: {name: fast}, provisioner: disks, volumeBindingMode: WaitForFirstConsumer}]`)}
}

func manifest(kind, name, spec, limits string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: %s, metadata: {namespace: pay, name: %s}, spec: {%s, template: {spec: {containers: [{resources: {limits: {%s}}}]}}}}`,
		kind, name, spec, limits)
}

func unchanged(pod *corev1.Pod) (*corev1.Pod, error) { return pod, nil }

func TestManifestsBecomePods(t *testing.T) {
	const claims = "volumeClaimTemplates: [{metadata: {name: data}, spec: {storageClassName: fast, resources: {requests: {storage: 2Gi}}}}]"
	const core = "{apiVersion: v1, metadata: {namespace: pay, name: limits}, "
	for name, test := range map[string]struct {
		objects       []string
		want, message string
	}{
		"running pods count once":       {[]string{manifest("Deployment", "api", "replicas: 4", "cpu: 2")}, "3 Fits", ""},
		"workloads compete":             {[]string{manifest("Deployment", "a", "replicas: 1", "cpu: 3"), manifest("Job", "b", "parallelism: 1", "cpu: 3")}, "2 DoesNotFit", "together"},
		"a daemon needs every node":     {[]string{manifest("DaemonSet", "logs", "minReadySeconds: 0", "cpu: 3")}, "2 DoesNotFit", "insufficient cpu: 1"},
		"an existing claim pins a zone": {[]string{manifest("StatefulSet", "db", claims, "cpu: 3")}, "1 DoesNotFit", "volume zone"},
		"a new claim follows its pod":   {[]string{manifest("StatefulSet", "new", claims, "cpu: 3")}, "1 Fits", ""},
		"new claims use quota": {[]string{manifest("StatefulSet", "new", claims, "cpu: 3"), core + "kind: ResourceQuota, spec: {hard: {requests.storage: 1Gi}}}"},
			"1 DoesNotFit", "requests.storage"},
		"a LimitRange sets requests": {[]string{manifest("Deployment", "a", "replicas: 1", ""), core + "kind: LimitRange, spec: {limits: [{type: Container, default: {cpu: 5}}]}}"},
			"1 DoesNotFit", "insufficient cpu: 2"},
		"an operator's pods are unknown": {[]string{manifest("Deployment", "a", "replicas: 1", ""), "{apiVersion: example.test/v1, kind: Cache, spec: {replicas: 2}}"},
			"1 Unproven", "no pod template"},
	} {
		var arrivals []Arrival
		for i, text := range test.objects {
			arrivals = append(arrivals, Arrival{namespace: "pay", applications: []string{fmt.Sprint(i)}, Forecast: component.Forecast{Objects: parse[[]*unstructured.Unstructured](t, "["+text+"]")}})
		}
		report := evaluate(t.Context(), twoZones(t), "center/n1", arrivals, unchanged)
		if got := fmt.Sprintf("%d %s", report.total.Pods, report.byApplication["0"].Verdict); got != test.want || !strings.Contains(report.total.Message, test.message) {
			t.Errorf("%s: got %s (%s), want %s (%s)", name, got, report.total.Message, test.want, test.message)
		}
	}
}

func TestAdmissionAffectsTheVerdict(t *testing.T) {
	arrivals := []Arrival{{Forecast: component.Forecast{Objects: parse[[]*unstructured.Unstructured](t, "["+manifest("Deployment", "a", "replicas: 1", "cpu: 3")+"]")}}}
	for want, admit := range map[v1alpha1.CapacityVerdict]admitter{
		v1alpha1.CapacityFits:     unchanged,
		v1alpha1.CapacityUnproven: func(pod *corev1.Pod) (*corev1.Pod, error) { return pod, errDryRunFailed },
		v1alpha1.CapacityDoesNotFit: func(pod *corev1.Pod) (*corev1.Pod, error) {
			pod.Spec.Containers = slices.Repeat(pod.Spec.Containers, 2)
			return pod, nil
		},
	} {
		if got := evaluate(t.Context(), twoZones(t), "center/n1", arrivals, admit).total; got.Verdict != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestAFailoverStartsStoppedAndScaledWorkloads(t *testing.T) {
	f := fleet{
		clusters: parse[[]*v1alpha1.Cluster](t, `[{metadata: {name: n1}, spec: {region: north, center: n1}}, {metadata: {name: n2}, spec: {region: north, center: n2}},
  {metadata: {name: s1}, spec: {region: south, center: s1}}]`),
		applications: parse[[]*v1alpha1.Application](t, `[{metadata: {namespace: pay, name: shop}, spec: {datasets: [db], standby: {}}}]`),
		datasets:     parse[[]*v1alpha1.Dataset](t, `[{metadata: {namespace: pay, name: db}, spec: {members: [{cluster: n1}, {cluster: n2}, {cluster: s1}]}, status: {primary: n1}}]`),
		plans:        parse[[]*v1alpha1.RecoveryPlan](t, `[{spec: {hooks: [{scale: {in: Target, name: api, replicas: 2}}, {drills: Only, scale: {in: Target, name: api, replicas: 9}}]}}]`),
	}
	all := f.demands(nil)
	for cluster, want := range map[string][]string{"n1": nil, "n2": {"center/n1"}, "s1": {"center/n1", "region/north"}} {
		if got := slices.Sorted(maps.Keys(all[cluster])); !slices.Equal(got, want) {
			t.Errorf("%s is checked for %v, want %v", cluster, got, want)
		}
	}
	workloads := parse[[]*unstructured.Unstructured](t, "["+manifest("Deployment", "api", "replicas: 1", "cpu: 2")+"]")
	for _, app := range []string{"shop", "other"} {
		stopped := parse[*unstructured.Unstructured](t, manifest("Deployment", app, "replicas: 2", "cpu: 2"))
		stopped.SetAnnotations(map[string]string{v1alpha1.AnnotationStandby: app + "/1/n1"})
		halt.Stop(stopped, "standby")
		workloads = append(workloads, stopped)
	}
	standby := &target{cluster: f.clusters[1], workloads: map[string][]*unstructured.Unstructured{"pay": workloads}}
	arrivals, err := standby.arrivals(t.Context(), all["n2"]["center/n1"])
	if err != nil {
		t.Fatal(err)
	}
	if got := evaluate(t.Context(), twoZones(t), "center/n1", arrivals, unchanged).total; got.Pods != 3 || got.Verdict != v1alpha1.CapacityFits {
		t.Errorf("got %+v, want 3 pods that fit", got)
	}
	if got := statusOf((&controller{}).check(t.Context(), f.clusters[1], all["n2"])).Applications[0]; got.Name != "pay/shop" || got.Verdict != v1alpha1.CapacityUnknown {
		t.Errorf("a disconnected cluster reports %+v", got)
	}
}

func TestAWebhookMakesAPodWithoutDryRunUnproven(t *testing.T) {
	var s snapshot
	s.Namespaces = parse[[]corev1.Namespace](t, `[{metadata: {name: mesh, labels: {injection: enabled}}}, {metadata: {name: plain}}]`)
	s.webhooks = parse[[]admissionv1.MutatingWebhookConfiguration](t, `[{webhooks: [{rules: [{apiGroups: [example.test], resources: ["*"]}]},
  {rules: [{apiGroups: [""], resources: [pods]}], namespaceSelector: {matchLabels: {injection: enabled}}}]}]`)
	for namespace, want := range map[string]error{"mesh": errWebhookUnknown, "missing": errWebhookUnknown, "plain": nil} {
		if got := s.checkWebhooks(parse[*corev1.Pod](t, "metadata: {namespace: "+namespace+"}")); !errors.Is(got, want) {
			t.Errorf("namespace %s: got %v, want %v", namespace, got, want)
		}
	}
}

func TestPauseBetweenRounds(t *testing.T) {
	returned := parse[[]*v1alpha1.Cluster](t, `[{metadata: {name: n1}, status: {conditions: [{type: Leased, status: "True"}]}}]`)
	promoting := parse[[]*v1alpha1.Dataset](t, `[{status: {phase: Promoting}}]`)
	for want, f := range map[time.Duration]fleet{time.Minute: {}, minPause: {clusters: returned}, maxPause: {clusters: returned, datasets: promoting}} {
		if got := (lastRound{duration: 6 * time.Second}).pause(f); got != want {
			t.Errorf("got a pause of %v, want %v", got, want)
		}
	}
}
