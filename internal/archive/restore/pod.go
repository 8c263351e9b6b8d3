package restore

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/internal/guardpod"
)

// The containers of a restore's pod. A query runs in ContainerFetch.
const ContainerFetch, ContainerDatabase, ContainerCheck = "fetch", "database", "check"

const (
	volumePath, credentialsPath, jobPath = "/var/lib/tripod-restore", "/etc/tripod-db", "/etc/tripod-restore"
	guardPath                            = "/tripod/tripod-guard"
	checkSuffix                          = "-check"
	readinessPort                        = v1alpha1.RestoreTransferPort
	// unprivilegedUID replaces root. A restore needs no fence, so it never runs as root.
	unprivilegedUID = 65532
	queryTimeout    = time.Hour
)

func (p *Plan) pod(r Record) *corev1.Pod {
	o := p.Original
	spec := corev1.PodSpec{AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), SecurityContext: o.securityContext(),
		NodeSelector: o.NodeSelector, Tolerations: o.Tolerations, Volumes: p.volumes(r)}
	for i := range p.pullSecrets() {
		spec.ImagePullSecrets = append(spec.ImagePullSecrets, corev1.LocalObjectReference{Name: r.Name + pullSuffix(i)})
	}
	install := o.container("guard", o.GuardImage, "/tripod-guard", "install", guardPath)
	install.VolumeMounts = []corev1.VolumeMount{{Name: "tripod", MountPath: "/tripod"}}
	fetch, database := p.fetchContainer(r), p.databaseContainer(r)
	switch r.Purpose {
	case PurposeDatabase:
		spec.InitContainers, spec.Containers = []corev1.Container{install, fetch}, []corev1.Container{database}
	case PurposeQuery:
		spec.InitContainers, spec.Containers = []corev1.Container{install}, []corev1.Container{fetch}
		spec.RestartPolicy, spec.ActiveDeadlineSeconds = corev1.RestartPolicyNever, new(int64(queryTimeout.Seconds()))
	case PurposeCheck:
		// As a sidecar, the database is ready before the command starts, and stops after it.
		database.RestartPolicy, database.StartupProbe, database.ReadinessProbe = new(corev1.ContainerRestartPolicyAlways), database.ReadinessProbe, nil
		database.StartupProbe.FailureThreshold = math.MaxInt32
		spec.InitContainers, spec.Containers = []corev1.Container{install, fetch, database}, []corev1.Container{p.checkContainer(r)}
		spec.RestartPolicy, spec.ActiveDeadlineSeconds = corev1.RestartPolicyNever, new(int64(p.Check.Timeout.Seconds()))
	}
	return &corev1.Pod{ObjectMeta: r.meta("-0"), Spec: spec}
}

// securityContext keeps the original's user unless it is root. If an admission plugin assigns that user, it assigns the restore's too.
func (o *Original) securityContext() *corev1.PodSecurityContext {
	context := &corev1.PodSecurityContext{RunAsNonRoot: new(true), RunAsUser: new(int64(unprivilegedUID)),
		FSGroupChangePolicy: new(corev1.FSGroupChangeOnRootMismatch), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}
	if pod := &o.template.Spec; guardpod.IsNonRoot(pod, o.database) {
		context.RunAsUser, context.FSGroup = guardpod.RunAsUser(pod, o.database.Name), guardpod.FSGroup(pod)
	}
	context.RunAsGroup, context.FSGroup = context.RunAsUser, cmp.Or(context.FSGroup, context.RunAsUser)
	return context
}

func (p *Plan) volumes(r Record) []corev1.Volume {
	empty := corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
	data := empty
	if p.Claim != nil {
		data = corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: r.Name}}
	}
	volumes := []corev1.Volume{{Name: "tripod", VolumeSource: empty}, {Name: "data", VolumeSource: data}, {Name: "scratch", VolumeSource: empty},
		// The pod must be able to restart after this Secret was deleted.
		{Name: "job", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: r.Name + downloadSuffix, Optional: new(true)}}}}
	if r.Purpose == PurposeQuery {
		return volumes
	}
	return append(volumes, corev1.Volume{Name: "tmp", VolumeSource: empty},
		corev1.Volume{Name: "shm", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}},
		corev1.Volume{Name: "credentials", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: r.Name}}})
}

// container has the resources of the database, which the namespace's quota and LimitRange already accept.
func (o *Original) container(name, image string, command ...string) corev1.Container {
	return corev1.Container{Name: name, Image: image, ImagePullPolicy: o.database.ImagePullPolicy, Command: command,
		Resources:                corev1.ResourceRequirements{Requests: o.database.Resources.Requests, Limits: o.database.Resources.Limits},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		SecurityContext: &corev1.SecurityContext{AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}}}
}

// restoreContainer runs `tripod-guard restore`. Its image has the database's binaries where the original container has them.
func (p *Plan) restoreContainer(r Record, name, image string, original *corev1.Container, arguments []string) corev1.Container {
	c := p.Original.container(name, image, guardPath, "restore")
	c.Args = append(literal(arguments), "--driver="+r.Driver, fmt.Sprint("--port=", r.Port), "--owner="+string(r.UID),
		"--programs="+flagValue(original, "--programs"))
	c.VolumeMounts = []corev1.VolumeMount{{Name: "tripod", MountPath: "/tripod", ReadOnly: true}, {Name: "data", MountPath: volumePath}}
	if r.Purpose != PurposeQuery {
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "credentials", MountPath: credentialsPath, ReadOnly: true})
	}
	c.Env = []corev1.EnvVar{{Name: "HOME", Value: "/tmp"}}
	guardpod.MountPasswd(&c, "tripod")
	return c
}

// fetchContainer is the only container with the store's credentials and the key.
func (p *Plan) fetchContainer(r Record) corev1.Container {
	arguments := []string{"fetch"}
	if p.Query != nil {
		arguments = p.Query
	}
	c := p.restoreContainer(r, ContainerFetch, p.Original.ArchiverImage, p.Original.archiver, arguments)
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "job", MountPath: jobPath, ReadOnly: true},
		corev1.VolumeMount{Name: "scratch", MountPath: "/tmp"})
	return c
}

func (p *Plan) databaseContainer(r Record) corev1.Container {
	c := p.restoreContainer(r, ContainerDatabase, p.Original.DatabaseImage, p.Original.database, []string{"serve", fmt.Sprint("--readiness=:", readinessPort)})
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "tmp", MountPath: "/tmp"}, corev1.VolumeMount{Name: "shm", MountPath: "/dev/shm"})
	c.Env = append(c.Env, corev1.EnvVar{Name: restorejob.DatasetVariable, Value: r.Archive.Dataset})
	c.Ports = []corev1.ContainerPort{{Name: "database", ContainerPort: r.Port}}
	c.ReadinessProbe = &corev1.Probe{PeriodSeconds: 1,
		ProbeHandler: corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(readinessPort)}}}
	if r.Driver == "postgresql" { // psql and pg_dump then work in `kubectl exec` without flags.
		c.Env = append(c.Env, corev1.EnvVar{Name: "PGHOST", Value: volumePath + "/data/run"}, corev1.EnvVar{Name: "PGPORT", Value: fmt.Sprint(r.Port)},
			corev1.EnvVar{Name: "PGUSER", Value: "postgres"})
	}
	return c
}

func (p *Plan) checkContainer(r Record) corev1.Container {
	spec := p.Check.Spec
	c := p.Original.container(ContainerCheck, spec.Image, slices.Clone(spec.Command)...)
	c.ImagePullPolicy, c.SecurityContext.ReadOnlyRootFilesystem = "", nil
	c.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m"), corev1.ResourceMemory: resource.MustParse("16Mi")}
	if spec.RunAsUser != nil && *spec.RunAsUser != 0 {
		c.SecurityContext.RunAsUser = spec.RunAsUser
	}
	c.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: r.Name + checkSuffix}}}}
	c.Env = []corev1.EnvVar{{Name: "TRIPOD_RESTORE_HOST", Value: "127.0.0.1"}, {Name: "TRIPOD_RESTORE_PORT", Value: fmt.Sprint(r.Port)},
		{Name: restorejob.DatasetVariable, Value: r.Archive.Dataset}, {Name: "TRIPOD_RESTORE_TARGET", Value: restorejob.FormatTime(r.Target.Time)}}
	return c
}

// literal keeps Kubernetes from expanding $(NAME) in arguments.
func literal(arguments []string) (escaped []string) {
	for _, argument := range arguments {
		escaped = append(escaped, strings.ReplaceAll(argument, "$", "$$"))
	}
	return escaped
}

// Client is the command that opens an administrator's session in ContainerDatabase.
func (r Record) Client() string {
	if r.Driver == "postgresql" {
		return "psql"
	}
	return r.Driver + " --defaults-file=" + volumePath + "/data/run/admin.cnf"
}
