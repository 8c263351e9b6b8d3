package velero

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/test/restricted"
)

func TestHelperPodsAndChecksAreRestricted(t *testing.T) {
	f := newFixture(t)
	f.cluster.namespace = "adp"
	helper, err := helperPod(t.Context(), f.cluster, "files", roleMount, corev1.PodTemplateSpec{}, []string{"data"})
	if err != nil {
		t.Fatal(err)
	}
	restricted.Require(t, "the helper pod", &helper.Spec)
	job := jobOf(Check{Policy: f.policy, Restricted: true}, "check", make([]corev1.PersistentVolumeClaim, 1), inventory.Inventory{})
	restricted.Require(t, "the check", &job.Spec.Template.Spec)
}
