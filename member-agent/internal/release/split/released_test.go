package split

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// Gateways must keep their canary traffic when the agent is upgraded during a pod update.
func TestReleasedSplit(t *testing.T) {
	want := Published{ID: "5f3c-4", Resync: 1, Split: Split{Main: "main-1", Canary: "canary-2", Percent: 10, Preload: "main-3",
		Header: v1alpha1.CanaryHeader{Name: "X-Canary", Value: "yes"}}}
	released.SampleObject(t, "tripod-agent-traffic-split.yaml", func(*testing.T) *corev1.Service {
		return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{AnnotationSplit: want.Encode()}},
			Spec: corev1.ServiceSpec{Selector: map[string]string{LabelServing: "true"}}}
	}, func(t *testing.T, stored *corev1.Service) {
		got, err := Read(stored)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, got, want)
	})
}
