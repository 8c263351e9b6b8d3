package takeover

import (
	"path"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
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
		original, err := originalOf(stored.Protected)
		if err != nil {
			t.Fatal(err)
		}
		if path.Base(t.Name()) != "7db1377" { // That release recorded only the database's container.
			released.Equal(t, original.Spec, stored.Original.Spec)
		}
		pod := &stored.Protected.Spec.Template.Spec
		if err := Restore(stored.Protected, &pod.Containers[0]); err != nil {
			t.Fatal(err)
		}
		Forget(stored.Protected)
		pod.InitContainers = nil // The removal package deletes the guard's init container.
		if diff := cmp.Diff(stored.Original.Spec.Template, stored.Protected.Spec.Template, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("the pod template is not restored (-want +got):\n%s", diff)
		}
	})
}
