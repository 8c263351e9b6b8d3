// Package guardpod sets the security contexts of pods that run tripod-guard.
package guardpod

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// passwdPath is where the guard adds a name for a user that the image does not know.
const passwdPath = "/etc/passwd"

// User runs both the guard and the database.
type User struct {
	UID, GID int64
	// Assigned is true if an admission plugin chooses the UID, as on OpenShift. The pod template then must not set one.
	Assigned bool
}

// ParseUser parses UID:GID.
func ParseUser(text string) (user User, _ error) {
	if _, err := fmt.Sscanf(text+"\n", "%d:%d\n", &user.UID, &user.GID); err != nil || user.UID < 0 || user.GID < 0 {
		return User{}, fmt.Errorf("%q is not UID:GID", text)
	}
	return user, nil
}

// ContainerWith returns the container that runs a subcommand of tripod-guard, or nil.
func ContainerWith(subcommand string, containers []corev1.Container) *corev1.Container {
	for i, c := range containers {
		if command := slices.Concat(c.Command, c.Args); len(command) > 1 && path.Base(command[0]) == "tripod-guard" && command[1] == subcommand {
			return &containers[i]
		}
	}
	return nil
}

// FSGroup returns the pod's fsGroup, or nil.
func FSGroup(pod *corev1.PodSpec) *int64 { return podContext(pod).FSGroup }

func podContext(pod *corev1.PodSpec) *corev1.PodSecurityContext {
	return cmp.Or(pod.SecurityContext, &corev1.PodSecurityContext{})
}

// RunAsUser returns the UID that the pod sets for a container, or nil.
func RunAsUser(pod *corev1.PodSpec, container string) *int64 {
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		if c.Name == container && c.SecurityContext != nil && c.SecurityContext.RunAsUser != nil {
			return c.SecurityContext.RunAsUser
		}
	}
	return podContext(pod).RunAsUser
}

// IsNonRoot reports whether the pod's spec keeps a container from running as root.
func IsNonRoot(pod *corev1.PodSpec, c *corev1.Container) bool {
	if uid := RunAsUser(pod, c.Name); uid != nil {
		return *uid != 0
	}
	required := cmp.Or(cmp.Or(c.SecurityContext, &corev1.SecurityContext{}).RunAsNonRoot, podContext(pod).RunAsNonRoot)
	return required != nil && *required
}

// Restrict makes a container of the pod run as the user, and meet the Pod Security level restricted.
// It keeps readOnlyRootFilesystem, and the container's seccomp, SELinux and AppArmor settings.
func Restrict(pod *corev1.PodSpec, c *corev1.Container, user User) {
	context := cmp.Or(c.SecurityContext.DeepCopy(), &corev1.SecurityContext{})
	if uid := cmp.Or(context.RunAsUser, podContext(pod).RunAsUser); !user.Assigned && (uid == nil || *uid != user.UID) {
		context.RunAsUser, context.RunAsGroup = &user.UID, &user.GID
	}
	context.RunAsNonRoot, context.Privileged, context.AllowPrivilegeEscalation = new(true), nil, new(false)
	context.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
	if context.SeccompProfile == nil && podContext(pod).SeccompProfile == nil {
		context.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	}
	c.SecurityContext = context
}

// AsRoot lets the guard own the volume, start the database as another user, and kill it.
func AsRoot(c *corev1.Container) {
	context := cmp.Or(c.SecurityContext.DeepCopy(), &corev1.SecurityContext{})
	context.RunAsUser, context.RunAsGroup, context.RunAsNonRoot = new(int64(0)), new(int64(0)), new(false)
	context.Privileged, context.AllowPrivilegeEscalation = nil, new(false)
	context.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"},
		Add: []corev1.Capability{"CHOWN", "DAC_OVERRIDE", "FOWNER", "KILL", "SETGID", "SETUID"}}
	c.SecurityContext = context
}

// SecretMode is the mode of the guard's Secret volumes. Their files belong to root, so a guard without
// root can read them only as another user. No other user exists in its container.
func SecretMode(nonRoot bool) *int32 {
	if nonRoot {
		return new(int32(0o444))
	}
	return new(int32(0o400))
}

// IsPasswdMount reports whether a mount replaces /etc/passwd.
func IsPasswdMount(m corev1.VolumeMount) bool { return path.Clean(m.MountPath) == passwdPath }

// MountPasswd mounts the file that `tripod-guard install` creates in a volume, unless the container has its own /etc/passwd.
func MountPasswd(c *corev1.Container, volume string) {
	if !slices.ContainsFunc(c.VolumeMounts, IsPasswdMount) {
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: passwdPath, SubPath: "passwd"})
	}
}
