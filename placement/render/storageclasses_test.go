package render_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/render"
)

func TestAClaimGetsTheClassThatServesItsClassInTheCluster(t *testing.T) {
	claim := read(t, "testdata/claim.yaml")
	claim.Object["spec"].(map[string]any)["storageClassName"] = "fast"
	cluster := &v1alpha1.Cluster{Spec: v1alpha1.ClusterSpec{StorageClasses: v1alpha1.StorageClasses{{Name: "fast", Local: "ceph-ssd"}}}}
	manifest, err := render.Render(claim, render.Target{Cluster: placement.ClusterFrom(cluster)})
	if err != nil {
		t.Fatal(err)
	}
	for object, want := range map[*unstructured.Unstructured]string{manifest: "ceph-ssd", claim: "fast"} {
		if got, _, _ := unstructured.NestedString(object.Object, "spec", "storageClassName"); got != want {
			t.Errorf("the class is %q, want %q", got, want)
		}
	}
}
