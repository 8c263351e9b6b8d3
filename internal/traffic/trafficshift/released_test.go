package trafficshift

import (
	"testing"

	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/runtime"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// An upgraded hub must continue a gradual shift, and must still know the original weights.
func TestReleasedProgress(t *testing.T) {
	released.SampleObject(t, "tripod-hub-traffic-shift.yaml", func(t *testing.T) *v1alpha1.GlobalService {
		g, scheme := service("a=3 b=1"), runtime.NewScheme()
		g.Namespace, g.Name, g.ResourceVersion = "pay", "ledger", "1"
		scheme.AddKnownTypes(v1alpha1.GroupVersion, g)
		s, err := ToWeights(g, map[string][]int32{"a": {1}, "b": {3}}, 4)
		if err != nil {
			t.Fatal(err)
		}
		s.ID = "run-7"
		patch, err := s.patch(g, 1)
		if err != nil {
			t.Fatal(err)
		}
		if err := clientfake.NewClientBuilder().WithScheme(scheme).WithObjects(g).Build().Patch(t.Context(), g, patch); err != nil {
			t.Fatal(err)
		}
		return g
	}, func(t *testing.T, stored *v1alpha1.GlobalService) {
		want := &Shift{ID: "run-7", Original: []int32{3, 1}, Final: []int32{1, 3}, Counted: []bool{true, true}, Receivers: []string{"b"}, Step: 1, Steps: 4}
		released.Equal(t, Resume(stored, "run-7"), want, cmpopts.IgnoreUnexported(Shift{}))
	})
}
