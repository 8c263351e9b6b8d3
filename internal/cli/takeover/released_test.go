package takeover

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"

	"tripod.dev/tripod/test/released"
)

// `tripodctl remove protection` must undo what a released `tripodctl protect` did to a StatefulSet.
func TestReleasedProtectedStatefulSet(t *testing.T) {
	type sample struct {
		Original  *appsv1.StatefulSet `json:"original"`
		Protected *appsv1.StatefulSet `json:"protected"`
	}
	released.SampleObject(t, "tripodctl-protected-statefulset.yaml", func(t *testing.T) sample {
		original, s := example(t)
		return sample{original, guarded(original, exampleDatabase(s), request)}
	}, func(t *testing.T, stored sample) {
		pod := &stored.Protected.Spec.Template.Spec
		if err := Restore(stored.Protected, &pod.Containers[0]); err != nil {
			t.Fatal(err)
		}
		Forget(stored.Protected)
		pod.InitContainers = nil // The removal package deletes the guard's init container.
		if diff := cmp.Diff(stored.Original.Spec.Template, stored.Protected.Spec.Template); diff != "" {
			t.Errorf("the pod template is not restored (-want +got):\n%s", diff)
		}
	})
}
