package drill

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/internal/guardpod"
)

// runLikeStandby gives the drill's pod the users and groups of the standby's pod.
func runLikeStandby(pod, standby *corev1.PodSpec) {
	pod.SecurityContext = standby.SecurityContext.DeepCopy()
	nonRoot := guardpod.IsNonRoot(pod, &pod.Containers[0])
	if mountsGuardsPasswd(standby) {
		guardpod.MountPasswd(&pod.Containers[0], pod.InitContainers[0].VolumeMounts[0].Name)
	}
	for _, volume := range pod.Volumes {
		if volume.Secret != nil {
			volume.Secret.DefaultMode = guardpod.SecretMode(nonRoot)
		}
	}
}

// mountsGuardsPasswd proves that the standby's guard creates a passwd file, which that of an earlier release does not.
func mountsGuardsPasswd(standby *corev1.PodSpec) bool {
	return slices.ContainsFunc(standby.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
		return guardpod.IsPasswdMount(m) &&
			slices.ContainsFunc(standby.InitContainers[0].VolumeMounts, func(installed corev1.VolumeMount) bool { return installed.Name == m.Name })
	})
}

// helperUser is the UID of the containers that only run tripod-guard. It is nil if the standby leaves its UID to an
// admission plugin, as on OpenShift, which would reject a fixed one.
func helperUser(pod *corev1.PodSpec) *int64 {
	if install := &pod.InitContainers[0]; guardpod.IsNonRoot(pod, install) {
		return guardpod.RunAsUser(pod, install.Name)
	}
	return new(int64(65532))
}
