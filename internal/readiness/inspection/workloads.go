package inspection

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

const (
	// labelProber marks the objects of an inspection prober. Its value is the name of the prober's workload.
	labelProber = "tripod.dev/prober"
	// annotationDigest identifies the manifest from which the hub created an inspection prober's object.
	annotationDigest = "tripod.dev/prober-digest"

	fieldManager   = "tripod-inspection"
	nodeProberName = "tripod-prober"
)

// proberName is also a valid label value, which an Application's name need not be.
func proberName(app *v1alpha1.Application) string {
	if app.Spec.Inspection != nil && app.Spec.Inspection.Nodes == v1alpha1.InspectAllNodes {
		return nodeProberName + "s-" + matrix.Digest(app.Name)
	}
	return nodeProberName + "-" + matrix.Digest(app.Name)
}

// objectMeta keeps an object out of standby copies and backups.
func objectMeta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name,
		Labels: labels.Set{labelProber: name, v1alpha1.LabelLocal: "true", "velero.io/exclude-from-backup": "true"}}
}

func selector(name string) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: labels.Set{labelProber: name}}
}

// podTemplate returns a pod that runs the agent's image, and meets the Pod Security level restricted if the agent does.
func (c *cluster) podTemplate(ctx context.Context, name string) (*corev1.PodTemplateSpec, error) {
	deployment, err := c.AppsV1().Deployments(v1alpha1.NamespaceSystem).Get(ctx, "tripod-agent", metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot read the agent's Deployment, whose image the prober uses: %w", err)
	}
	agent := deployment.Spec.Template.Spec
	container := agent.Containers[max(0, slices.IndexFunc(agent.Containers, func(c corev1.Container) bool { return c.Name == "agent" }))]
	template := &corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: objectMeta("", name).Labels}, Spec: corev1.PodSpec{
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), SecurityContext: agent.SecurityContext,
		ImagePullSecrets: agent.ImagePullSecrets, NodeSelector: labels.Set{corev1.LabelOSStable: "linux"},
		Containers: []corev1.Container{{
			Name: "prober", Image: container.Image, ImagePullPolicy: container.ImagePullPolicy, SecurityContext: container.SecurityContext,
			Args: []string{"prober", fmt.Sprintf("--hub-key=%x", c.key.Public()), "--pod-uid=$(POD_UID)"},
			Env:  []corev1.EnvVar{{Name: "POD_UID", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.uid"}}}},
			Resources: corev1.ResourceRequirements{ // A ResourceQuota can require limits.
				Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("5m"), corev1.ResourceMemory: resource.MustParse("32Mi")},
				Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("500m"), corev1.ResourceMemory: resource.MustParse("128Mi")},
			},
		}},
	}}
	if agent.Affinity != nil { // It lists the image's architectures.
		template.Spec.Affinity = &corev1.Affinity{NodeAffinity: agent.Affinity.NodeAffinity}
	}
	return template, nil
}

func newDaemonSet(namespace, name string, template *corev1.PodTemplateSpec) *appsv1.DaemonSet {
	return &appsv1.DaemonSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"}, ObjectMeta: objectMeta(namespace, name),
		Spec: appsv1.DaemonSetSpec{Selector: selector(name), Template: *template,
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxUnavailable: new(intstr.FromString("25%"))}}},
	}
}

func (c *cluster) ensureNodeProbers(ctx context.Context) (*appsv1.DaemonSet, *corev1.Service, error) {
	template, err := c.podTemplate(ctx, nodeProberName)
	if err != nil {
		return nil, nil, err
	}
	template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	daemons, err := ensure(ctx, c.AppsV1().DaemonSets(v1alpha1.NamespaceSystem), newDaemonSet(v1alpha1.NamespaceSystem, nodeProberName, template))
	if err != nil {
		return nil, nil, err
	}
	service, err := ensure(ctx, c.CoreV1().Services(daemons.Namespace), &corev1.Service{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}, ObjectMeta: ownedBy("DaemonSet", daemons),
		Spec: corev1.ServiceSpec{Selector: selector(nodeProberName).MatchLabels,
			Ports: []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: prober.Port, TargetPort: intstr.FromInt32(prober.Port)}}},
	})
	if err != nil {
		return nil, nil, err
	}
	return daemons, service, c.allowIngress(ctx, ownedBy("DaemonSet", daemons))
}

// ensureApplicationProber returns the prober's workload, and the digest of its current pods.
func (c *cluster) ensureApplicationProber(ctx context.Context, app *v1alpha1.Application) (_ metav1.Object, digest string, _ error) {
	name, spec := proberName(app), app.Spec.Inspection
	template, err := c.podTemplate(ctx, name)
	if err != nil {
		return nil, "", err
	}
	template.Labels = labels.Merge(spec.PodLabels, template.Labels)
	template.Spec.ServiceAccountName, template.Spec.ImagePullSecrets = spec.ServiceAccountName, nil // The agent's Secrets are in another namespace.
	if len(spec.PodLabels) > 0 {
		template.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: labelProber}} // Nothing sets this condition.
	}
	mountPasswords(&template.Spec, spec.SignIns)
	digest = matrix.Digest(template)
	template.Annotations = map[string]string{annotationDigest: digest}
	if spec.Nodes == v1alpha1.InspectAllNodes {
		daemons, err := ensure(ctx, c.AppsV1().DaemonSets(app.Namespace), newDaemonSet(app.Namespace, name, template))
		if err != nil {
			return nil, "", err
		}
		return daemons, digest, c.allowIngress(ctx, ownedBy("DaemonSet", daemons))
	}
	deployment, err := ensure(ctx, c.AppsV1().Deployments(app.Namespace), &appsv1.Deployment{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"}, ObjectMeta: objectMeta(app.Namespace, name),
		Spec: appsv1.DeploymentSpec{Selector: selector(name), Template: *template, RevisionHistoryLimit: new(int32(0)),
			// A rollout must not wait for a pod that never becomes ready.
			ProgressDeadlineSeconds: new(int32(math.MaxInt32)),
			Strategy:                appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromInt32(1))}}},
	})
	if err != nil {
		return nil, "", err
	}
	return deployment, digest, c.allowIngress(ctx, ownedBy("Deployment", deployment))
}

func ownedBy(kind string, workload metav1.Object) metav1.ObjectMeta {
	meta := objectMeta(workload.GetNamespace(), workload.GetName())
	meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: kind, Name: workload.GetName(), UID: workload.GetUID()}}
	return meta
}

// allowIngress lets the API server reach a prober despite a default-deny policy. It leaves egress alone, which the probes test.
func (c *cluster) allowIngress(ctx context.Context, meta metav1.ObjectMeta) error {
	_, err := ensure(ctx, c.NetworkingV1().NetworkPolicies(meta.Namespace), &networkingv1.NetworkPolicy{
		TypeMeta: metav1.TypeMeta{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"}, ObjectMeta: meta,
		Spec: networkingv1.NetworkPolicySpec{PodSelector: *selector(meta.Name), PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress: []networkingv1.NetworkPolicyIngressRule{{Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromInt32(prober.Port))}}}}},
	})
	return err
}

type typedClient[T any] interface {
	Get(ctx context.Context, name string, options metav1.GetOptions) (T, error)
	Patch(ctx context.Context, name string, kind types.PatchType, data []byte, options metav1.PatchOptions, subresources ...string) (T, error)
}

// ensure applies an object unless the cluster already has this version. It never changes an object that is not a prober's.
func ensure[T metav1.Object](ctx context.Context, api typedClient[T], desired T) (T, error) {
	digest, name := matrix.Digest(desired), desired.GetName()
	live, err := api.Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
	case err != nil || live.GetAnnotations()[annotationDigest] == digest:
		return live, err
	case live.GetLabels()[labelProber] != name:
		return live, fmt.Errorf("an object that Tripod did not create has the prober's name %s/%s. Rename that object", desired.GetNamespace(), name)
	}
	desired.SetAnnotations(map[string]string{annotationDigest: digest})
	manifest, err := json.Marshal(desired)
	if err != nil {
		return live, err
	}
	if live, err = api.Patch(ctx, name, types.ApplyPatchType, manifest, metav1.PatchOptions{FieldManager: fieldManager, Force: new(true)}); err != nil {
		return live, fmt.Errorf("cannot deploy the prober, which requires the agent's feature placement: %w", err)
	}
	return live, nil
}
