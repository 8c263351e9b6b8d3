package services

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/serviceselector"
	"tripod.dev/tripod/test/released"
)

// The agent must be able to restore the selector that a released agent removed from a Service.
func TestReleasedOriginalSelector(t *testing.T) {
	released.SampleObject(t, "tripod-agent-routed-service.yaml", func(*testing.T) *corev1.Service {
		return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "ledger",
			Annotations: map[string]string{v1alpha1.AnnotationOriginalSelector: `{"app":"ledger"}`}}}
	}, func(t *testing.T, stored *corev1.Service) {
		selector, err := serviceselector.Original(stored)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, selector, map[string]string{"app": "ledger"})
	})
}
