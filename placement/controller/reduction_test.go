package controller_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAPlacementShrinksWhileACenterIsLost(t *testing.T) {
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	h.cluster("s1", "south") // The Placement has no pods there.
	p := ledger()
	p.Spec.WhileCenterLost = &v1alpha1.Reduction{ReplicasPercent: 30}
	h.create(api(4))
	h.create(p)
	want := func(want string) {
		t.Helper()
		h.within(want, func() (bool, any) {
			var manifest unstructured.Unstructured
			c := meta.FindStatusCondition(h.placement("ledger").Status.Conditions, v1alpha1.ConditionReduced)
			if err := manifest.UnmarshalJSON(h.state("n1", "api", "").Objects[0].Manifest); err != nil || c == nil {
				return false, err
			}
			replicas, _, _ := unstructured.NestedInt64(manifest.Object, "spec", "replicas")
			got := fmt.Sprint(c.Reason, " ", replicas)
			return got == want, got
		})
	}
	want("NoCenterLost 4")
	h.lease("s1", metav1.ConditionFalse)
	want("CenterLost 2")
	h.lease("s1", metav1.ConditionUnknown) // A new leader has not heard from it yet.
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.WhileCenterLost.ReplicasPercent = 0 })
	want("CenterLost 0")
	h.lease("s1", metav1.ConditionTrue)
	want("NoCenterLost 4")

	h.create(&v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db"}, Spec: v1alpha1.DatasetSpec{Driver: "postgresql",
		Members: []v1alpha1.DatasetMember{{Cluster: "n1"}, {Cluster: "s1"}}}})
	h.create(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: v1alpha1.CredentialsSecretOf("db", nil)}})
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) {
		s.Resources = append(s.Resources, v1alpha1.ResourceSelector{APIVersion: "v1", Kind: "Secret", LabelSelector: &metav1.LabelSelector{}})
	})
	h.lease("s1", metav1.ConditionFalse)
	h.within("a database is not reduced", func() (bool, any) {
		status := h.placement("ledger").Status
		return meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionReduced).Reason == v1alpha1.ReasonRunsDatabase &&
			status.Decisions[0].ReducedToPercent == nil, status
	})
}
