package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/lab"
)

// The readiness probe is the closest that Kubernetes allows to Tripod's default of three failures in 1.5 s.
// The toleration removes the five minutes for which Kubernetes waits after it has noticed a dead node.
const isolationWorkload = `apiVersion: v1
kind: Service
metadata: {name: %[1]s}
spec: {type: NodePort, selector: {app: %[1]s}, ports: [{port: 8080}]}
---
%[2]s
metadata: {name: %[1]s}
spec:
  replicas: 3
  selector: %[3]s
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      automountServiceAccountToken: false
      tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 0}]
      containers:
      - name: web
        image: tripod.dev/webapp:v1
        imagePullPolicy: Never
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        readinessProbe: {httpGet: {path: %[4]s, port: 8080}, periodSeconds: 1, failureThreshold: 2, timeoutSeconds: 5}
`

// isolationLab is a new namespace in one cluster, with two workloads of three pods. peer is a ReplicationController,
// which Tripod leaves to Kubernetes.
type isolationLab struct {
	*Fleet
	cluster, namespace string
	api                client.Client
	ours, peer         *webapp.App
	began              time.Time
}

func newIsolationLab(t *testing.T, f *Fleet, cluster string) *isolationLab {
	env, err := webapp.NewEnv(t.Context(), f, f.Lab, 2*time.Minute)
	noError(t, err)
	l := &isolationLab{Fleet: f, cluster: cluster, namespace: fmt.Sprint("faulty-", time.Now().Unix()), api: env.Direct[cluster], began: time.Now()}
	l.ours, l.peer = &webapp.App{Env: env, Namespace: l.namespace, Name: "ours"}, &webapp.App{Env: env, Namespace: l.namespace, Name: "peer"}
	direct := lab.DirectContext(cluster)
	for _, where := range []string{"hub", direct} {
		must(t)(f.Kubectl(t.Context(), nil, "--context", where, "create", "namespace", l.namespace))
		t.Cleanup(func() { drop(t, f, where, "namespace/"+l.namespace) })
	}
	f.direct(t, cluster, "label", "namespace", l.namespace, v1alpha1.LabelHubNamespace+"=true")
	l.apply(t, direct, fmt.Sprintf(isolationWorkload, "ours", "apiVersion: apps/v1\nkind: Deployment", "{matchLabels: {app: ours}}", "/readyz"))
	l.apply(t, direct, fmt.Sprintf(isolationWorkload, "peer", "apiVersion: v1\nkind: ReplicationController", "{app: peer}", "/check"))
	noError(t, errors.Join(l.awaitReady(t.Context(), l.ours), l.awaitReady(t.Context(), l.peer)))
	return l
}

func (l *isolationLab) apply(t *testing.T, where, manifest string) {
	must(t)(l.Kubectl(t.Context(), strings.NewReader(manifest), "--context", where, "-n", l.namespace, "apply", "-f", "-"))
}

func (l *isolationLab) awaitReady(ctx context.Context, app *webapp.App) error {
	return app.Env.Await(ctx, func(ctx context.Context) error { return app.CheckVersions(ctx, l.cluster, webapp.Versions{"v1": 3}) })
}

func (l *isolationLab) isolateWhen(t *testing.T, signature string) {
	l.apply(t, "hub", fmt.Sprintf(`apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: ours}
spec: {isolation: {clusters: [%s], selector: {matchLabels: {app: ours}}, windowSeconds: 1, when: [%s]}}`, l.cluster, signature))
	noError(t, l.awaitIsolationPolicy(t.Context(), l.cluster, l.namespace))
}

// breakPod makes one pod fail, and returns the time from the fault to the last request that failed.
func (l *isolationLab) breakPod(ctx context.Context, app *webapp.App) (*corev1.Pod, time.Duration, error) {
	request, err := app.NodePort(ctx, l.cluster)
	if err := errors.Join(err, l.awaitReady(ctx, app)); err != nil {
		return nil, 0, err
	}
	breaker := request
	breaker.Method, breaker.Path = http.MethodPost, "/break"
	broken := breaker.Send(ctx, 1)[0]
	if broken.Err != nil {
		return nil, 0, broken.Err
	}
	last, passed := broken.Sent, 0
	err = l.awaitEvery(ctx, 20*time.Millisecond, 90*time.Second, "40 requests in a row avoid the broken pod", func(ctx context.Context) (string, error) {
		if result := request.Send(ctx, 1)[0]; result.Status != http.StatusOK {
			last, passed = result.Sent, 0
		} else if passed++; passed == 40 {
			return "", nil
		}
		return "requests to " + app.Name + " still fail", nil
	})
	pod := &corev1.Pod{}
	err = errors.Join(err, l.api.Get(ctx, client.ObjectKey{Namespace: l.namespace, Name: broken.Header.Get(webapp.HeaderPod)}, pod))
	if err == nil && (pod.DeletionTimestamp != nil || pod.Status.ContainerStatuses[0].State.Running == nil || pod.Status.ContainerStatuses[0].RestartCount > 0) {
		err = fmt.Errorf("the process of pod %s did not survive: %+v", pod.Name, pod.Status)
	}
	return pod, last.Sub(broken.Sent), err
}

func awaitIsolation(t *testing.T, f *Fleet, since time.Time, match func(v1alpha1.Isolation) bool) (found v1alpha1.Isolation) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, "the hub lists the isolation", func(ctx context.Context) (string, error) {
		all, err := f.isolationsSince(ctx, since)
		if index := slices.IndexFunc(all, match); index >= 0 {
			found = all[index]
			return "", nil
		}
		return fmt.Sprintf("it has %+v", all), err
	}))
	return found
}

func TestS130AFaultyPodIsIsolatedAndKept(t *testing.T) {
	const rounds = 20
	l := newIsolationLab(t, fleetWithWorkers(t), "north-1")
	l.isolateWhen(t, "{probe: {path: /check, port: 8080, timeoutMillis: 5000}}") // The readiness probe has the same timeout.
	var samples [2][]float64
	group, ctx := errgroup.WithContext(t.Context())
	for n, app := range []*webapp.App{l.ours, l.peer} {
		group.Go(func() error {
			for range rounds {
				pod, took, err := l.breakPod(ctx, app)
				if err == nil && app == l.peer { // Kubernetes does not replace an unready pod.
					err = l.api.Delete(ctx, pod)
				}
				if err != nil {
					return err
				}
				samples[n] = append(samples[n], took.Seconds())
			}
			return nil
		})
	}
	noError(t, group.Wait())
	t.Logf("seconds to the last failed request, with Tripod and with a readiness probe: %.2f", samples)
	noError(t, report.Row{Bench: "isolation/fault-to-last-request/p95", Ours: stats.Percentile(samples[0], 95), Theirs: stats.Percentile(samples[1], 95),
		Peer: "readiness probe, 2 failures 1 s apart", Unit: "s", Better: report.Lower, Rounds: rounds, Goal: new(2.5)}.Print(os.Stdout))
	noError(t, l.await(t.Context(), time.Minute, "two isolated pods are kept", func(ctx context.Context) (string, error) {
		var kept corev1.PodList
		if err := l.api.List(ctx, &kept, client.InNamespace(l.namespace), client.HasLabels{"tripod.dev/isolated"}); err != nil || len(kept.Items) == 2 {
			return "", err
		}
		return fmt.Sprint(len(kept.Items), " are"), nil
	}))
}

// suspendProcess stops a process in all centers while during runs.
func suspendProcess(t *testing.T, f *Fleet, process string, during func()) {
	signalAll := func(kind fault.Kind) {
		for _, c := range f.Lab.Centers() {
			_, err := f.Inject(t.Context(), fault.Fault{Kind: kind, Process: process, Center: c.Name})
			noError(t, err)
		}
	}
	defer signalAll(fault.Cont)
	signalAll(fault.Stop)
	during()
}

func TestS131PodsAreIsolatedWithoutTheHubAndByHand(t *testing.T) {
	l, ctx := newIsolationLab(t, fleetWithWorkers(t), "north-1"), t.Context()
	l.isolateWhen(t, "{log: {pattern: 'request failed'}}")
	suspendProcess(t, l.Fleet, "hub", func() {
		_, _, err := l.breakPod(ctx, l.ours)
		noError(t, err)
	})
	isolation := awaitIsolation(t, l.Fleet, l.began, func(o v1alpha1.Isolation) bool { return o.Status.Reason == "LogMatched" && o.Status.Evidence != "" })
	var evidence corev1.Secret
	noError(t, l.api.Get(ctx, client.ObjectKey{Namespace: l.namespace, Name: isolation.Status.Evidence}, &evidence))
	if !strings.Contains(string(evidence.Data["web.log"]), "request failed") {
		t.Errorf("the evidence lacks the pod's log: %q", evidence.Data)
	}

	noError(t, l.awaitReady(ctx, l.ours))
	pods, err := l.ours.Pods(ctx, l.cluster)
	noError(t, err)
	must(t)(l.Tripodctl(ctx, "isolate", "pod", l.namespace+"/"+pods[0].Name, "--cluster", l.cluster))
	must(t)(l.Tripodctl(ctx, "isolations", "release", l.namespace+"/"+isolation.Name))
	if out := must(t)(l.Tripodctl(ctx, "isolations", "-n", l.namespace)); !strings.Contains(out, pods[0].Name) || !strings.Contains(out, "ReleasedByUser") {
		t.Errorf("the list lacks an isolation:\n%s", out)
	}
}

// untaintControlPlane lets a cluster's first node take any pod until the test ends.
func untaintControlPlane(t *testing.T, f *Fleet, cluster string) {
	const taint = "node-role.kubernetes.io/control-plane:NoSchedule"
	f.direct(t, cluster, "taint", "node", cluster, taint+"-")
	t.Cleanup(func() { f.direct(t, cluster, "taint", "node", cluster, taint) })
}

// enableNodeIsolation lets a cluster's control plane node take the pods of its only worker, and returns that worker.
func enableNodeIsolation(t *testing.T, f *Fleet, cluster string) string {
	ctx, object := context.WithoutCancel(t.Context()), "clusters.tripod.dev/"+cluster
	worker := must(t)(f.Kubectl(ctx, nil, "--context", lab.DirectContext(cluster), "-n", ledger.Namespace, "get", "pod", "ledger-db-0", "-o", "jsonpath={.spec.nodeName}"))
	untaintControlPlane(t, f, cluster)
	t.Cleanup(func() {
		noError(t, errors.Join(f.setSpec(ctx, object, "nodeIsolation", "null"), f.Repair(ctx)))
		f.direct(t, cluster, "uncordon", worker)
	})
	noError(t, errors.Join(f.setSpec(ctx, object, "nodeIsolation", "{}"), f.awaitIsolationPolicy(ctx, cluster, v1alpha1.NamespaceSystem)))
	return worker
}

func TestS132APrimaryLeavesAFaultyNode(t *testing.T) {
	f, ctx := fleetWithWorkers(t), t.Context()
	r, err := failure{}.awaitRoles(ctx, f)
	noError(t, err)
	worker, b := enableNodeIsolation(t, f, r.primary), business(t, f)
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	setDeadlock := func(status string) { // node-problem-detector sends the same patch.
		f.direct(t, r.primary, "patch", "node", worker, "--subresource=status", "-p",
			fmt.Sprintf(`{"status":{"conditions":[{"type":"KernelDeadlock","status":%q,"reason":"DockerHung"}]}}`, status))
	}
	began := time.Now()
	setDeadlock("True")
	defer setDeadlock("False")
	awaitIsolation(t, f, began, func(o v1alpha1.Isolation) bool { return o.Spec.Name == worker && o.Status.IsolatedAt != nil })
	noError(t, f.awaitPromotion(ctx, r, 2*time.Minute))
	t.Logf("the primary left the node after %s", time.Since(began))
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	audit(t, b)
}

func TestS133ADeadNodesPodsAreReplaced(t *testing.T) {
	f, ctx := fleetWithWorkers(t), t.Context()
	r, err := failure{}.awaitRoles(ctx, f)
	noError(t, err)
	l := newIsolationLab(t, f, r.standby)
	worker := enableNodeIsolation(t, f, l.cluster)
	probed := &metav1.MicroTime{Time: time.Now().Add(5 * time.Second)} // The agent must have reached the node once.
	noError(t, f.await(ctx, time.Minute, "the worker renews its Lease, which is the worst time to fail", func(ctx context.Context) (string, error) {
		var lease coordinationv1.Lease
		if err := l.api.Get(ctx, client.ObjectKey{Namespace: corev1.NamespaceNodeLease, Name: worker}, &lease); err != nil || probed.Before(lease.Spec.RenewTime) {
			return "", err
		}
		return "it has not", nil
	}))
	effect, err := f.Inject(ctx, fault.Fault{Kind: fault.PowerOffNode, Node: worker})
	noError(t, err)
	rescheduled := func(app *webapp.App) float64 {
		noError(t, f.await(ctx, 2*time.Minute, "the pods of "+app.Name+" are scheduled on the other node", func(ctx context.Context) (string, error) {
			pods, err := app.Pods(ctx, l.cluster)
			if pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool { return p.Spec.NodeName != l.cluster }); len(pods) == 3 {
				return "", err
			}
			return fmt.Sprint(len(pods), " are"), err
		}))
		return time.Since(effect.Wall).Seconds()
	}
	row := report.Row{Bench: "isolation/dead-node-to-replacements", Ours: rescheduled(l.ours), Theirs: rescheduled(l.peer),
		Peer: "node controller, tolerationSeconds 0", Unit: "s", Better: report.Lower, Goal: new(15.0)}
	noError(t, row.Print(os.Stdout))
	if row.Ours > row.Theirs-5 {
		t.Error("the pods were not replaced before Kubernetes' node controller acted")
	}
	awaitIsolation(t, f, l.began, func(o v1alpha1.Isolation) bool { return o.Spec.Name == worker && o.Status.Reason == "NodeUnreachable" })
}

func TestS134ASharedOutageIsolatesNothing(t *testing.T) {
	f, ctx := fleetWithWorkers(t), context.WithoutCancel(t.Context())
	env, err := webapp.NewEnv(ctx, f, f.Lab, time.Minute)
	noError(t, err)
	api := &webapp.App{Env: env, Namespace: ledger.Namespace, Name: "ledger-api"}
	awaitReadiness := func(ready bool) (count int) {
		noError(t, f.await(ctx, 2*time.Minute, fmt.Sprint("the readiness of all API pods is ", ready), func(ctx context.Context) (string, error) {
			first, err1 := api.Pods(ctx, "north-1")
			second, err2 := api.Pods(ctx, "north-2")
			count = len(first) + len(second)
			for _, pod := range slices.Concat(first, second) {
				if webapp.Ready(&pod) != ready {
					return "that of " + pod.Name + " is not", nil
				}
			}
			return "", errors.Join(err1, err2)
		}))
		return count
	}
	awaitReadiness(true)
	t.Cleanup(func() {
		noError(t, errors.Join(f.setSpec(ctx, "applications.tripod.dev/ledger", "isolation", "null"),
			f.setSpec(ctx, "applications.tripod.dev/ledger", "failover", `{"primaryFailure": {"unresponsiveSeconds": null}}`),
			f.setSpec(ctx, "clusters.tripod.dev/north-1", "nodeIsolation", "null"), f.setSpec(ctx, "clusters.tripod.dev/north-2", "nodeIsolation", "null")))
	})
	began, row := time.Now(), report.Row{Bench: "isolation/shared-database-stops", Peer: "readiness probe of the same path"}
	// By default, the hub would act on the stopped primary before the readiness probes have failed.
	noError(t, f.setSpec(ctx, "applications.tripod.dev/ledger", "failover", `{"primaryFailure": {"unresponsiveSeconds": 300}}`))
	noError(t, f.enableIsolation(ctx))
	suspendProcess(t, f, "postgres", func() {
		row.Theirs = float64(awaitReadiness(false))
		awaitIsolation(t, f, time.Time{}, func(o v1alpha1.Isolation) bool {
			return o.Namespace == ledger.Namespace && o.Status.Reason == "Widespread"
		})
	})
	awaitReadiness(true)
	noError(t, f.outlive(ctx, 5*time.Second)) // The hub reads the agents' records every 2 s.
	noError(t, f.checkNoIsolation(ctx, began, row, os.Stdout))
}
