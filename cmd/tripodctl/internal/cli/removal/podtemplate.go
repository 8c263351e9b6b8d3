package removal

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
)

const releaseContainer = takeover.ReleaseContainer

func commandOf(c *corev1.Container) []string { return slices.Concat(c.Command, c.Args) }

func releaseCommand(guarded *corev1.Container, epoch int64) []string {
	command := commandOf(guarded)
	command[1] = "release"
	return append(command, fmt.Sprint("--epoch=", epoch))
}

// guardVolume is the volume of the guard's Secret, or nil.
func guardVolume(pod *corev1.PodSpec) *corev1.Volume {
	for _, v := range pod.Volumes {
		if v.Secret != nil && strings.HasPrefix(v.Secret.SecretName, v1alpha1.GuardSecretPrefix) {
			return &v
		}
	}
	return nil
}

// unguard makes a guarded pod release its volume and then run the database itself.
func unguard(pod *corev1.PodSpec, epoch int64, plain unguarded.Database) {
	c := guardpod.ContainerWith("run", pod.Containers)
	if c == nil {
		return
	}
	if v := guardVolume(pod); v != nil {
		dropVolume(pod, v.Name)
	}
	was := c.DeepCopy()
	pod.InitContainers = append(pod.InitContainers, corev1.Container{
		Name: releaseContainer, Image: was.Image, ImagePullPolicy: was.ImagePullPolicy, Command: releaseCommand(was, epoch),
		Env: was.Env, EnvFrom: was.EnvFrom, Resources: was.Resources, SecurityContext: was.SecurityContext, VolumeMounts: was.VolumeMounts,
	})
	c.Command, c.Args = plain.Start, nil
	c.Lifecycle = cmp.Or(c.Lifecycle, &corev1.Lifecycle{})
	c.Lifecycle.PreStop = cmp.Or(c.Lifecycle.PreStop, &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: plain.Stop}})
	c.ReadinessProbe = cmp.Or(c.ReadinessProbe,
		&corev1.Probe{PeriodSeconds: 2, TimeoutSeconds: 5, ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: plain.Ready}}})
	if plain.UID != nil {
		c.SecurityContext = cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
		c.SecurityContext.RunAsUser, c.SecurityContext.RunAsGroup = plain.UID, plain.GID
		if c.SecurityContext.Capabilities != nil {
			c.SecurityContext.Capabilities.Add = nil
		}
	}
}

// dropGuard takes the guard's init containers out of a pod whose volume was released, and the
// volume that held the guard's binary.
func dropGuard(pod *corev1.PodSpec) {
	release := guardpod.ContainerWith("release", pod.InitContainers).DeepCopy()
	if release == nil {
		return
	}
	directory := path.Dir(release.Command[0])
	pod.InitContainers = slices.DeleteFunc(pod.InitContainers, func(c corev1.Container) bool {
		command := commandOf(&c) // the guard may be the image's entrypoint
		i := slices.Index(command, "install")
		return c.Name == releaseContainer || i >= 0 && i == len(command)-2 && slices.Contains([]string{directory, release.Command[0]}, path.Clean(command[i+1]))
	})
	for _, mount := range release.VolumeMounts {
		if path.Clean(mount.MountPath) == directory && slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Name == mount.Name && v.EmptyDir != nil
		}) {
			dropVolume(pod, mount.Name)
		}
	}
}

func dropVolume(pod *corev1.PodSpec, name string) {
	pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == name })
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			containers[i].VolumeMounts = slices.DeleteFunc(containers[i].VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == name })
		}
	}
}
