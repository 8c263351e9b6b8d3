package apiserver

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func testWhatADatabaseNeeds(t *testing.T, h *hub) {
	ctx, api := t.Context(), h.typed(t, h.admin())
	made := func(text string) client.Object {
		o := object(t, "{"+text+"}")
		succeeds(t, api.Create(ctx, o))
		return o
	}
	const ours, places = "apiVersion: tripod.dev/v1alpha1, kind: ", "spec: {resources: [{apiVersion: apps/v1, kind: StatefulSet, name: pg}]}"
	needed := map[client.Object]string{}
	for _, o := range [][2]string{
		{"apiVersion: v1, kind: Namespace, metadata: {name: kept}", "annotate dset db"},
		{"apiVersion: v1, kind: Secret, metadata: {namespace: kept, name: db-credentials}", "annotate dset db"},
		{ours + "Cluster, metadata: {name: kept-1}, spec: {region: r, center: c}", "First move the primary with tripodctl switchover"},
		{ours + "Cluster, metadata: {name: kept-2}, spec: {region: r, center: c}", "from spec.members"},
		{ours + "Placement, metadata: {namespace: kept, name: db}, " + places, "KeepAll"},
		{ours + "Dataset, metadata: {namespace: kept, name: db}, spec: {driver: postgresql, members: [{cluster: kept-1, " +
			"parameters: {statefulSet: pg}}, {cluster: kept-2}]}", "annotate dset db"},
	} {
		needed[made(o[0])] = o[1]
	}
	allGo := func() {
		t.Helper()
		for o := range needed {
			succeeds(t, api.Delete(ctx, o, client.DryRunAll))
		}
	}
	d, p, key := &v1alpha1.Dataset{}, &v1alpha1.Placement{}, client.ObjectKey{Namespace: "kept", Name: "db"}
	succeeds(t, api.Get(ctx, key, p))
	p.Status.Placed = []v1alpha1.PlacedTemplate{{TemplateReference: v1alpha1.TemplateReference{APIVersion: "apps/v1",
		Kind: "StatefulSet", Namespace: "kept", Name: "pg"}}}
	succeeds(t, h.typed(t, h.server.Loopback()).Status().Update(ctx, p))
	stands := func(run string) {
		succeeds(t, api.Get(ctx, key, d))
		d.Status = v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: "kept-1", Epoch: 1, Run: run}
		succeeds(t, h.server.Statuses().Update(ctx, d))
	}
	allGo() // no database has run yet

	stands("")
	for o, want := range needed {
		forbiddenFor(t, o.GetObjectKind().GroupVersionKind().Kind, api.Delete(ctx, o), want)
	}
	forbiddenFor(t, "all datasets", api.DeleteAllOf(ctx, d, client.InNamespace("kept")), "annotate dset db")
	less := d.DeepCopy()
	less.Spec.Members = less.Spec.Members[1:]
	forbiddenFor(t, "the primary's member", api.Update(ctx, less), "First move the primary with tripodctl switchover")
	less.Spec.Members = d.Spec.Members[:1]
	succeeds(t, api.Update(ctx, less, client.DryRunAll))
	succeeds(t, api.Delete(ctx, made("apiVersion: v1, kind: Secret, metadata: {namespace: kept, name: other}")))
	succeeds(t, api.Delete(ctx, made("apiVersion: v1, kind: Namespace, metadata: {name: kep}")))
	heir := made(ours + "Placement, metadata: {namespace: kept, name: renamed}, " + places)
	succeeds(t, api.Delete(ctx, p, client.DryRunAll))
	succeeds(t, api.Delete(ctx, heir))

	d.Annotations = map[string]string{v1alpha1.AnnotationRetire: "true"}
	succeeds(t, api.Update(ctx, d))
	stands("moving")
	forbiddenFor(t, "under a run", api.Delete(ctx, d), "tripodctl run moving")
	stands("")
	allGo()
}
