package controller_test

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestEvacuateDeletesNeitherAPrimaryNorTheLastSynchronousStandby(t *testing.T) {
	h := newHub(t)
	h.start()
	for _, name := range []string{"n1", "n2", "n3"} {
		h.cluster(name, "north")
	}
	pods := api(1).Spec
	name := metav1.ObjectMeta{Namespace: "pay", Name: "db"}
	h.create(&appsv1.StatefulSet{ObjectMeta: name, Spec: appsv1.StatefulSetSpec{Selector: pods.Selector, Template: pods.Template}})
	h.create(&v1alpha1.Placement{ObjectMeta: name,
		Spec: v1alpha1.PlacementSpec{Resources: []v1alpha1.ResourceSelector{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"}}}})
	d := &v1alpha1.Dataset{ObjectMeta: name,
		Spec: v1alpha1.DatasetSpec{Driver: "postgresql", Members: []v1alpha1.DatasetMember{{Cluster: "n1"}, {Cluster: "n2"}, {Cluster: "n3"}}}}
	h.create(d)
	h.create(api(3))
	h.create(ledger())
	roles := func(syncSet ...string) {
		d.Status = v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: syncSet[0], SyncSet: syncSet}
		if err := h.client.Status().Update(t.Context(), d); err != nil {
			t.Fatal(err)
		}
	}
	stays := func(why string) {
		t.Helper()
		h.within("the database stays because "+why, func() (bool, any) {
			c := meta.FindStatusCondition(h.placement("db").Status.Conditions, v1alpha1.ConditionNotice)
			return c != nil && strings.Contains(c.Message, why), fmt.Sprint(c, h.placement("db").Status.ClusterNames)
		})
		h.shares("db", "n1=all n2=all n3=all")
		h.tombstones("api@n1")
	}
	roles("n1", "n2")
	h.shares("db", "n1=all n2=all n3=all")
	h.shares("ledger", "n1=1 n2=1 n3=1")

	taint := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"taints":[{"key":"works","effect":"Evacuate"}]}}`))
	if err := h.client.Patch(t.Context(), &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}, taint); err != nil {
		t.Fatal(err)
	}
	stays("the cluster runs the primary of dataset pay/db")
	roles("n2")
	stays("the cluster runs the synchronous standby of dataset pay/db")
	roles("n2", "n3")
	h.shares("db", "n2=all n3=all")
	h.tombstones("api@n1", "db@n1")
}
