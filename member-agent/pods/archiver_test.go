package pods

import (
	"errors"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/sidecar"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const placedSet = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {updateStrategy: {type: OnDelete}, selector: {matchLabels: {app: db}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}],
  template: {metadata: {labels: {app: db}}, spec: {
    securityContext: {runAsUser: 999, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}},
    volumes: [{name: binary, emptyDir: {}}, {name: credentials, secret: {secretName: db}}],
    initContainers: [{name: guard, image: "mirror.test/guard:1", command: [/tripod-guard, install, /tripod/tripod-guard], resources: &resources {requests: {memory: 1Gi}},
      securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}, volumeMounts: [{name: binary, mountPath: /tripod}]}],
    containers: [{name: database, image: "postgres:17", command: [/tripod/tripod-guard, run], securityContext: *restricted, resources: *resources,
      volumeMounts: [{name: binary, mountPath: /tripod}, {name: data, mountPath: /var/lib/tripod-db}, {name: credentials, mountPath: /etc/tripod-db}]}]}}}}`

// database is a StatefulSet in a namespace with the Pod Security level restricted. The tests stand in for its controller and the kubelet.
type database struct {
	*testing.T
	client kubernetes.Interface
	name   types.NamespacedName
	wanted Archiver
}

func (d *database) must(_ any, err error) {
	if d.Helper(); err != nil {
		d.Fatal(err)
	}
}

func newDatabase(t *testing.T, client kubernetes.Interface, namespace string) *database {
	d := &database{T: t, client: client, name: types.NamespacedName{Namespace: namespace, Name: "db"},
		wanted: Archiver{Dataset: "db", Driver: "postgresql", Sidecar: &v1alpha1.ArchiverSidecar{}, GuardAttached: true, GuardSupported: true}}
	d.must(client.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace,
		Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}}, metav1.CreateOptions{}))
	d.must(client.CoreV1().ServiceAccounts(namespace).Create(t.Context(), &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{}))
	d.apply(placedSet)
	d.replacePod(corev1.PodStatus{})
	return d
}

// apply does what the agent does for a Placement.
func (d *database) apply(manifest string) {
	d.must(d.client.AppsV1().StatefulSets(d.name.Namespace).Patch(d.Context(), "db", types.ApplyPatchType, []byte(manifest),
		metav1.PatchOptions{FieldManager: v1alpha1.FieldManager, Force: new(true)}))
}

func (d *database) set() *appsv1.StatefulSet {
	set, err := d.client.AppsV1().StatefulSets(d.name.Namespace).Get(d.Context(), "db", metav1.GetOptions{})
	d.must(nil, err)
	return set
}

func (d *database) pod() *corev1.Pod {
	pod, err := d.client.CoreV1().Pods(d.name.Namespace).Get(d.Context(), "db-0", metav1.GetOptions{})
	d.must(nil, err)
	return pod
}

func (d *database) deletePod() {
	_ = d.client.CoreV1().Pods(d.name.Namespace).Delete(d.Context(), "db-0", *metav1.NewDeleteOptions(0)) // It may be missing.
}

func (d *database) replacePod(status corev1.PodStatus) {
	d.deletePod()
	set, pods := d.set(), d.client.CoreV1().Pods(d.name.Namespace)
	set.Status.ObservedGeneration, set.Status.UpdateRevision = set.Generation, "v"+set.ResourceVersion
	d.must(d.client.AppsV1().StatefulSets(set.Namespace).UpdateStatus(d.Context(), set, metav1.UpdateOptions{}))
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "db-0", Labels: map[string]string{appsv1.StatefulSetRevisionLabel: set.Status.UpdateRevision}},
		Spec: set.Spec.Template.Spec}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "data"})
	pod, err := pods.Create(d.Context(), pod, metav1.CreateOptions{})
	d.must(nil, err)
	pod.Status.Conditions, pod.Status.ContainerStatuses = status.Conditions, status.ContainerStatuses
	d.must(pods.UpdateStatus(d.Context(), pod, metav1.UpdateOptions{}))
}

// limitMemory sets a quota, and its status as the controller would.
func (d *database) limitMemory(hard, used string) {
	quotas := d.client.CoreV1().ResourceQuotas(d.name.Namespace)
	_ = quotas.Delete(d.Context(), "memory", metav1.DeleteOptions{}) // It may be missing.
	amount := func(text string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceRequestsMemory: resource.MustParse(text)}
	}
	quota, err := quotas.Create(d.Context(), &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "memory"}, Spec: corev1.ResourceQuotaSpec{Hard: amount(hard)}},
		metav1.CreateOptions{})
	d.must(nil, err)
	quota.Status = corev1.ResourceQuotaStatus{Hard: amount(hard), Used: amount(used)}
	d.must(quotas.UpdateStatus(d.Context(), quota, metav1.UpdateOptions{}))
}

// settles repeats SyncArchiver, which reads from a cache, until the state is stable and the template has a sidecar with an image, or none.
func (d *database) settles(state, image string) {
	d.Helper()
	var got ArchiverState
	var gotImage string
	err := retry.OnError(wait.Backoff{Steps: 200, Duration: 50 * time.Millisecond}, func(error) bool { return true }, func() (err error) {
		got, err = New(d.client).SyncArchiver(d.Context(), d.name, d.wanted)
		if gotImage = ""; sidecar.Of(&d.set().Spec.Template.Spec) != nil {
			gotImage = sidecar.Of(&d.set().Spec.Template.Spec).Image
		}
		if err == nil && (got.Unsettled || got.State != state || gotImage != image) {
			err = errUnsettled
		}
		return err
	})
	if err != nil {
		d.Fatalf("got %+v with the image %q (%v); want the state %q with the image %q", got, gotImage, err, state, image)
	}
}

var errUnsettled = errors.New("unsettled")

const archiverImage = "mirror.test/archiver:1"

func TestTheArchiverNeverBlocksTheDatabase(t *testing.T) {
	if testing.Short() {
		t.Skip("starts an API server")
	}
	config := kubeapi.Start(t)
	config.QPS = -1
	client := kubernetes.NewForConfigOrDie(config)
	for name, test := range map[string]func(*database){"lifecycle": (*database).followsTheTemplate, "quota": (*database).yieldsToQuotas,
		"capacity": (*database).yieldsToTheScheduler, "image": (*database).survivesAMissingImage, "guard": (*database).needsANewGuardAndOnDelete} {
		t.Run(name, func(t *testing.T) { test(newDatabase(t, client, name)) })
	}
}

func (d *database) followsTheTemplate() {
	d.settles(sidecar.StatePending, archiverImage)
	d.replacePod(corev1.PodStatus{})
	d.settles(sidecar.StateInstalled, archiverImage)
	before := d.set()
	d.apply(placedSet)
	if d.settles(sidecar.StateInstalled, archiverImage); d.set().Generation != before.Generation {
		d.Error("applying the unchanged manifest has changed the template, which would restart the database")
	}
	d.apply(strings.Replace(placedSet, "guard:1", "guard:2", 1))
	d.settles(sidecar.StateInstalled, "mirror.test/archiver:2")
	d.wanted.Sidecar = nil
	d.settles(sidecar.StateInstalled, "")
	d.replacePod(corev1.PodStatus{})
	if d.settles("", ""); len(d.set().Spec.Template.Spec.Volumes) != 2 {
		d.Errorf("the template keeps the volumes %v", d.set().Spec.Template.Spec.Volumes)
	}
}

func (d *database) yieldsToQuotas() {
	d.limitMemory("1Gi", "1Gi")
	d.settles(sidecar.StateBlocked, "")
	d.limitMemory("1088Mi", "1Gi")
	d.settles(sidecar.StatePending, archiverImage)
	d.limitMemory("1088Mi", "1088Mi")
	d.wanted.Sidecar.Image = "update"
	d.settles(sidecar.StatePending, "update")
	d.deletePod()
	d.limitMemory("1Gi", "0")
	d.settles(sidecar.StatePending, "")
	d.replacePod(corev1.PodStatus{})
	d.settles(sidecar.StateBlocked, "")
}

func (d *database) yieldsToTheScheduler() {
	d.settles(sidecar.StatePending, archiverImage)
	d.replacePod(corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse,
		Reason: corev1.PodReasonUnschedulable, Message: "0/1 nodes are available: 1 Insufficient memory."}}})
	d.settles(sidecar.StateBlocked, "")
	d.replacePod(corev1.PodStatus{})
	d.settles(sidecar.StateBlocked, "")
	d.wanted.Sidecar.Requests = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("0")}
	d.settles(sidecar.StatePending, archiverImage)
}

func (d *database) survivesAMissingImage() {
	d.settles(sidecar.StatePending, archiverImage)
	d.replacePod(corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
		{Name: sidecar.Name, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}}}}})
	if d.settles(sidecar.StateImageUnavailable, archiverImage); sidecar.Of(&d.pod().Spec).Image != "postgres:17" {
		d.Errorf("the pod still waits for %s", sidecar.Of(&d.pod().Spec).Image)
	}
	d.replacePod(corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
		{Name: sidecar.Name, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}})
	if down(d.pod()) == "" {
		d.Error("a running archiver hides that the database's container does not run")
	}
}

func TestOnlyAnArchiverThatFailsByItselfLosesItsImage(t *testing.T) {
	for _, c := range []struct {
		reason   string
		exitCode int32
		want     bool
	}{
		{"StartError", 128, true}, {"Error", 2, true}, {"OOMKilled", 137, true},
		{"Error", 137, false}, {"Error", 143, false}, {"Completed", 0, false}, {"Unknown", 255, false}, {"ContainerStatusUnknown", 137, false},
	} {
		status := corev1.ContainerStatus{Name: sidecar.Name, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: c.reason, ExitCode: c.exitCode}}}
		if got := archiverCannotRun(status); got != c.want {
			t.Errorf("after %s with the exit code %d, the image is replaced: %t, want %t", c.reason, c.exitCode, got, c.want)
		}
	}
}

func (d *database) needsANewGuardAndOnDelete() {
	d.wanted.GuardAttached, d.wanted.GuardSupported = false, false
	d.settles(sidecar.StatePending, "")
	d.wanted.GuardAttached = true
	d.settles(sidecar.StateGuardOutdated, "")
	d.wanted.GuardSupported = true
	d.apply(strings.Replace(placedSet, "OnDelete", "RollingUpdate", 1))
	d.settles(sidecar.StateBlocked, "")
}
