package admit

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// TestAConditionThatIsThereAlreadyIsLeftAlone: a plan that an older hub has taken can
// still be changed.
func TestAConditionThatIsThereAlreadyIsLeftAlone(t *testing.T) {
	plan := func(conditions ...string) *unstructured.Unstructured {
		p := &unstructured.Unstructured{Object: map[string]any{}}
		var hooks []any
		for _, c := range conditions {
			hooks = append(hooks, map[string]any{"name": "a", "at": "AfterRun", "wait": map[string]any{"condition": c}})
		}
		if err := unstructured.SetNestedSlice(p.Object, hooks, "spec", "hooks"); err != nil {
			t.Fatal(err)
		}
		return p
	}
	old := plan("size(", "true")
	for text, c := range map[string]struct {
		next *unstructured.Unstructured
		want string
	}{
		"unchanged":       {plan("size(", "true"), ""},
		"moved":           {plan("false", "size("), ""},
		"another is bad":  {plan("size(", "sizes("), "spec.hooks[1].wait.condition"},
		"it is made good": {plan("size(clusters) > 0"), ""},
	} {
		kind := schema.GroupVersionKind{Group: "tripod.dev", Version: "v1alpha1", Kind: "RecoveryPlan"}
		a := admission.NewAttributesRecord(c.next, old, kind, "", "city", v1alpha1.GroupVersion.WithResource("recoveryplans"),
			"", admission.Update, &metav1.UpdateOptions{}, false, nil)
		err := newPlanCheck().Validate(t.Context(), a, nil)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", text, err, c.want)
		}
	}
}
