package placements

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestOnlyWhatNothingPlacesIsLeftBehind(t *testing.T) {
	object := func(cluster, name string, change ...func(*unstructured.Unstructured)) unstructured.Unstructured {
		o := unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "PersistentVolumeClaim"}}
		o.SetNamespace("pay")
		o.SetName(name)
		o.SetAnnotations(map[string]string{v1alpha1.AnnotationCluster: cluster, v1alpha1.AnnotationPlacement: "pay/ledger", v1alpha1.AnnotationFleet: "a"})
		for _, c := range change {
			c(&o)
		}
		return o
	}
	placed := v1alpha1.TemplateReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: "pay", Name: "placed"}
	known := placedSet{fleet: "a", objects: map[placedObject]bool{placedObjectOf("n1", placed): true}}
	left := known.leftBehind([]unstructured.Unstructured{
		object("n2", "left"),
		object("n1", "placed"),
		object("n2", "placed"),
		object("n1", "released", func(o *unstructured.Unstructured) {
			o.SetAnnotations(map[string]string{v1alpha1.AnnotationCluster: "n1", v1alpha1.AnnotationPlacement: "pay/ledger"})
		}),
		object("n1", "another-fleet's", func(o *unstructured.Unstructured) {
			o.SetAnnotations(map[string]string{v1alpha1.AnnotationCluster: "n1", v1alpha1.AnnotationPlacement: "pay/ledger", v1alpha1.AnnotationFleet: "b"})
		}),
		object("n1", "made-by-a-controller", func(o *unstructured.Unstructured) {
			yes := true
			o.SetOwnerReferences([]metav1.OwnerReference{{Kind: "StatefulSet", Name: "db", Controller: &yes}})
		}),
		object("n1", "endpoints-of-a-service", func(o *unstructured.Unstructured) { o.SetAnnotations(nil) }),
	})
	var got []string
	for _, o := range left {
		got = append(got, o.Delete)
	}
	want := []string{
		"kubectl --context n1 -n pay delete persistentvolumeclaim released",
		"kubectl --context n2 -n pay delete persistentvolumeclaim left",
		"kubectl --context n2 -n pay delete persistentvolumeclaim placed",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got %q, want %q", got, want)
	}
}
