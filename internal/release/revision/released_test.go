package revision

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

var (
	samplePlacement = &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "ledger", UID: "placement-uid"}}
	sampleTemplate  = &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "spec": map[string]any{"replicas": int64(3)}}}
	sampleOverrides = []v1alpha1.Override{{Clusters: v1alpha1.ClusterSelector{Names: []string{"south-1"}}}}
)

// A rollback deploys a revision that an earlier hub may have stored.
func TestReleasedRevision(t *testing.T) {
	want := Content{Templates: []*unstructured.Unstructured{sampleTemplate}, Overrides: sampleOverrides, ConfigRevisions: map[string]int64{"Deployment.apps/ledger": 2}}
	released.SampleObject(t, "tripod-hub-revision.yaml", func(t *testing.T) *corev1.Secret {
		secret, err := Encode(samplePlacement, want)
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}, func(t *testing.T, stored *corev1.Secret) {
		got, err := Decode(stored)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, *got, want)
		released.Equal(t, stored.Type, SecretType)
	})
}

// The images that have passed their checks must stay admitted after an upgrade.
func TestReleasedAdmittedImages(t *testing.T) {
	want := Admitted{Images: map[string]string{"ledger:v1": "ledger:v1@sha256:" + strings.Repeat("5f", 32)},
		Objects: map[string][]AdmittedVersion{"Deployment.apps/ledger": {{Clusters: []string{"south-1"}, Template: sampleTemplate, Overrides: sampleOverrides}}}}
	released.SampleObject(t, "tripod-hub-admitted-images.yaml", func(t *testing.T) *corev1.Secret {
		secret, err := EncodeAdmitted(samplePlacement, want)
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}, func(t *testing.T, stored *corev1.Secret) {
		got, err := DecodeAdmitted(stored)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, got, want)
		released.Equal(t, stored.Name, AdmittedPrefix+string(samplePlacement.UID))
	})
}
