package proxy

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/openshift"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	sharedReplicas = 2
	// haproxyUser is the user of the official image, which names it without a number.
	haproxyUser = 99
)

// Selector selects the pods of a GlobalService's proxy.
func Selector(g *v1alpha1.GlobalService) map[string]string {
	return map[string]string{v1alpha1.LabelProxy: g.Name}
}

func objectMeta(g *v1alpha1.GlobalService) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: reconcile.ObjectName(g.Name, "proxy"), Labels: Selector(g)}
}

// applyWorkload deletes the workload of the other mode only after the new one has a ready pod.
func applyWorkload(ctx context.Context, p *reconcile.Pass) error {
	ipv6, err := usesIPv6(ctx, p)
	if err != nil {
		return err
	}
	g, namespace := p.Service, &corev1.Namespace{}
	if err := p.Get(ctx, "", g.Namespace, namespace); err != nil {
		return err
	}
	selector, template := &metav1.LabelSelector{MatchLabels: Selector(g)}, podTemplate(g, ipv6)
	if openshift.AssignsUIDs(namespace) {
		template.Spec.SecurityContext.RunAsUser = nil
	}
	if g.Spec.Proxy.Mode == v1alpha1.ProxyPerNode {
		template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}} // Clients may run on any node.
		daemons := &appsv1.DaemonSet{ObjectMeta: objectMeta(g), Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template,
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{
				RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxSurge: new(intstr.FromString("25%")), MaxUnavailable: new(intstr.FromInt32(0))}}}}
		if err := p.Apply(ctx, daemons); err != nil || daemons.Status.NumberReady == 0 {
			return err
		}
		return p.Prune(ctx, &appsv1.Deployment{})
	}
	template.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.DoNotSchedule, NodeTaintsPolicy: new(corev1.NodeInclusionPolicyHonor),
		LabelSelector: selector, MatchLabelKeys: []string{appsv1.DefaultDeploymentUniqueLabelKey}}}
	deployment := &appsv1.Deployment{ObjectMeta: objectMeta(g),
		Spec: appsv1.DeploymentSpec{Replicas: new(int32(sharedReplicas)), Selector: selector, Template: template}}
	if err := p.Apply(ctx, deployment); err != nil || deployment.Status.ReadyReplicas == 0 {
		return err
	}
	return p.Prune(ctx, &appsv1.DaemonSet{})
}

// usesIPv6 is true if the cluster or one of the route's Services does. A node without IPv6 could not listen on it.
func usesIPv6(ctx context.Context, p *reconcile.Pass) (bool, error) {
	services, err := reconcile.List(ctx, p, &corev1.Service{}, p.Service.Namespace, reconcile.OfRoute(p.Service.Name))
	if err != nil {
		return false, err
	}
	api := &corev1.Service{}
	err = client.IgnoreNotFound(p.Get(ctx, metav1.NamespaceDefault, "kubernetes", api))
	return slices.ContainsFunc(append(services, api), func(s *corev1.Service) bool { return strings.Contains(fmt.Sprint(s.Spec.ClusterIPs), ":") }), err
}

// podTemplate meets the Pod Security level restricted.
func podTemplate(g *v1alpha1.GlobalService, ipv6 bool) corev1.PodTemplateSpec {
	spec := g.Spec.Proxy
	pod := corev1.PodSpec{
		Containers:                    []corev1.Container{container(spec, ipv6)},
		NodeSelector:                  map[string]string{corev1.LabelOSStable: string(corev1.Linux)},
		AutomountServiceAccountToken:  new(false),
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: new(int64(3)), // A terminating pod gets no new targets, so its sessions must not linger.
		SecurityContext: &corev1.PodSecurityContext{RunAsNonRoot: new(true), RunAsUser: new(int64(haproxyUser)),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}},
		Volumes: []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
			{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: corev1.LocalObjectReference{Name: objectMeta(g).Name}}},
			{DownwardAPI: &corev1.DownwardAPIProjection{Items: []corev1.DownwardAPIVolumeFile{{Path: annotationFile,
				FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.annotations['" + v1alpha1.AnnotationProxyTargets + "']"}}}}},
		}}}}},
	}
	if spec.Pooler != nil {
		addPooler(&pod, spec)
	}
	for _, name := range spec.ImagePullSecrets {
		pod.ImagePullSecrets = append(pod.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
	}
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels.Merge(Selector(g), labels.Set{v1alpha1.LabelGlobalService: g.Name})}, Spec: pod}
}

func container(spec *v1alpha1.ServiceProxy, ipv6 bool) corev1.Container {
	health := intstr.FromInt32(healthPort(spec))
	return corev1.Container{
		Name: "haproxy", Image: spec.Image, ImagePullPolicy: corev1.PullIfNotPresent,
		Command: []string{"haproxy", "-db", "-f", path.Join(configDirectory, configFile)},
		Env:     environment(spec, configDirectory, ipv6),
		Ports: []corev1.ContainerPort{{Name: spec.PortName, ContainerPort: Port(spec, v1alpha1.ServicePrimary), Protocol: corev1.ProtocolTCP},
			{ContainerPort: Port(spec, v1alpha1.ServiceRead), Protocol: corev1.ProtocolTCP}},
		VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: configDirectory, ReadOnly: true}},
		ReadinessProbe: &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/ready", Port: health}},
			PeriodSeconds: 2, TimeoutSeconds: 2},
		// The pod accepts connections until kube-proxy has removed it.
		Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 2}}},
		// One thread cannot exceed the CPU limit, which only satisfies ResourceQuotas.
		Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("32Mi")},
			Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1"), corev1.ResourceMemory: resource.MustParse("512Mi")}},
		SecurityContext: &corev1.SecurityContext{AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}},
	}
}
