package controller_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// textJournal keeps unsigned entries in the status.
type textJournal struct{}

func (textJournal) Append(o *v1alpha1.ReleaseOrder, _ time.Time, entries ...releaseorder.Entry) error {
	for _, entry := range entries {
		o.Status.Evidence.Records++
		o.Status.Evidence.Recent += fmt.Sprintln(entry.Subject, entry.Text)
	}
	return nil
}

func (textJournal) Archive(context.Context, *v1alpha1.ReleaseOrder) (bool, error) { return false, nil }

type stubAnalyzer struct {
	failing    atomic.Bool
	migrations atomic.Int32
}

func (a *stubAnalyzer) Measure(context.Context, releaseorder.Task, v1alpha1.ReleaseCheck, releaseorder.Pods, releaseorder.Pods) v1alpha1.Measurement {
	if a.failing.Load() {
		return v1alpha1.Measurement{Result: v1alpha1.MeasurementFailed}
	}
	return v1alpha1.Measurement{Result: v1alpha1.MeasurementPassed}
}

func (a *stubAnalyzer) Migrate(context.Context, releaseorder.Task, v1alpha1.ReleaseMigration) v1alpha1.Measurement {
	a.migrations.Add(1)
	return v1alpha1.Measurement{Result: v1alpha1.MeasurementPassed}
}

func (a *stubAnalyzer) Cancel(context.Context, releaseorder.Task, v1alpha1.ReleaseMigration) v1alpha1.Measurement {
	return v1alpha1.Measurement{Result: v1alpha1.MeasurementPassed}
}

func withPods(s *agentv1.AppliedStatus) {
	for _, o := range s.Objects {
		if o.Key.Kind == "Deployment" {
			o.PodUpdate = &agentv1.PodUpdateStatus{Replicas: 2, Base: &agentv1.PodSet{Selector: "v=1", Ready: 2}, Candidate: &agentv1.PodSet{Selector: "v=2", Ready: 1}}
		}
	}
}

func (h *hub) createOrder(name, spec string) *v1alpha1.ReleaseOrder {
	h.t.Helper()
	o := &v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}}
	if err := yaml.UnmarshalStrict([]byte(spec), &o.Spec); err != nil {
		h.t.Fatal(err)
	}
	o.Spec.Applications[0].Digest = h.placement("ledger").Status.Release.Revision(2).Digest
	h.create(o)
	return o
}

// orderSays waits until an order's phase, reason and message contain a text, while some clusters report health.
func (h *hub) orderSays(o *v1alpha1.ReleaseOrder, text string, healthy ...string) {
	h.t.Helper()
	h.within("order "+o.Name+" says "+text, func() (bool, any) {
		for _, cluster := range healthy {
			h.report(cluster, withPods)
		}
		o.Status = v1alpha1.ReleaseOrderStatus{}
		err := h.client.Get(h.t.Context(), client.ObjectKeyFromObject(o), o)
		found := err == nil && strings.Contains(fmt.Sprintln(o.Status.Phase, o.Status.Reason, o.Status.Message), text)
		if !found && o.Status.Finished() {
			h.t.Fatalf("order %s ended without saying %q:\n%s", o.Name, text, o.Status.Evidence.Recent)
		}
		return found, o.Status
	})
}

func TestAnOrderRollsBackAndAQueuedOrderReleases(t *testing.T) {
	h, analyzer := newHub(t), &stubAnalyzer{}
	h.analyzer = analyzer
	stop := h.start()
	h.cluster("n1", "north")
	p, deployment := ledger(), api(2)
	p.Spec.Resources = append(p.Spec.Resources, v1alpha1.ResourceSelector{APIVersion: "apps/v1", Kind: "Deployment", Name: "worker"})
	p.Spec.Release = &v1alpha1.ReleasePolicy{Trigger: v1alpha1.ReleaseManual, DebounceSeconds: 1, Pods: &v1alpha1.PodUpdatePolicy{}}
	deployment.Spec.Template.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{
		{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: "used"}}},
	}
	window := &v1alpha1.FreezeWindow{ObjectMeta: metav1.ObjectMeta{Name: "year-end"}, Spec: v1alpha1.FreezeWindowSpec{Reason: "closing"}}
	for _, object := range []client.Object{deployment, settings("used"), p, window} {
		h.create(object)
	}
	h.releasedRevision(1)
	h.patch(settings("used"), `{"data":{"k":"changed"}}`)
	h.create(settings("added"))
	worker := api(2)
	worker.Name = "worker"
	h.create(worker)
	h.released("AwaitingRelease")
	h.requestRelease(2)
	h.released("too old to drain pods")
	upgrade := client.RawPatch(types.MergePatchType, []byte(`{"status":{"agent":{"features":["PodUpdates"]}}}`))
	if err := h.client.Status().Patch(t.Context(), &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}, upgrade); err != nil {
		t.Fatal(err)
	}

	first := h.createOrder("first", `{applications: [{name: ledger, revision: 2, migrations: [{name: schema, job: {image: i}}]}],
  stages: [{name: beta, canary: {}, soakSeconds: 0, onSuccess: Pause}],
  checks: [{name: errors, http: {port: 80}, periodSeconds: 1, successThreshold: 1, failureThreshold: 1}]}`)
	second := h.createOrder("second", `{applications: [{name: ledger, revision: 2}], stages: [{name: all, soakSeconds: 0, approval: {required: 1}}]}`)
	h.orderSays(second, "ReleaseQueued")
	h.orderSays(first, "ReleaseFrozen", "n1")
	h.deleteObject(window)
	h.orderSays(first, "has not confirmed the update") // The last report has the stamp from before the canary.
	update := h.state("n1", "added used api", "").Objects[2].GetPodUpdate()
	if len(update.GetConfigCopies()) != 1 || !strings.Contains(string(update.GetCandidateTemplate()), `"tripod.dev/config-revision":"2"`) {
		t.Errorf("the canary lacks the changed configuration: %v", update)
	}
	stop()
	h.start()
	h.orderSays(first, "PausedAfterStage", "n1")
	h.patch(deployment, `{"spec":{"replicas":3}}`)
	h.deploys("n1", "3 i")
	analyzer.failing.Store(true)
	h.orderSays(first, "Failed AnalysisFailed", "n1")
	if count := analyzer.migrations.Load(); count != 1 {
		t.Errorf("the migration ran %d times", count)
	}

	h.orderSays(second, "ApprovalRequired", "n1")
	h.state("n1", "used api", "")
	decision := &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{Name: "ann"}, Spec: v1alpha1.ApprovalSpec{
		Run: releaseorder.ResourceName(second), RunUID: second.UID, Step: "all", Digest: second.Status.Digest, Decision: v1alpha1.DecisionApprove, Approver: "ann",
	}}
	h.create(decision)
	h.orderSays(second, "Succeeded", "n1")
	if replicas := second.Status.Applications[0].Clusters[0].Replicas; replicas != 4 {
		t.Errorf("the order measures %d replicas, want those of the changed and the added workload", replicas)
	}
	h.releasedRevision(2)
	h.delivers(`"tripod.dev/config-revision":"2"`)
	h.deleteObject(second)
	h.within("the order's Approval is deleted", func() (bool, any) {
		err := h.client.Get(t.Context(), client.ObjectKeyFromObject(decision), decision)
		return apierrors.IsNotFound(err), err
	})
}
