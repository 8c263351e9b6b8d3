package controller

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
	"tripod.dev/tripod/test/exhaustive"
)

func TestACustomResourceWithADatasetsNameIsStaged(t *testing.T) {
	exhaustive.Only(t)
	d := v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{}}}}
	d.Name = "shop"
	b := &placementState{staging: &staging{datasets: &v1alpha1.DatasetList{Items: []v1alpha1.Dataset{d}}}}
	for group, want := range map[string]bool{"": true, "serving.knative.dev": false} {
		if got := new(revisionStore).isExempt(b, delta.ID{Group: group, Kind: "Service", Namespace: "pay", Name: "shop"}); got != want {
			t.Errorf("the Service of group %q is exempt: %t, want %t", group, got, want)
		}
	}
	for name, want := range map[string]bool{"shop": true, "other": false} {
		fate := b.staging.keepingData(v1alpha1.TemplateReference{APIVersion: "postgresql.cnpg.io/v1", Kind: "Cluster", Namespace: "pay", Name: name})
		if kept := fate.Stays != ""; kept != want {
			t.Errorf("a rollback keeps the custom resource %s: %t, want %t", name, kept, want)
		}
	}
}
