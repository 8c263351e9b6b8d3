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
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/internal/ownership"
)

const annotationFormer = ownership.AnnotationFormerContainer

// The volumes that the guard adds.
const (
	volumeProgram     = "tripod-program"
	volumeCredentials = "tripod-credentials"
	volumeGuard       = "tripod-guard"
	volumeTLS         = "tripod-tls"
	volumeMemory      = "tripod-shm"
)

// installContainer is the init container that copies the guard into the pod.
const installContainer = "tripod-guard"

var (
	addedVolumes   = []string{volumeProgram, volumeCredentials, volumeGuard, volumeTLS, volumeMemory}
	addedVariables = []string{"POD_IP", "PGHOST"}
	// layoutVariables are added where the layout needs them. An earlier tripodctl added none of them.
	layoutVariables = []string{parameters.ClaimVariable, parameters.WALVolumeVariable, pgBackRestDataVariable, pgBackRestSocketVariable}
)

// TookOver is true for a StatefulSet that a takeover has written.
func TookOver(set *appsv1.StatefulSet) bool { return set.Annotations[annotationFormer] != "" }

func within(directory, file string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", path.Clean(directory)+"/")
}

// literal escapes text in a container's command or environment, where Kubernetes expands $(NAME).
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// guarded returns the StatefulSet with the guard as the command of the database's container. That
// container and the guard's init container come first, where a drill looks for them.
func guarded(was *appsv1.StatefulSet, db database, r Request) *appsv1.StatefulSet {
	set := &appsv1.StatefulSet{ObjectMeta: ownMeta(was), Spec: *was.Spec.DeepCopy()}
	set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	pod := &set.Spec.Template.Spec
	pod.Containers[0], pod.Containers[db.container] = pod.Containers[db.container], pod.Containers[0]
	c := &pod.Containers[0]
	former := corev1.Container{Name: c.Name, Command: c.Command, Args: c.Args, Lifecycle: c.Lifecycle, SecurityContext: c.SecurityContext,
		LivenessProbe: c.LivenessProbe, ReadinessProbe: c.ReadinessProbe, StartupProbe: c.StartupProbe,
		Env: slices.DeleteFunc(slices.Clone(c.Env), func(v corev1.EnvVar) bool { return !slices.Contains(addedVariables, v.Name) })}
	text, _ := json.Marshal(former) // a type of the API
	metav1.SetMetaDataAnnotation(&set.ObjectMeta, annotationFormer, string(text))
	recordOriginal(set, was)

	c.Image = cmp.Or(db.image, c.Image)
	c.Command, c.Args = []string{"/tripod/tripod-guard", "run", "--volume=" + literal(db.layout.volume), "--adopt=" + literal(db.layout.data),
		"--user=" + db.User, fmt.Sprint("--port=", db.Port)}, nil
	// A copy that is being made, or is fenced, answers no probe and must not be ended for it.
	c.LivenessProbe, c.ReadinessProbe, c.StartupProbe, c.Lifecycle = nil, nil, nil, nil
	c.Env = append([]corev1.EnvVar{{Name: "PGHOST", Value: literal(db.layout.socketDirectory())},
		{Name: "POD_IP", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "status.podIP"}}}}, othersVariables(c)...)
	if db.layout.isMySQL() {
		c.Command = append(c.Command, db.layout.guardFlags()...)
		c.Env = slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == "PGHOST" })
	}
	for _, variable := range db.layout.variables() {
		c.Env = append(slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == variable.Name }), variable)
	}
	mountAll(pod, r, guardpod.SecretMode(db.guardUser != nil))
	secure(pod, db.guardUser)
	return set
}

// variables tell the guard and pgBackRest about the layout.
func (l layout) variables() (env []corev1.EnvVar) {
	add := func(needed bool, name, value string) {
		if needed {
			env = append(env, corev1.EnvVar{Name: name, Value: literal(value)})
		}
	}
	add(l.volume != l.dataMount, parameters.ClaimVariable, l.dataMount)
	add(l.walMount != "", parameters.WALVolumeVariable, l.walMount)
	add(l.pgBackRest, pgBackRestDataVariable, l.guardedData())
	add(l.pgBackRest, pgBackRestSocketVariable, l.socketDirectory())
	return env
}

// restoreLayoutVariables puts the original values last, because they may refer to other variables.
func restoreLayoutVariables(set *appsv1.StatefulSet, c *corev1.Container) error {
	if set.Annotations[annotationOriginal] == "" {
		return nil
	}
	original, err := originalOf(set)
	if err != nil {
		return err
	}
	c.Env = slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return slices.Contains(layoutVariables, v.Name) })
	if former := containerNamed(original.Spec.Template.Spec.Containers, c.Name); former != nil {
		c.Env = append(c.Env, slices.DeleteFunc(former.Env, func(v corev1.EnvVar) bool { return !slices.Contains(layoutVariables, v.Name) })...)
	}
	return nil
}

func othersVariables(c *corev1.Container) []corev1.EnvVar {
	return slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return slices.Contains(addedVariables, v.Name) })
}

// secure sets the security contexts of the guard's two containers. Without a user, the guard runs as root.
func secure(pod *corev1.PodSpec, user *guardpod.User) {
	c, install := &pod.Containers[0], &pod.InitContainers[0]
	if user != nil {
		guardpod.Restrict(pod, c, *user)
		guardpod.Restrict(pod, install, *user)
		install.SecurityContext.ReadOnlyRootFilesystem = new(true)
	} else {
		guardpod.AsRoot(c)
		install.SecurityContext = &corev1.SecurityContext{RunAsUser: new(int64(65532)), AllowPrivilegeEscalation: new(false)}
	}
	if user != nil || ptr.Deref(c.SecurityContext.ReadOnlyRootFilesystem, false) {
		guardpod.MountPasswd(c, volumeProgram)
	}
}

func mountAll(pod *corev1.PodSpec, r Request, secretMode *int32) {
	c := &pod.Containers[0]
	mount := func(name, at string, source corev1.VolumeSource) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: at, ReadOnly: name != volumeMemory})
	}
	secret := func(name string) corev1.VolumeSource {
		return corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: secretMode}}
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
		Name: installContainer, Image: r.GuardImage, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"/tripod-guard", "install", "/tripod/tripod-guard"},
		Resources: c.Resources, VolumeMounts: []corev1.VolumeMount{{Name: volumeProgram, MountPath: "/tripod"}},
	}}, pod.InitContainers...)
	pod.InitContainers[0].Resources.Claims = nil
	if p := pod.SecurityContext; p != nil && p.FSGroup != nil {
		p.FSGroupChangePolicy = new(corev1.FSGroupChangeOnRootMismatch) // with Always, the default, every start walks the volume
	}
}

// ownMeta is the part of an object's metadata that users set.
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
		return fmt.Errorf("cannot read the annotation %s of StatefulSet %s: %w", annotationFormer, set.Name, err)
	}
	c.Command, c.Args, c.Lifecycle, c.SecurityContext = former.Command, former.Args, former.Lifecycle, former.SecurityContext
	c.LivenessProbe, c.ReadinessProbe, c.StartupProbe = former.LivenessProbe, former.ReadinessProbe, former.StartupProbe
	c.Env = slices.Concat(former.Env, othersVariables(c.DeepCopy()))
	c.VolumeMounts = slices.DeleteFunc(slices.Clone(c.VolumeMounts), func(m corev1.VolumeMount) bool { return slices.Contains(addedVolumes, m.Name) })
	return restoreLayoutVariables(set, c)
}

// Forget takes the last of a takeover out of a StatefulSet that no longer has a guard.
func Forget(set *appsv1.StatefulSet) {
	if TookOver(set) {
		pod := &set.Spec.Template.Spec
		pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return slices.Contains(addedVolumes, v.Name) })
		delete(set.Annotations, annotationFormer)
		delete(set.Annotations, annotationOriginal)
	}
}
