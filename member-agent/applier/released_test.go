package applier

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// An agent that rejected the seal on a placed object would let a lagging hub member roll it back.
func TestReleasedSeal(t *testing.T) {
	key := []byte("this key protects nothing")
	released.SampleObject(t, "tripod-agent-placed-object.yaml", func(*testing.T) *unstructured.Unstructured {
		object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap"}}
		object.SetNamespace("pay")
		object.SetName("settings")
		object.SetAnnotations(map[string]string{
			v1alpha1.AnnotationIncarnation: "2", v1alpha1.AnnotationRevision: "1043", v1alpha1.AnnotationTemplateUID: "template-uid",
			v1alpha1.AnnotationTemplateDigest: "ff", v1alpha1.AnnotationPlacement: "pay/ledger",
		})
		sealStamp(object, 1040, key)
		return object
	}, func(t *testing.T, stored *unstructured.Unstructured) {
		want := stamp{seen: Seen{Incarnation: 2, Revision: 1043}, version: 1040, content: 0xff, placement: "pay/ledger"}
		if got := believedStamp(stored, key); got != want {
			t.Errorf("the agent reads the stamp %+v, want %+v", got, want)
		}
	})
}
