package drill

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/internal/guardpod"
)

// runLikeStandby gives the drill's pod the users and groups of the standby's pod.
func runLikeStandby(pod, standby *corev1.PodSpec) {
	pod.SecurityContext = standby.SecurityContext.DeepCopy()
	// The guard of an earlier release creates no passwd file, so only a standby that mounts one proves that it exists.
	if slices.ContainsFunc(standby.Containers[0].VolumeMounts, guardpod.IsPasswdMount) {
		guardpod.MountPasswd(&pod.Containers[0], pod.InitContainers[0].VolumeMounts[0].Name)
	}
	for _, volume := range pod.Volumes {
		if volume.Secret != nil {
			volume.Secret.DefaultMode = guardpod.SecretMode(guardpod.IsNonRoot(pod, &pod.Containers[0]))
		}
	}
}

// helperUser is the UID of the containers that only run tripod-guard. It is nil if the standby leaves its UID to an
// admission plugin, as on OpenShift, which would reject a fixed one.
func helperUser(pod *corev1.PodSpec) *int64 {
	if install := &pod.InitContainers[0]; guardpod.IsNonRoot(pod, install) {
		return guardpod.RunAsUser(pod, install.Name)
	}
	return new(int64(65532))
}
