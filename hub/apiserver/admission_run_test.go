package apiserver

import (
	"context"
	"fmt"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func succeeds(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func forbiddenFor(t *testing.T, what string, err error, want string) {
	t.Helper()
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want a refusal with %q", what, err, want)
	}
}

// standing has the hub make a run with a status, given in YAML.
func (h *hub) standing(t *testing.T, run *v1alpha1.RecoveryRun, status string) *v1alpha1.RecoveryRun {
	t.Helper()
	succeeds(t, h.typed(t, h.server.Loopback()).Create(t.Context(), run))
	h.reaches(t, run, status)
	return run
}

// reaches writes a run's status as the engine does.
func (h *hub) reaches(t *testing.T, run *v1alpha1.RecoveryRun, status string) {
	t.Helper()
	succeeds(t, yaml.UnmarshalStrict([]byte("{"+status+"}"), &run.Status))
	succeeds(t, h.server.Statuses().Update(t.Context(), run))
}

// datasetNames makes a dataset whose role change belongs to the run.
func (h *hub) datasetNames(t *testing.T, run *v1alpha1.RecoveryRun) {
	t.Helper()
	d := &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: run.Spec.Application.Namespace, Name: run.Name},
		Spec: v1alpha1.DatasetSpec{Driver: "postgresql", Members: []v1alpha1.DatasetMember{{Cluster: "north"}}}}
	succeeds(t, h.typed(t, h.admin()).Create(t.Context(), d))
	d.Status.Run = run.Name
	succeeds(t, h.server.Statuses().Update(t.Context(), d))
}

func metadataPatch(fields string) client.Patch {
	return client.RawPatch(types.MergePatchType, []byte(`{"metadata":{`+fields+`}}`))
}

func testRunsUnderWay(t *testing.T, h *hub) {
	person, collector := h.typed(t, h.admin()), h.typed(t, h.server.Loopback())
	kept := func(what string, run *v1alpha1.RecoveryRun) {
		t.Helper()
		want := "tripodctl run " + run.Name
		forbiddenFor(t, what+", by a person", person.Delete(t.Context(), run), want)
		forbiddenFor(t, what+", by the hub's own client", collector.Delete(t.Context(), run), want)
		forbiddenFor(t, what+", with others", person.DeleteAllOf(t.Context(), run, client.MatchingFields{"metadata.name": run.Name}), want)
	}
	for i, status := range []string{"phase: Fencing", "phase: Paused, resumePhase: Promoting", "phase: Drilling",
		"phase: Waves", "phase: Preflight, steps: [{name: hook.ask}]"} {
		kept(status, h.standing(t, testRun(fmt.Sprint("under-way-", i)), status))
	}
	behind := h.standing(t, testRun("journal-behind"), "phase: Preflight")
	h.datasetNames(t, behind)
	kept("a run that a dataset names", behind)
	h.reaches(t, behind, "phase: Aborted")
	succeeds(t, person.Delete(t.Context(), behind))
	for _, status := range []string{"", "phase: AwaitingApproval", "phase: Paused, resumePhase: Preflight", "phase: Completed", "phase: Aborted"} {
		succeeds(t, person.Delete(t.Context(), h.standing(t, testRun("not-under-way"), status)))
	}
}

func testRunsOfAParent(t *testing.T, h *hub) {
	api := h.typed(t, h.admin())
	parent := h.standing(t, testRun("parent"), "phase: Waves")
	child := func(name string, uid types.UID) *v1alpha1.RecoveryRun {
		run := testRun(name)
		run.Spec.Parent, run.Spec.ParentUID = parent.Name, uid
		return h.standing(t, run, "phase: Completed")
	}
	own := child("child", parent.UID)
	forbiddenFor(t, "a child", api.Delete(t.Context(), own), "tripodctl run parent")
	forbiddenFor(t, "a child that an older hub made", api.Delete(t.Context(), child("older-child", "")), "tripodctl run parent")
	succeeds(t, api.Delete(t.Context(), child("child-of-a-namesake", "another")))
	h.reaches(t, parent, "phase: Completed")
	succeeds(t, api.Delete(t.Context(), own))
}

func testRunsWithFinalizers(t *testing.T, h *hub) {
	api := h.typed(t, h.admin())
	run := testRun("finalized")
	run.Finalizers = []string{"example.com/later"}
	succeeds(t, api.Delete(t.Context(), h.standing(t, run, "")))
	succeeds(t, api.Get(t.Context(), client.ObjectKeyFromObject(run), run))
	h.reaches(t, run, "phase: Promoting")
	forbiddenFor(t, "the last finalizer", api.Patch(t.Context(), run, metadataPatch(`"finalizers":null`)), "in progress")
	h.reaches(t, run, "phase: Completed")
	succeeds(t, api.Patch(t.Context(), run, metadataPatch(`"finalizers":null`)))
}

func testOwnersOfRuns(t *testing.T, h *hub) {
	apply(t, in(h.admin(), rbacv1.SchemeGroupVersion.WithResource("clusterrolebindings"), ""),
		"{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: olga}, roleRef: {kind: ClusterRole, name: '"+
			RoleOperator+"'}, subjects: [{kind: User, name: olga}]}", "test")
	api := h.typed(t, h.as("olga"))
	eventually(t, "olga is an operator", func(ctx context.Context) string {
		if err := api.List(ctx, &v1alpha1.RecoveryRunList{}); err != nil {
			return err.Error()
		}
		return ""
	})
	const gone = `"ownerReferences":[{"apiVersion":"v1","kind":"Namespace","name":"gone","uid":"1"}]`
	owner := h.standing(t, testRun("ended"), "phase: Completed")
	forbiddenFor(t, "an owner for a run that has ended", api.Patch(t.Context(), owner, metadataPatch(gone)), "ownerReferences")
	run := testRun("owned")
	run.OwnerReferences = []metav1.OwnerReference{{APIVersion: v1alpha1.GroupVersion.String(), Kind: "RecoveryRun", Name: owner.Name, UID: owner.UID}}
	forbiddenFor(t, "an order with an owner", api.Create(t.Context(), run), "ownerReferences")
	succeeds(t, h.typed(t, h.admin()).Create(t.Context(), run))
	succeeds(t, api.Patch(t.Context(), run, metadataPatch(`"labels":{"seen":"yes"}`)))
	forbiddenFor(t, "another owner", api.Patch(t.Context(), run, metadataPatch(gone)), "ownerReferences")
	succeeds(t, api.Patch(t.Context(), run, metadataPatch(`"ownerReferences":null`)))
}

func testWhatARunNeeds(t *testing.T, h *hub) {
	api := h.typed(t, h.admin())
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "needed"}}
	succeeds(t, api.Create(t.Context(), app))
	run := h.standing(t, testRun("needed"), "phase: AwaitingApproval")
	succeeds(t, api.Delete(t.Context(), app, client.DryRunAll))
	h.reaches(t, run, "phase: Promoting")
	forbiddenFor(t, "the application", api.Delete(t.Context(), app), "tripodctl run needed")
	forbiddenFor(t, "all applications", api.DeleteAllOf(t.Context(), app, client.InNamespace("default")), "tripodctl run needed")
	crds := in(h.admin(), apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions"), "")
	dry := metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}
	for _, crd := range []string{"recoveryruns.tripod.dev", "applications.tripod.dev"} {
		forbiddenFor(t, crd, crds.Delete(t.Context(), crd, dry), "in progress")
		forbiddenFor(t, crd+" with others", crds.DeleteCollection(t.Context(), dry, metav1.ListOptions{FieldSelector: "metadata.name=" + crd}), "in progress")
	}
	h.reaches(t, run, "phase: Completed")
	succeeds(t, api.Delete(t.Context(), app))
}
