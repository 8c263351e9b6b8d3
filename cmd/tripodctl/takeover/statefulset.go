package takeover

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// annotationFormer, on a StatefulSet that was taken over, holds what the guard has replaced in the
// database's container.
const annotationFormer = "tripod.dev/former-container"

// The volumes that the guard adds.
const (
	volumeProgram     = "tripod-program"
	volumeCredentials = "tripod-credentials"
	volumeGuard       = "tripod-guard"
	volumeTLS         = "tripod-tls"
	volumeMemory      = "tripod-shm"
)

var (
	addedVolumes   = []string{volumeProgram, volumeCredentials, volumeGuard, volumeTLS, volumeMemory}
	addedVariables = []string{"POD_IP", "PGHOST"}
)

// TookOver is true for a StatefulSet that a takeover has written.
func TookOver(set *appsv1.StatefulSet) bool { return set.Annotations[annotationFormer] != "" }

func within(folder, file string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", path.Clean(folder)+"/")
}

// volumeOf returns where the container has the volume with the database's folder.
func volumeOf(set *appsv1.StatefulSet, c *corev1.Container, data string, f *findings) string {
	var mount corev1.VolumeMount
	for _, m := range c.VolumeMounts {
		switch {
		case within(m.MountPath, data) && len(m.MountPath) > len(mount.MountPath):
			mount = m
		case !within(m.MountPath, data) && within(data, m.MountPath):
			f.miss("%s is mounted inside the database's folder, which has to move: mount it elsewhere", m.MountPath)
		}
	}
	claimed := slices.ContainsFunc(set.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool { return c.Name == mount.Name })
	lasting := slices.ContainsFunc(set.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Name == mount.Name && (v.PersistentVolumeClaim != nil || v.HostPath != nil)
	})
	if !claimed && !lasting {
		f.miss("%s is neither on a claim nor on a folder of the node: a restart might lose it, or all copies share it", data)
	}
	return path.Clean(mount.MountPath)
}

// guarded returns the StatefulSet with the guard as the command of the database's container. That
// container and the guard's init container come first, where a drill looks for them.
func guarded(was *appsv1.StatefulSet, container int, s survey, r Request, f *findings) *appsv1.StatefulSet {
	set := &appsv1.StatefulSet{ObjectMeta: ownMeta(was), Spec: *was.Spec.DeepCopy()}
	set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	pod := &set.Spec.Template.Spec
	pod.Containers[0], pod.Containers[container] = pod.Containers[container], pod.Containers[0]
	c := &pod.Containers[0]
	former := corev1.Container{Name: c.Name, Command: c.Command, Args: c.Args, Lifecycle: c.Lifecycle, SecurityContext: c.SecurityContext,
		LivenessProbe: c.LivenessProbe, ReadinessProbe: c.ReadinessProbe, StartupProbe: c.StartupProbe,
		Env: slices.DeleteFunc(slices.Clone(c.Env), func(v corev1.EnvVar) bool { return !slices.Contains(addedVariables, v.Name) })}
	text, _ := json.Marshal(former) // a type of the API
	metav1.SetMetaDataAnnotation(&set.ObjectMeta, annotationFormer, string(text))

	volume := volumeOf(was, c, s.Data, f)
	literal := strings.NewReplacer("$", "$$").Replace // Kubernetes expands $(NAME)
	c.Command, c.Args = []string{"/tripod/tripod-guard", "run", "--volume=" + literal(volume), "--adopt=" + literal(s.Data),
		"--user=" + s.User, fmt.Sprint("--port=", s.Port)}, nil
	// A copy that is being made, or is fenced, answers no probe and must not be ended for it.
	c.LivenessProbe, c.ReadinessProbe, c.StartupProbe, c.Lifecycle = nil, nil, nil, nil
	c.Env = append([]corev1.EnvVar{{Name: "PGHOST", Value: literal(volume) + "/run"},
		{Name: "POD_IP", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "status.podIP"}}}}, othersVariables(c)...)
	c.SecurityContext = asRoot(c.SecurityContext)
	mountAll(pod, r)
	return set
}

func othersVariables(c *corev1.Container) []corev1.EnvVar {
	return slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return slices.Contains(addedVariables, v.Name) })
}

// asRoot lets the guard own the volume, name the database's user and kill. The database is not root.
func asRoot(was *corev1.SecurityContext) *corev1.SecurityContext {
	c := cmp.Or(was.DeepCopy(), &corev1.SecurityContext{})
	c.RunAsUser, c.RunAsGroup, c.RunAsNonRoot = new(int64(0)), new(int64(0)), new(false)
	c.Privileged, c.AllowPrivilegeEscalation, c.ReadOnlyRootFilesystem = nil, new(false), nil
	c.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"CHOWN", "DAC_OVERRIDE", "FOWNER", "KILL", "SETGID", "SETUID"}}
	return c
}

func mountAll(pod *corev1.PodSpec, r Request) {
	c := &pod.Containers[0]
	mount := func(name, at string, source corev1.VolumeSource) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: at, ReadOnly: name != volumeMemory})
	}
	secret := func(name string) corev1.VolumeSource {
		return corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: new(int32(0o400))}}
	}
	mount(volumeProgram, "/tripod", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	mount(volumeCredentials, "/etc/tripod-db", secret(r.credentials()))
	mount(volumeGuard, "/etc/tripod-guard", secret(v1alpha1.GuardSecretPrefix+r.Set.Name))
	if r.TLSSecret != "" && r.TLSSecret != "none" {
		mount(volumeTLS, "/etc/tripod-db-tls", secret(r.TLSSecret))
	}
	if !slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return path.Clean(m.MountPath) == "/dev/shm" }) {
		mount(volumeMemory, "/dev/shm", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}})
	}
	pod.InitContainers = append([]corev1.Container{{
		Name: "tripod-guard", Image: r.GuardImage, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"/tripod-guard", "install", "/tripod/tripod-guard"},
		SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(65532)), AllowPrivilegeEscalation: new(false)}, Resources: c.Resources,
		VolumeMounts: []corev1.VolumeMount{{Name: volumeProgram, MountPath: "/tripod"}},
	}}, pod.InitContainers...)
	pod.InitContainers[0].Resources.Claims = nil
	if p := pod.SecurityContext; p != nil && p.FSGroup != nil && p.FSGroupChangePolicy == nil {
		p.FSGroupChangePolicy = new(corev1.FSGroupChangeOnRootMismatch) // else every start walks the volume
	}
}

// ownMeta is what people have written of an object's metadata.
func ownMeta(o metav1.Object) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: o.GetName(), Labels: maps.Clone(o.GetLabels()), Annotations: maps.Clone(o.GetAnnotations())}
	for _, marks := range []map[string]string{meta.Labels, meta.Annotations} {
		maps.DeleteFunc(marks, func(key, _ string) bool {
			domain, _, _ := strings.Cut(key, "/")
			return domain == "tripod.dev" || strings.HasSuffix(domain, ".kubernetes.io") && domain != "app.kubernetes.io"
		})
	}
	return meta
}

// Restore gives the database's container c back what the guard has replaced. It leaves a
// StatefulSet alone that was not taken over.
func Restore(set *appsv1.StatefulSet, c *corev1.Container) error {
	if !TookOver(set) {
		return nil
	}
	var former corev1.Container
	if err := json.Unmarshal([]byte(set.Annotations[annotationFormer]), &former); err != nil {
		return fmt.Errorf("read the annotation %s of StatefulSet %s: %w", annotationFormer, set.Name, err)
	}
	c.Command, c.Args, c.Lifecycle, c.SecurityContext = former.Command, former.Args, former.Lifecycle, former.SecurityContext
	c.LivenessProbe, c.ReadinessProbe, c.StartupProbe = former.LivenessProbe, former.ReadinessProbe, former.StartupProbe
	c.Env = slices.Concat(former.Env, othersVariables(c.DeepCopy()))
	c.VolumeMounts = slices.DeleteFunc(slices.Clone(c.VolumeMounts), func(m corev1.VolumeMount) bool { return slices.Contains(addedVolumes, m.Name) })
	return nil
}

// Forget takes the last of a takeover out of a StatefulSet that no longer has a guard.
func Forget(set *appsv1.StatefulSet) {
	if TookOver(set) {
		pod := &set.Spec.Template.Spec
		pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return slices.Contains(addedVolumes, v.Name) })
		delete(set.Annotations, annotationFormer)
	}
}
