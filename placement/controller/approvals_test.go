package controller_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func (h *hub) requireApprovals() {
	h.patch(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay"}}, fmt.Sprintf(`{"metadata":{"annotations":{%q:"1"}}}`, v1alpha1.AnnotationRequiredApprovals))
}

// newHubWithApprovals has the cluster n1, and requires approvals in the namespace pay.
func newHubWithApprovals(t *testing.T) *hub {
	exhaustive.Only(t)
	t.Parallel()
	h := newHub(t)
	h.analyzer, h.handOver = &stubAnalyzer{}, time.Minute
	h.requireApprovals()
	h.cluster("n1", "north")
	upgrade := client.RawPatch(types.MergePatchType, []byte(`{"status":{"agent":{"features":["PodUpdates"]}}}`))
	if err := h.client.Status().Patch(t.Context(), &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}, upgrade); err != nil {
		t.Fatal(err)
	}
	h.start()
	return h
}

func stagedForOrders(name string) *v1alpha1.Placement {
	p := manuallyStaged(name)
	p.Spec.Resources[0] = v1alpha1.ResourceSelector{APIVersion: "batch/v1", Kind: "Job", Name: "migrate"}
	p.Spec.Release.Pods = &v1alpha1.PodUpdatePolicy{}
	return p
}

// orderRevision waits for a revision, and starts its release. The override stands in for an approval.
func (h *hub) orderRevision(placement string, number int64) *v1alpha1.ReleaseOrder {
	h.t.Helper()
	var stored *v1alpha1.PlacementRevision
	h.within(fmt.Sprint("revision ", number, " is stored"), func() (bool, any) {
		status := h.placement(placement).Status
		stored = status.Release.Revision(number)
		return stored != nil, status
	})
	o := &v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", GenerateName: "order-"}, Spec: v1alpha1.ReleaseOrderSpec{
		Applications: []v1alpha1.ReleaseApplication{{Name: placement, Revision: number, Digest: stored.Digest}}, Override: v1alpha1.OverrideBreakGlass, Reason: "test",
	}}
	h.create(o)
	return o
}

func (h *hub) migrationHook(image string) *unstructured.Unstructured {
	job := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(`{apiVersion: batch/v1, kind: Job, metadata: {namespace: pay, name: migrate, annotations: {helm.sh/hook: pre-upgrade}},
  spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: `+image+`}]}}}}`), job); err != nil {
		h.t.Fatal(err)
	}
	return job
}

func (h *hub) deleteHook() {
	if err := h.client.Delete(h.t.Context(), h.migrationHook("any"), client.PropagationPolicy(metav1.DeletePropagationBackground)); err != nil {
		h.t.Fatal(err)
	}
}

// withholds fails if a manifest for cluster n1 contains a text now.
func (h *hub) withholds(text string) {
	h.t.Helper()
	if slices.ContainsFunc(h.states.State("n1").Objects, func(o *agentv1.DesiredObject) bool { return strings.Contains(string(o.Manifest), text) }) {
		h.t.Fatalf("cluster n1 gets %s", text)
	}
}

// abort rolls an order back, and fails if cluster n1 gets a text meanwhile.
func (h *hub) abort(o *v1alpha1.ReleaseOrder, forbidden string) {
	h.t.Helper()
	h.patch(o, `{"spec":{"control":{"state":"Aborted"}}}`)
	h.within("the order has ended", func() (bool, any) {
		h.withholds(forbidden)
		h.report("n1", withPods)
		status := h.placement("ledger").Status.Release
		return status.Order == nil, status
	})
	h.withholds(forbidden)
}

func TestAHookRunsWithItsRevisionAndNeverInARollback(t *testing.T) {
	h := newHubWithApprovals(t)
	for _, object := range []client.Object{settings("app"), h.migrationHook("first-migration"), stagedForOrders("ledger")} {
		h.create(object)
	}
	h.released(v1alpha1.ReasonApprovalRequired)
	h.state("n1", "", "")
	h.orderSays(h.orderRevision("ledger", 2), "Succeeded", "n1")
	h.delivers("first-migration")

	// Helm replaces the Job, and that release is rolled back.
	h.deleteHook()
	h.create(h.migrationHook("second-migration"))
	o := h.orderRevision("ledger", 3)
	h.delivers("second-migration")
	h.abort(o, "first-migration")
	h.orderSays(h.orderRevision("ledger", 3), "Succeeded", "n1")
	h.delivers("second-migration")

	// Helm deletes the finished Job, and that release is rolled back.
	h.deleteHook()
	h.patch(settings("app"), `{"data":{"k":"next"}}`)
	o = h.orderRevision("ledger", 4)
	h.delivers("next")
	h.abort(o, "second-migration")

	h.requestRelease(2)
	h.within("the rollback succeeds", func() (bool, any) {
		h.withholds("migration")
		h.report("n1")
		status := h.placement("ledger").Status.Release
		return status.StableRevision == 2, status
	})
	h.withholds("migration")
}

func TestARenamedPlacementKeepsItsObjectsUntilItsSuccessorIsApproved(t *testing.T) {
	h := newHubWithApprovals(t)
	h.create(settings("app"))
	h.create(stagedForOrders("old"))
	h.orderSays(h.orderRevision("old", 2), "Succeeded", "n1")

	h.patch(settings("app"), `{"data":{"k":"unapproved"}}`)
	h.create(stagedForOrders("ledger"))
	h.deleteObject(stagedForOrders("old"))
	h.released(v1alpha1.ReasonApprovalRequired)
	h.state("n1", "app", "")
	h.withholds("unapproved")
	h.requestRelease(2) // The controller refuses what admission would refuse.
	h.released("ReleaseFailed")
	h.withholds("unapproved")

	h.orderSays(h.orderRevision("ledger", 2), "Succeeded", "n1")
	h.within("the old Placement is gone", func() (bool, any) { return h.placement("old").UID == "", h.placement("old").Status })
	h.state("n1", "app", "")
	h.delivers("unapproved")
}

func TestAnEarlierExclusionMakesNoUnapprovedEditABaseline(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	other, witness, unreleased := ledger(), manuallyStaged("witness"), api(1)
	other.Name, other.Spec.Resources = "other", other.Spec.Resources[1:]
	other.Spec.Resources[0].LabelSelector.MatchLabels["app"] = "other"
	for _, object := range []client.Object{settings("app"), settings("moved"), manuallyStaged("ledger"), other} {
		h.create(object)
	}
	h.releasedRevision(1)
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Release.DebounceSeconds = 3600 })
	h.patch(settings("moved"), `{"metadata":{"labels":{"app":"other"}}}`)
	h.within("the object is excluded", func() (bool, any) {
		status := h.placement("ledger").Status.Release
		return status.Excluded["ConfigMap/moved"] == 1, status
	})

	h.requireApprovals()
	unreleased.Name, witness.Spec.Resources = "unreleased", witness.Spec.Resources[:1]
	witness.Spec.Resources[0].Name = unreleased.Name
	h.create(unreleased)
	h.create(witness)
	h.within("the controller applies the setting", func() (bool, any) {
		status := h.placement("witness").Status.Release
		return status != nil && status.LatestRevision == 2, status
	})
	h.patch(settings("moved"), `{"metadata":{"labels":{"app":"ledger"}},"data":{"k":"unapproved"}}`)
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Release.DebounceSeconds = 1 })
	h.released(v1alpha1.ReasonApprovalRequired)
	h.within("the object returns", func() (bool, any) {
		objects := h.states.State("n1").Objects
		return len(objects) == 2 && objects[0].Placement == "pay/ledger" && objects[1].Placement == "pay/ledger", objects
	})
	h.withholds("unapproved")
}

func TestNoAnnotationExemptsADeploymentFromItsRevision(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	p := manuallyStaged("ledger")
	p.Spec.Resources[0].Name, p.Spec.Resources[0].LabelSelector = "", &metav1.LabelSelector{}
	h.create(api(1))
	h.create(p)
	h.releasedRevision(1)
	for name, key := range map[string]string{"hook": "helm.sh/hook", "protect": v1alpha1.AnnotationCreatedBy} {
		second := api(1)
		second.Name, second.Annotations = name, map[string]string{key: name}
		h.create(second)
	}
	h.released("AwaitingRelease")
	h.state("n1", "api", "")
}
