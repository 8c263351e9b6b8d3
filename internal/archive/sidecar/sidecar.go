// Package sidecar builds the container that archives a guarded database, from the pod template of that database.
package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
)

const (
	// Name is the name of the container.
	Name = "archiver"
	// ConfigKey is the key of the archive.Config in the sidecar's Secret.
	ConfigKey = "config.json"

	configVolume, configPath   = "tripod-archiver-config", "/etc/tripod-archive"
	scratchVolume, scratchPath = "tripod-archiver-scratch", "/var/run/tripod-archiver"
	postgreSQL                 = "postgresql"
)

// The states that an agent reports in ArchiverReport.state.
const (
	// StatePending means that the pod has not been replaced by one with the sidecar yet.
	StatePending = "Pending"
	// StateInstalled means that the pod has the sidecar.
	StateInstalled = "Installed"
	// StateBlocked means that the agent cannot add or update the sidecar without a risk to the database.
	StateBlocked = "Blocked"
	// StateImageUnavailable means that the sidecar runs the database's image, because its own cannot be pulled.
	StateImageUnavailable = "ImageUnavailable"
	// StateGuardOutdated means that the guard's binary cannot run as the sidecar.
	StateGuardOutdated = "GuardOutdated"
)

// SecretName is the name of the Secret with a Dataset's archive.Config, and of the NetworkPolicy that allows egress to its stores.
func SecretName(dataset string) string { return "tripod-archiver-" + dataset }

// Of returns the pod's sidecar, or nil. A user's container with the same name does not count.
func Of(pod *corev1.PodSpec) *corev1.Container {
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool {
		return c.Name == Name && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == configVolume })
	})
	if i < 0 {
		return nil
	}
	return &pod.Containers[i]
}

// Remove deletes the sidecar and its volumes from a pod.
func Remove(pod *corev1.PodSpec) {
	if Of(pod) != nil {
		pod.Containers = slices.DeleteFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == Name })
		pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == configVolume || v.Name == scratchVolume })
	}
}

// Set adds the sidecar to a guarded pod, or updates it. It leaves the pod unchanged after an error.
func Set(pod *corev1.PodSpec, dataset, driver string, overrides v1alpha1.ArchiverSidecar) error {
	c, err := Container(pod, driver, overrides)
	if err != nil {
		return err
	}
	// The Secret is optional, so that the database starts without it.
	config := corev1.Volume{Name: configVolume, VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
		SecretName: SecretName(dataset), Optional: new(true), DefaultMode: guardpod.SecretMode(guardpod.IsNonRoot(pod, guardOf(pod)))}}}
	existing := Of(pod)
	if existing == nil && slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), func(c corev1.Container) bool { return c.Name == Name }) {
		return fmt.Errorf("the pod already has a container named %s. Rename that container", Name)
	}
	if existing != nil && equality.Semantic.DeepEqual(*existing, c) &&
		slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return equality.Semantic.DeepEqual(v, config) }) {
		return nil
	}
	Remove(pod)
	pod.Containers = append(pod.Containers, c)
	pod.Volumes = append(pod.Volumes, config, corev1.Volume{Name: scratchVolume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	return nil
}

func guardOf(pod *corev1.PodSpec) *corev1.Container {
	return guardpod.ContainerWith("run", pod.Containers)
}

// Container returns the sidecar for a guarded pod, which may already have one. It has the security context of the database's container.
// It runs the guard's binary from the shared volume, so it also starts in the database's image.
func Container(pod *corev1.PodSpec, driver string, overrides v1alpha1.ArchiverSidecar) (corev1.Container, error) {
	guard := guardOf(pod).DeepCopy()
	if guard == nil {
		return corev1.Container{}, errors.New("no container has the command `tripod-guard run`. Run that command directly, without a shell")
	}
	command := slices.Concat(guard.Command, guard.Args)
	flag := func(name, fallback string) string { return cmp.Or(guardpod.FlagValue(command, name), fallback) }
	volume, secrets, port := flag("--volume", "/var/lib/tripod-db"), flag("--secrets", "/etc/tripod-db"), flag("--port", "3306")
	env := guard.Env
	if driver == postgreSQL { // The other variables are meant for another image.
		port, env = flag("--port", "5432"), slices.DeleteFunc(env, func(v corev1.EnvVar) bool { return !strings.HasPrefix(v.Name, "TRIPOD_") })
	}
	env = slices.DeleteFunc(env, func(v corev1.EnvVar) bool { return v.Name == "HOME" || v.Name == "TMPDIR" })
	mounts, err := sharedMounts(guard, env, command[0], volume, secrets)
	if err != nil {
		return corev1.Container{}, err
	}
	c := corev1.Container{
		Name: Name, Image: cmp.Or(overrides.Image, guard.Image), ImagePullPolicy: corev1.PullIfNotPresent,
		Command: []string{command[0], "archive", "run", "--driver=" + driver, "--volume=" + volume, "--secrets=" + secrets, "--port=" + port,
			"--config=" + configPath + "/" + ConfigKey, "--scratch=" + scratchPath},
		Env:             append(env, corev1.EnvVar{Name: "HOME", Value: scratchPath}, corev1.EnvVar{Name: "TMPDIR", Value: scratchPath}),
		SecurityContext: guard.SecurityContext, Resources: resources(guard.Resources, overrides),
		VolumeMounts: append(mounts, corev1.VolumeMount{Name: configVolume, MountPath: configPath, ReadOnly: true},
			corev1.VolumeMount{Name: scratchVolume, MountPath: scratchPath}),
		TerminationMessagePath: corev1.TerminationMessagePathDefault, TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	if programs := flag("--programs", ""); driver != postgreSQL && programs != "" {
		c.Command = append(c.Command, "--programs="+programs)
	}
	if driver == postgreSQL && overrides.Image == "" {
		binary, _ := guardpod.MountOf(guard, command[0])
		c.Image, err = archiverImage(guardpod.Installer(pod, binary))
	}
	return c, err
}

// sharedMounts returns only the mounts that the sidecar needs, because a template cannot drop a volume that the sidecar mounts.
func sharedMounts(guard *corev1.Container, env []corev1.EnvVar, paths ...string) ([]corev1.VolumeMount, error) {
	for _, v := range env {
		if strings.HasPrefix(v.Name, "TRIPOD_") && strings.HasPrefix(v.Value, "/") { // These name the mounts of the data and of the WAL.
			paths = append(paths, v.Value)
		}
	}
	var holders []corev1.VolumeMount
	for _, file := range paths {
		holder, found := guardpod.MountOf(guard, strings.ReplaceAll(file, "$$", "$"))
		if !found {
			return nil, fmt.Errorf("container %s mounts no volume at %s, so the archiver cannot share that path", guard.Name, file)
		}
		holders = append(holders, holder)
	}
	return slices.DeleteFunc(slices.Clone(guard.VolumeMounts), func(m corev1.VolumeMount) bool {
		return !guardpod.IsPasswdMount(m) && !slices.ContainsFunc(holders, func(h corev1.VolumeMount) bool { return guardpod.Within(h.MountPath, m.MountPath) })
	}), nil
}

// archiverImage returns the image that is released together with the guard's.
func archiverImage(installer *corev1.Container) (string, error) {
	const advice = "Set spec.continuous.sidecar.image in the BackupPolicy"
	if installer == nil {
		return "", errors.New("no init container has the command `tripod-guard install`, so the archiver's image is unknown. " + advice)
	}
	repository, _, pinned := strings.Cut(installer.Image, "@")
	tag := ""
	if i := strings.LastIndex(repository, ":"); i > strings.LastIndex(repository, "/") {
		repository, tag = repository[:i], repository[i:]
	}
	prefix, found := strings.CutSuffix(repository, "guard")
	if !found || pinned && tag == "" {
		return "", fmt.Errorf("the archiver's image cannot be derived from the guard's image %s. %s", installer.Image, advice)
	}
	return prefix + Name + tag, nil
}

// defaultResources has the sidecar's largest default request and limit of each resource.
var defaultResources = map[corev1.ResourceName]struct{ request, limit string }{
	corev1.ResourceCPU: {"50m", "1"}, corev1.ResourceMemory: {"64Mi", "1Gi"}, corev1.ResourceEphemeralStorage: {"64Mi", "1Gi"},
}

// resources sets what the database's container sets, because a ResourceQuota may require that. It keeps the pod's QoS class.
func resources(database corev1.ResourceRequirements, overrides v1alpha1.ArchiverSidecar) corev1.ResourceRequirements {
	if len(overrides.Requests)+len(overrides.Limits) > 0 {
		return corev1.ResourceRequirements{Requests: overrides.Requests, Limits: overrides.Limits}
	}
	smaller := func(q resource.Quantity, text string) resource.Quantity {
		return slices.MinFunc([]resource.Quantity{q, resource.MustParse(text)}, func(a, b resource.Quantity) int { return a.Cmp(b) })
	}
	guaranteed := func(name corev1.ResourceName) bool {
		limit, limited := database.Limits[name]
		request, requested := database.Requests[name]
		return limited && (!requested || request.Equal(limit))
	}
	result := corev1.ResourceRequirements{Requests: corev1.ResourceList{}, Limits: corev1.ResourceList{}}
	for name, largest := range defaultResources {
		if limit, limited := database.Limits[name]; limited {
			result.Limits[name], result.Requests[name] = smaller(limit, largest.limit), smaller(limit, largest.request)
		}
		if request, requested := database.Requests[name]; requested {
			result.Requests[name] = smaller(request, largest.request)
		}
		if guaranteed(name) && guaranteed(corev1.ResourceCPU) && guaranteed(corev1.ResourceMemory) {
			result.Requests[name] = result.Limits[name]
		}
	}
	return result
}
