package volumedrill

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/test/restricted"
)

func TestTheDrillOfARestrictedWorkloadIsRestricted(t *testing.T) {
	workload := corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "shop"}},
		SecurityContext: &corev1.PodSecurityContext{SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}}}
	guardpod.Restrict(&workload.Spec, &workload.Spec.Containers[0], guardpod.User{UID: 1000})
	pod, err := newPod(&workload, &corev1.PersistentVolumeClaim{})
	if err != nil {
		t.Fatal(err)
	}
	restricted.Require(t, "the drill's pod", &pod.Spec)
}
