package restorecheck

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const fleet = `
{apiVersion: v1, kind: Namespace, metadata: {name: pay, labels: {tripod.dev/hub-namespace: "true"}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: tripod-restore-of-a-user}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disks}, provisioner: example.com/disks, reclaimPolicy: Retain}
---
{apiVersion: v1, kind: Secret, metadata: {name: a, namespace: pay}, stringData: {endpoint: "https://a.example", bucket: b, accessKeyID: i, secretAccessKey: s}}
---
{apiVersion: v1, kind: Secret, metadata: {name: key, namespace: pay}, stringData: {key: ARCHIVE_KEY}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Cluster, metadata: {name: north}, spec: {region: north, center: north}, status: READY}
---
{apiVersion: tripod.dev/v1alpha1, kind: Cluster, metadata: {name: south}, spec: {region: south, center: south}, status: READY}
---
{apiVersion: tripod.dev/v1alpha1, kind: Dataset, metadata: {name: db, namespace: pay},
 spec: {driver: postgresql, members: [{cluster: north}, {cluster: south}]}, status: {primary: north}}
---
apiVersion: tripod.dev/v1alpha1
kind: BackupPolicy
metadata: {name: db, namespace: pay}
spec: {application: db, stores: [a, b], schedules: [{cron: "@daily", keepHours: 1}], continuous: {keySecret: key, checkCron: "@yearly"},
  check: {clusters: [north, south], image: "check:1", command: [/check], secret: db-credentials}}
status: {archives: [{dataset: db, store: a, reason: Archiving, intervals: [{from: "2020-01-01T00:00:00Z", to: "2020-01-02T00:00:00Z"}]}]}
---
`

// world is one API server that is both the hub and every cluster. The test acts as the kubelet.
type world struct {
	t *testing.T
	restore.Cluster
	key ed25519.PrivateKey
}

var policyName = client.ObjectKey{Namespace: "pay", Name: "db"}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func newWorld(t *testing.T) *world {
	config := kubeapi.Start(t)
	kubeapi.InstallKinds(t, config)
	cluster, err := restore.Connect("", config)
	w := &world{t: t, Cluster: cluster, key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	w.must(err)
	original, err := os.ReadFile("../../../internal/archive/restore/testdata/original.yaml")
	w.must(err)
	key, err := archive.NewKey()
	w.must(err)
	ready := `{kubernetes: {nodes: 1, readyNodes: 1},
  conditions: [{type: Ready, status: "True", reason: Ready, message: "", lastTransitionTime: "2020-01-01T00:00:00Z"}]}`
	manifests := strings.NewReplacer("ARCHIVE_KEY", string(key), "READY", ready).Replace(fleet) + string(original)
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		var object unstructured.Unstructured
		w.must(yaml.Unmarshal([]byte(document), &object.Object))
		status := object.Object["status"]
		w.must(w.Create(t.Context(), &object))
		if object.Object["status"] = status; status != nil {
			w.must(w.Status().Update(t.Context(), &object))
		}
	}
	return w
}

// interrupted fails every creation after the first few.
type interrupted struct {
	client.Client
	creations int
}

func (c *interrupted) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	if c.creations--; c.creations < 0 {
		return errors.New("interrupted")
	}
	return c.Client.Create(ctx, object, options...)
}

// leader returns a new controller, which remembers nothing.
func (w *world) leader(cluster client.Client) *Controller {
	return New(Config{Hub: w.Client, Signer: w.key, Log: slog.New(slog.DiscardHandler),
		Connect: func(name string) (restore.Cluster, error) {
			return restore.Cluster{Name: name, Client: cluster, Log: w.Log}, nil
		}})
}

func (w *world) policy() *v1alpha1.BackupPolicy {
	var policy v1alpha1.BackupPolicy
	w.must(w.Get(w.t.Context(), policyName, &policy))
	return &policy
}

// step lets a new leader reconcile and sweep.
func (w *world) step(cluster client.Client) *v1alpha1.BackupPolicy {
	w.t.Helper()
	_, err := w.leader(cluster).reconcile(w.t.Context(), policyName)
	w.must(client.IgnoreNotFound(err))
	if err := w.leader(w.Client).sweep(w.t.Context()); err != nil {
		w.must(w.leader(w.Client).sweep(w.t.Context())) // The first sweep deletes the pod.
	}
	return w.policy()
}

// start requests a check, and changes the leader after every number of creations until its pod exists.
func (w *world) start(request string) *corev1.Pod {
	w.t.Helper()
	policy := w.policy()
	policy.Annotations = map[string]string{v1alpha1.AnnotationCheckRequest: request}
	w.must(w.Update(w.t.Context(), policy))
	var pod corev1.Pod
	for creations := range 20 {
		check := running(&w.step(&interrupted{w.Client, creations}).Status)
		if check == nil || check.Cluster != "south" {
			w.t.Fatalf("the running check is %+v", check)
		}
		if w.Get(w.t.Context(), client.ObjectKey{Namespace: check.Name, Name: restoreName + "-0"}, &pod) == nil {
			return &pod
		}
	}
	w.t.Fatalf("the check has no pod: %+v", w.policy().Status.RestoreChecks)
	return nil
}

func (w *world) exit(pod *corev1.Pod, code int32) *v1alpha1.BackupPolicy {
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: restore.ContainerCheck, State: corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{ExitCode: code, StartedAt: metav1.NewTime(pod.CreationTimestamp.Add(42 * time.Second))}}}}
	w.must(w.Status().Update(w.t.Context(), pod))
	return w.step(w.Client)
}

// expect checks the condition's reason, the metric, and that only the user's namespace is left.
func (w *world) expect(reason string, failing float64) {
	w.t.Helper()
	policy := w.policy()
	if got := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionRestoreVerified); got == nil || got.Reason != reason {
		w.t.Fatalf("the condition is %+v, want %s", got, reason)
	}
	c, policies := w.leader(w.Client), toolscache.NewStore(toolscache.MetaNamespaceKeyFunc)
	policy.Status.Archives = nil // The metric of the policy is then the only one.
	w.must(policies.Add(policy))
	if c.policies.Store(&policies); testutil.ToFloat64(c) != failing {
		w.t.Errorf("the metric is not %v", failing)
	}
	var namespaces corev1.NamespaceList
	w.must(w.List(w.t.Context(), &namespaces))
	for _, n := range namespaces.Items {
		if strings.HasPrefix(n.Name, namePrefix) && (n.DeletionTimestamp == nil) != (n.Name == "tripod-restore-of-a-user") {
			w.t.Errorf("namespace %s is %s", n.Name, n.Status.Phase)
		}
	}
}

func TestChecksSurviveLeaderChangesAndLeaveNothing(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	pod := w.start("1")
	var claim corev1.PersistentVolumeClaim
	if w.must(w.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: restoreName}, &claim)); *claim.Spec.StorageClassName == "disks" {
		t.Error("the check could bind a volume of production's class")
	}
	policy := w.exit(pod, 0)
	w.expect(v1alpha1.ReasonRestoreCheckPassed, 0)
	check := policy.Status.RestoreChecks[0]
	if err := restore.VerifyCheck(w.key.Public(), policy, check); err != nil || check.RestoreSeconds != 42 {
		t.Errorf("%+v: %v", check, err)
	}
	if check.RestoreSeconds--; restore.VerifyCheck(w.key.Public(), policy, check) == nil {
		t.Error("the signature does not cover the duration")
	}
	if len(w.step(w.Client).Status.RestoreChecks) != 1 {
		t.Error("a check has started before its time")
	}

	w.exit(w.start("2"), 1)
	w.expect(v1alpha1.ReasonRestoreCheckFailed, 1)
	w.exit(w.start("3"), 0)
	var events corev1.EventList
	if w.must(w.List(ctx, &events, client.InNamespace("pay"))); len(events.Items) != 3 {
		t.Errorf("the Events are %+v", events.Items)
	}

	// A failover to the check's cluster cancels it, and it is blocked if no other cluster is listed.
	w.start("4")
	var dataset v1alpha1.Dataset
	w.must(w.Get(ctx, policyName, &dataset))
	setPrimary := func(cluster string) { dataset.Status.Primary = cluster; w.must(w.Status().Update(ctx, &dataset)) }
	setPrimary("south")
	policy = w.step(w.Client)
	policy.Spec.Check.Clusters = []string{"south"}
	w.must(w.Update(ctx, policy))
	w.step(w.Client)
	w.expect(v1alpha1.ReasonRestoreCheckBlocked, 1)

	// Without the namespace's opt-in, nothing is created, and the check fails at its timeout.
	setPrimary("north")
	w.must(w.Update(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay"}}))
	w.step(w.Client)
	policy = w.step(w.Client)
	if w.Get(ctx, client.ObjectKey{Name: running(&policy.Status).Name}, &corev1.Namespace{}) == nil {
		t.Error("the check has read a namespace that is not opted in")
	}
	running(&policy.Status).StartedAt.Time = time.Now().Add(-policy.Spec.Timeout() - time.Minute)
	w.must(w.Status().Update(ctx, policy))
	w.step(w.Client)
	w.expect(v1alpha1.ReasonRestoreCheckFailed, 1)
}
