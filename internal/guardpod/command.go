package guardpod

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// FlagValue returns the last value of a flag in a command line, or is empty.
func FlagValue(command []string, name string) (value string) {
	for i, word := range command {
		if rest, found := strings.CutPrefix(word, name+"="); found {
			value = rest
		} else if word == name && i+1 < len(command) {
			value = command[i+1]
		}
	}
	return value
}

// Within reports whether a file is the directory, or is below it.
func Within(directory, file string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", path.Clean(directory)+"/")
}

// MountOf returns the deepest mount that holds a file.
func MountOf(c *corev1.Container, file string) (deepest corev1.VolumeMount, found bool) {
	for _, m := range c.VolumeMounts {
		if Within(m.MountPath, file) && len(m.MountPath) > len(deepest.MountPath) {
			deepest, found = m, true
		}
	}
	return deepest, found
}

// Installer returns the init container that copies the guard's binary into the volume of a mount, or nil.
func Installer(pod *corev1.PodSpec, binary corev1.VolumeMount) *corev1.Container {
	for i, c := range pod.InitContainers {
		if slices.Contains(slices.Concat(c.Command, c.Args), "install") &&
			slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == binary.Name }) {
			return &pod.InitContainers[i]
		}
	}
	return nil
}
