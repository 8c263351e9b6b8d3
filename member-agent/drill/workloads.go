package drill

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	podsecurity "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/podconfig"
)

// workloads are the objects of the application, as the drill creates them.
type workloads struct {
	pods     []*corev1.Pod
	services []corev1.Service
	config   configuration
	// probed is the index in services of the Service that receives the probe, on probePort.
	probed    int
	probePort int32
}

// readWorkloads reads the application from its namespace in this cluster, so the drill tests what a failover would start.
func (d *applicationDrill) readWorkloads(ctx context.Context, production []corev1.Service) (*workloads, error) {
	w := &workloads{}
	for _, name := range d.Application.Deployments {
		deployment, err := d.client.AppsV1().Deployments(d.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil, readError(err, "Deployment", d.Namespace, name)
		}
		pod := applicationPod(deployment)
		if err := checkContained(name, pod); err != nil {
			return nil, err
		}
		pod.Spec.ImagePullSecrets, err = pullSecrets(ctx, d.client, d.Namespace, &deployment.Spec.Template.Spec)
		if err != nil {
			return nil, err
		}
		if err := w.config.read(ctx, d.client, d.Namespace, podconfig.Of(&pod.Spec)); err != nil {
			return nil, err
		}
		w.pods = append(w.pods, pod)
	}
	for _, service := range production {
		selects := func(pod *corev1.Pod) bool {
			return labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(pod.Labels))
		}
		if len(service.Spec.Selector) > 0 && len(service.Spec.Ports) > 0 && slices.ContainsFunc(w.pods, selects) {
			w.services = append(w.services, service)
		}
	}
	w.probed = slices.IndexFunc(w.services, func(s corev1.Service) bool { return s.Name == d.Application.Service })
	if w.probed >= 0 {
		for _, port := range w.services[w.probed].Spec.Ports {
			if d.Application.Port == 0 || port.Port == d.Application.Port {
				w.probePort = port.Port
				return w, nil
			}
		}
	}
	return nil, notServing(v1alpha1.ReasonDrillObjectMissing, "this cluster has no Service %s/%s that selects one of the Deployments and has the probe's port. "+
		"Correct spec.applicationDrill, or add the Service to spec.standby", d.Namespace, d.Application.Service)
}

// applicationPod omits the template's annotations, which could attach another network, and its service account, whose
// cloud identity and permissions are production's. The pod cannot preempt another one.
func applicationPod(deployment *appsv1.Deployment) *corev1.Pod {
	template := deployment.Spec.Template.DeepCopy()
	spec := template.Spec
	spec.ServiceAccountName, spec.DeprecatedServiceAccount, spec.AutomountServiceAccountToken = "", "", new(false)
	spec.PriorityClassName, spec.Priority, spec.PreemptionPolicy = "", nil, nil
	spec.TopologySpreadConstraints, spec.ReadinessGates, spec.SchedulingGates = nil, nil, nil
	spec.DNSPolicy, spec.DNSConfig = corev1.DNSNone, &corev1.PodDNSConfig{Nameservers: []string{"127.0.0.1"}} // Lookups fail at once.
	spec.TerminationGracePeriodSeconds = new(int64(1))
	if spec.Affinity != nil {
		spec.Affinity = &corev1.Affinity{NodeAffinity: spec.Affinity.NodeAffinity}
	}
	for _, containers := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range containers {
			containers[i].TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
		}
	}
	delete(template.Labels, drillLabel)
	return &corev1.Pod{Spec: spec, ObjectMeta: metav1.ObjectMeta{Name: "application-" + deployment.Name,
		Labels: labels.Merge(template.Labels, labels.Set{roleLabel: roleIsolated})}}
}

// checkContained refuses a pod that could act outside its network namespace, or write to storage of production.
func checkContained(deployment string, pod *corev1.Pod) error {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		return err
	}
	baseline := podsecurity.LevelVersion{Level: podsecurity.LevelBaseline, Version: podsecurity.LatestVersion()}
	if result := policy.AggregateCheckResults(evaluator.EvaluatePod(baseline, &pod.ObjectMeta, &pod.Spec)); !result.Allowed {
		return notStarted(v1alpha1.ReasonDrillUnsafeWorkload, "Deployment %s violates the Pod Security level baseline, so it could bypass the NetworkPolicy: %s. "+
			"Change it, or remove it from spec.applicationDrill.deployments", deployment, result.ForbiddenDetail())
	}
	for _, v := range pod.Spec.Volumes {
		if v.ConfigMap == nil && v.Secret == nil && v.EmptyDir == nil && v.DownwardAPI == nil && v.Projected == nil && v.Image == nil {
			return notStarted(v1alpha1.ReasonDrillUnsafeWorkload, "Deployment %s mounts the volume %s, of which the drill has no copy. "+
				"Remove the Deployment from spec.applicationDrill.deployments", deployment, v.Name)
		}
	}
	if len(pod.Spec.ResourceClaims) > 0 {
		return notStarted(v1alpha1.ReasonDrillUnsafeWorkload, "Deployment %s claims a device, which could be another network interface. "+
			"Remove the Deployment from spec.applicationDrill.deployments", deployment)
	}
	return nil
}
