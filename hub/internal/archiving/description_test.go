package archiving

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestTheImageIsPinnedOnlyToADigestOfItsOwnRepository(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0", 64)
	for imageID, want := range map[string]string{
		"docker.io/library/postgres@" + digest: "postgres:17@" + digest,
		"docker.io/library/import@" + digest:   "postgres:17",
		digest:                                 "postgres:17",
		"":                                     "",
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "postgres:17", Command: []string{"tripod-guard", "run"}}}},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "db", ImageID: imageID}}}}
		if got := runningImage(pod); got != want {
			t.Errorf("%q: got %q, want %q", imageID, got, want)
		}
	}
}
