package applier

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestAWorkloadLeavesRollingUpdatesAndReturnsToThem(t *testing.T) {
	m := newMember(t)
	for _, c := range []struct{ kind, field, other string }{{"StatefulSet", "updateStrategy", "OnDelete"}, {"Deployment", "strategy", "Recreate"}} {
		name, labels := strings.ToLower(c.kind), map[string]any{"app": "db"}
		for step, want := range []string{"RollingUpdate", c.other, "RollingUpdate", c.other} {
			spec := map[string]any{"replicas": step, "selector": map[string]any{"matchLabels": labels}, "template": map[string]any{
				"metadata": map[string]any{"labels": labels}, "spec": map[string]any{"containers": []any{map[string]any{"name": "c", "image": "i"}}}}}
			if want == c.other {
				spec[c.field] = map[string]any{"type": want}
			}
			m.order("fleet", m.wish("apps/v1", c.kind, name, map[string]any{"spec": spec}))
			m.applied(name)
			live, err := m.dynamic.Resource(schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: name + "s"}).Namespace("pay").Get(t.Context(), name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if got, _, _ := unstructured.NestedString(live.Object, "spec", c.field, "type"); got != want {
				t.Errorf("the %s has the strategy %s, want %s", c.kind, got, want)
			}
		}
	}
}
