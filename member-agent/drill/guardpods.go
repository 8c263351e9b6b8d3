package drill

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/internal/podconfig"
)

// certificateDirectory is the default of tripod-guard's --tls.
const certificateDirectory = "/etc/tripod-db-tls"

// guardContainer runs a subcommand of `tripod-guard drill` without privileges, from the image that installs the standby's guard.
func (d *applicationDrill) guardContainer(name, command string, flags ...string) corev1.Container {
	install := d.database.Spec.InitContainers[0]
	return corev1.Container{
		Name: name, Image: install.Image, ImagePullPolicy: install.ImagePullPolicy, Command: []string{"/tripod-guard", "drill", command}, Args: literal(flags),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("5m"), corev1.ResourceMemory: resource.MustParse("32Mi")},
			Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("500m"), corev1.ResourceMemory: resource.MustParse("128Mi")}},
		SecurityContext: &corev1.SecurityContext{RunAsUser: helperUser(&d.database.Spec), RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}},
	}
}

// guardPod has the name of its only container.
func (d *applicationDrill) guardPod(role string, container corev1.Container) *corev1.Pod {
	database := d.database.Spec
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: container.Name, Labels: map[string]string{roleLabel: role}}, Spec: corev1.PodSpec{
		Containers: []corev1.Container{container}, RestartPolicy: corev1.RestartPolicyNever, ActiveDeadlineSeconds: database.ActiveDeadlineSeconds,
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(1)),
		ImagePullSecrets: database.ImagePullSecrets, NodeSelector: database.NodeSelector, Tolerations: database.Tolerations,
	}}
}

// servingPod drills the database in an init container, proves its own isolation, and then serves the promoted copy. The
// database needs that proof too, because a trigger or a foreign table can open connections. The references name the
// standby's server certificate.
func (d *applicationDrill) servingPod() (*corev1.Pod, []podconfig.Reference) {
	pod := d.database.DeepCopy()
	pod.Labels[roleLabel], pod.Spec.TerminationGracePeriodSeconds = roleIsolated, new(int64(1))
	pod.Spec.InitContainers = append(pod.Spec.InitContainers, *pod.Spec.Containers[0].DeepCopy(), d.gate)
	serve := &pod.Spec.Containers[0]
	serve.Name, serve.TerminationMessagePolicy = "database", corev1.TerminationMessageFallbackToLogsOnError
	serve.Command = []string{programs + "/tripod-guard", "drill", "serve", fmt.Sprint("--port=", databasePort)}
	serve.Args = literal(slices.Concat(optionFlags(d.Options), optionFlags(d.ClientOptions)))
	serve.ReadinessProbe = &corev1.Probe{PeriodSeconds: 1,
		ProbeHandler: corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(databasePort)}}}

	standby, certificate := d.standby.Spec.Template.Spec, corev1.PodSpec{}
	for _, mount := range standby.Containers[0].VolumeMounts {
		i := slices.IndexFunc(standby.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name && (v.Secret != nil || v.Projected != nil) })
		if mount.MountPath == certificateDirectory && i >= 0 {
			certificate.Volumes = []corev1.Volume{{Name: "certificate", VolumeSource: standby.Volumes[i].VolumeSource}}
			serve.VolumeMounts = append(serve.VolumeMounts, corev1.VolumeMount{Name: "certificate", MountPath: certificateDirectory, ReadOnly: true})
		}
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, certificate.Volumes...)
	return pod, podconfig.Of(&certificate)
}

// literal keeps Kubernetes from expanding $(NAME) in arguments.
func literal(arguments []string) (escaped []string) {
	for _, argument := range arguments {
		escaped = append(escaped, strings.ReplaceAll(argument, "$", "$$"))
	}
	return escaped
}
