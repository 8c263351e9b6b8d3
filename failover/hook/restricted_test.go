package hook

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psa "k8s.io/pod-security-admission/api"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/test/restricted"
)

func TestTheJobOfARestrictedNamespaceIsRestricted(t *testing.T) {
	job := jobOf(jobbing(v1alpha1.HookTarget, ""))
	clusterjob.FitPodSecurity(job, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{psa.EnforceLevelLabel: "restricted"}}})
	restricted.Require(t, "the hook's Job", &job.Spec.Template.Spec)
}
