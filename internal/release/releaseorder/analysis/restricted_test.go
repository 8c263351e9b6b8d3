package analysis

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psa "k8s.io/pod-security-admission/api"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/test/restricted"
)

func TestTheJobOfARestrictedNamespaceIsRestricted(t *testing.T) {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{psa.EnforceLevelLabel: "restricted"}}}
	job := NewJob(releaseorder.Task{Order: &v1alpha1.ReleaseOrder{}}, "check", &v1alpha1.ReleaseJob{}, namespace)
	restricted.Require(t, "the release's Job", &job.Spec.Template.Spec)
}
