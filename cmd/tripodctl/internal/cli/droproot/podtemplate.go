package droproot

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/guardpod"
)

const (
	// chownContainer is the init container that hands root's files on the volumes to the database's user.
	chownContainer = "tripod-chown"
	// defaultVolume is the default of the guard's --volume.
	defaultVolume = "/var/lib/tripod-db"
)

// guardedPod identifies the guard's parts of a pod template. Its pointers refer into spec.
type guardedPod struct {
	spec           *corev1.PodSpec
	guard, install *corev1.Container
	// binaryMount holds the guard's binary, and volume is the guard's --volume.
	binaryMount corev1.VolumeMount
	volume      string
	// dataMounts are the mounts of the data volume and of a separate WAL volume.
	dataMounts []corev1.VolumeMount
}

func parse(spec *corev1.PodSpec) (*guardedPod, error) {
	p := &guardedPod{spec: spec, guard: guardpod.ContainerWith("run", spec.Containers)}
	if p.guard == nil {
		return nil, errors.New("no container has the command `tripod-guard run`")
	}
	command := slices.Concat(p.guard.Command, p.guard.Args)
	p.volume = strings.ReplaceAll(cmp.Or(guardpod.FlagValue(command, "--volume"), defaultVolume), "$$", "$")
	paths := []string{command[0], p.volume}
	for _, variable := range p.guard.Env {
		if variable.Name == parameters.WALVolumeVariable {
			paths = append(paths, variable.Value)
		}
	}
	var mounts []corev1.VolumeMount
	for _, file := range paths {
		mount, found := guardpod.MountOf(p.guard, file)
		if !found {
			return nil, fmt.Errorf("container %s mounts no volume at %s", p.guard.Name, file)
		}
		mounts = append(mounts, mount)
	}
	p.binaryMount, p.dataMounts = mounts[0], mounts[1:]
	if p.install = guardpod.Installer(spec, p.binaryMount); p.install == nil {
		return nil, errors.New("no init container has the command `tripod-guard install`")
	}
	return p, nil
}

func (p *guardedPod) isNonRoot() bool { return guardpod.IsNonRoot(p.spec, p.guard) }

// usesHostPath is true if the kubelet would create a new data volume for root, whatever the pod's fsGroup.
func (p *guardedPod) usesHostPath() bool {
	return slices.ContainsFunc(p.spec.Volumes, func(v corev1.Volume) bool {
		return v.HostPath != nil && slices.ContainsFunc(p.dataMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
	})
}

// dropRoot makes the guard run as the user, after an init container has changed the owner of its files.
// It invalidates p.
func (p *guardedPod) dropRoot(user guardpod.User) {
	guardpod.Restrict(p.spec, p.guard, user)
	guardpod.Restrict(p.spec, p.install, user)
	guardpod.MountPasswd(p.guard, p.binaryMount.Name)
	// The group gives the user access to the guard's Secrets and to a new volume.
	if guardpod.FSGroup(p.spec) == nil {
		p.spec.SecurityContext = cmp.Or(p.spec.SecurityContext, &corev1.PodSecurityContext{})
		p.spec.SecurityContext.FSGroup = new(cmp.Or(user.GID, user.UID))
		p.spec.SecurityContext.FSGroupChangePolicy = new(corev1.FSGroupChangeOnRootMismatch)
	}
	command := []string{"find"}
	for _, mount := range p.dataMounts {
		command = append(command, strings.ReplaceAll(mount.MountPath, "$", "$$")+"/")
	}
	// A .snapshot directory of NFS is read-only. The group stays, because the kubelet compares it with fsGroup.
	command = append(command, "-xdev", "-name", ".snapshot", "-prune", "-o", "-user", "0", "-exec", "chown", "-h", fmt.Sprint(user.UID), "{}", "+")
	p.spec.InitContainers = append(p.spec.InitContainers, corev1.Container{
		Name: chownContainer, Image: p.guard.Image, ImagePullPolicy: p.guard.ImagePullPolicy, Command: command,
		Env: p.guard.Env, Resources: p.guard.Resources, VolumeMounts: p.dataMounts,
		SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(0)), RunAsNonRoot: new(false), AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem: new(true),
			Capabilities:           &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"CHOWN", "DAC_OVERRIDE"}}},
	})
}

func isChown(c corev1.Container) bool { return c.Name == chownContainer }

func hasChown(spec *corev1.PodSpec) bool { return slices.ContainsFunc(spec.InitContainers, isChown) }
