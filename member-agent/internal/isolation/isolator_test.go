package isolation

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/member-agent/internal/isolation/plan"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// fixture is a real API server without controllers or kubelets.
type fixture struct {
	*testing.T
	core    corev1client.CoreV1Interface
	records corev1client.ConfigMapInterface
}

func (f fixture) must(_ any, err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fixture) addPod(name, owner, node, ip string) {
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": owner},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: owner, UID: types.UID(owner), Controller: new(true)}}},
		Spec: corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "main", Image: "web"}}},
	}
	pod, err := f.core.Pods("pay").Create(f.Context(), pod, metav1.CreateOptions{})
	f.must(nil, err)
	pod.Status.Phase, pod.Status.PodIP, pod.Status.Conditions = corev1.PodRunning, ip, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	f.must(f.core.Pods("pay").UpdateStatus(f.Context(), pod, metav1.UpdateOptions{}))
}

// pod returns nil for a pod that is deleted or terminating.
func (f fixture) pod(name string) *corev1.Pod {
	pod, err := f.core.Pods("pay").Get(f.Context(), name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || pod.DeletionTimestamp != nil {
		return nil
	}
	f.must(nil, err)
	return pod
}

func (f fixture) await(name string, phase v1alpha1.IsolationPhase, reason string) (found *record.Record) {
	f.Helper()
	f.must(nil, wait.PollUntilContextTimeout(f.Context(), 50*time.Millisecond, 90*time.Second, true, func(ctx context.Context) (bool, error) {
		all, err := record.List[record.Record](ctx, f.records)
		return slices.ContainsFunc(all, func(r *record.Record) bool {
			found = r
			capturing := r.Spec.Kind == v1alpha1.IsolatePod && phase == v1alpha1.IsolationIsolated && r.Status.Evidence == ""
			return r.Spec.Name == name && r.Status.Phase == phase && r.Status.Reason == reason && !capturing
		}), err
	}))
	return found
}

func TestIsolationWithARealAPIServer(t *testing.T) {
	if testing.Short() {
		t.Skip("starts an API server")
	}
	config, ctx := kubeapi.Start(t), t.Context()
	config.QPS = -1
	client := kubernetes.NewForConfigOrDie(config)
	f := fixture{t, client.CoreV1(), client.CoreV1().ConfigMaps(v1alpha1.NamespaceSystem)}
	for _, name := range []string{"pay", v1alpha1.NamespaceSystem} {
		f.must(f.core.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{v1alpha1.LabelHubNamespace: "uid"}}}, metav1.CreateOptions{}))
	}
	var broken sync.Map
	server, port := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, fails := broken.Load(strings.Split(r.Host, ":")[0]); fails {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}, 0
	defer server.Close()
	for n := 1; n <= 4; n++ {
		ip := fmt.Sprint("127.0.49.", n)
		listener, err := net.Listen("tcp", net.JoinHostPort(ip, fmt.Sprint(port)))
		f.must(nil, err)
		port = listener.Addr().(*net.TCPAddr).Port
		go server.Serve(listener)
		f.addPod(fmt.Sprint("web-", n), "web", "well", ip)
	}
	for name, deadlock := range map[string]corev1.ConditionStatus{"well": corev1.ConditionFalse, "sick": corev1.ConditionTrue} {
		conditions := []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}, {Type: "KernelDeadlock", Status: deadlock}}
		f.must(f.core.Nodes().Create(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: conditions}}, metav1.CreateOptions{}))
		f.addPod("pair-"+name, "pair", name, "")
	}
	f.addPod("single", "single", "sick", "")
	nodes := &record.Policy{Namespace: v1alpha1.NamespaceSystem, Nodes: &v1alpha1.NodeIsolationPolicy{Conditions: []v1alpha1.NodeProblem{"KernelDeadlock"}}}
	request := v1alpha1.IsolationSpec{Kind: v1alpha1.IsolatePod, Name: "single"}
	for _, object := range []record.Object{nodes,
		&record.Policy{Namespace: "pay", NamespaceUID: "uid", Application: "web", Pods: &v1alpha1.IsolationPolicy{
			Selector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}, AtMostPercent: 25, WindowSeconds: 600, Keep: defaultRetention,
			When: []v1alpha1.FaultSignature{{Probe: &v1alpha1.ProbeSignature{Path: "/", Port: int32(port), EveryMillis: 100, TimeoutMillis: 60000, Failures: 2}}}}},
		&record.Record{ID: "last", Namespace: "pay", NamespaceUID: "uid", CreatedAt: time.Now(), Spec: request},
		&record.Record{ID: "foreign", Namespace: "pay", NamespaceUID: "other", CreatedAt: time.Now(), Spec: request},
		&record.Record{ID: "old", Namespace: "pay", NamespaceUID: "uid", Spec: request},
		// An isolation that never took effect leaves the budget of one pod unused.
		&record.Record{ID: "failed", Namespace: "pay", NamespaceUID: "uid", CreatedAt: time.Now(), DecidedAt: time.Now(), Group: "web",
			Spec: v1alpha1.IsolationSpec{Kind: v1alpha1.IsolatePod, Name: "web-0"}, Status: v1alpha1.IsolationStatus{Phase: v1alpha1.IsolationEnded}},
	} {
		f.must(nil, record.Save(ctx, f.records, object))
	}
	start := func() (stop func()) {
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() {
			Run(ctx, Config{RESTConfig: config, Namespace: v1alpha1.NamespaceSystem, Active: func() bool { return true }, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
		})
		t.Cleanup(running.Wait)
		return func() { cancel(); running.Wait() }
	}

	broken.Store("127.0.49.1", true)
	stop := start()
	for _, reason := range []string{plan.LastServing, reasonNamespaceNotOptedIn, reasonRequestExpired} {
		f.await("single", v1alpha1.IsolationRefused, reason)
	}
	pod := f.await("web-1", v1alpha1.IsolationIsolated, plan.ProbeFailed)
	if kept := f.pod("web-1"); kept == nil || len(kept.Labels) != 1 || kept.Labels[record.LabelIsolated] != pod.ID {
		t.Errorf("the isolated pod is %+v", kept)
	}
	if secret, err := f.core.Secrets("pay").Get(ctx, pod.Status.Evidence, metav1.GetOptions{}); err != nil || secret.Labels[record.LabelIsolated] != pod.ID {
		t.Errorf("the evidence has the labels %v: %v", secret.Labels, err)
	}
	f.must(client.NetworkingV1().NetworkPolicies("pay").Get(ctx, pod.ConfigMapName(), metav1.GetOptions{}))
	node := f.await("sick", v1alpha1.IsolationIsolated, plan.NodeCondition)
	if f.pod("pair-sick") != nil || f.pod("single") == nil || !strings.Contains(node.Status.Message, "pay/single") {
		t.Errorf("only the pod with a ready peer must be evicted: %s", node.Status.Message)
	}

	// The next process knows the used budget, and ends the isolations.
	stop()
	f.must(nil, f.records.Delete(ctx, nodes.ConfigMapName(), metav1.DeleteOptions{}))
	pod.Status.ExpiresAt, node.Spec.State = new(metav1.NowMicro()), v1alpha1.IsolationReleased
	f.must(nil, record.Save(ctx, f.records, pod))
	f.must(nil, record.Save(ctx, f.records, node))
	broken.Store("127.0.49.2", true)
	start()
	f.await("web-2", v1alpha1.IsolationWithheld, plan.BudgetExhausted)
	f.await("web-1", v1alpha1.IsolationEnded, reasonRetentionExpired)
	f.await("sick", v1alpha1.IsolationEnded, reasonReleased)
	if sick, err := f.core.Nodes().Get(ctx, "sick", metav1.GetOptions{}); err != nil || sick.Spec.Unschedulable || f.pod("web-1") != nil {
		t.Errorf("the node must be uncordoned, and the expired pod deleted: %+v, %v", sick.Spec, err)
	}
}

func TestALongLogLineCountsOnce(t *testing.T) {
	matches := 0
	matchLines(strings.NewReader(strings.Repeat("OOM ", maxLineBytes)+"\nfine\nOOM\n"), regexp.MustCompile("OOM"), func() { matches++ })
	if matches != 2 {
		t.Errorf("got %d matches, want 2", matches)
	}
}
