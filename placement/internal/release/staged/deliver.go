package staged

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/workload"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Adjust adapts a manifest that was rendered from content to the state of a cluster's release.
func Adjust(manifest *unstructured.Unstructured, content *catalog.Content, status *v1alpha1.ReleaseStatus, cluster string) {
	id, candidate := catalog.IDOf(placement.ReferenceOf(manifest)), status.CandidateIn(cluster)
	switch replicas, _, _ := unstructured.NestedInt64(manifest.Object, "spec", "replicas"); {
	case id.Group == "policy" && id.Kind == "PodDisruptionBudget" && status.Pods != nil:
		excludeIdlePods(manifest)
	case placement.IsAutoscaler(placement.ReferenceOf(manifest)):
		if candidate != nil && candidate.Canary != nil && status.Pods != nil && status.Pods.Method != v1alpha1.PodUpdateInPlace {
			suspendMemoryScaling(manifest)
		}
	case replicas > 0 && workload.AutoscalerOf(content.Templates, id) != nil: // The count is meant for clusters without the autoscaler.
		unstructured.RemoveNestedField(manifest.Object, "spec", "replicas")
	}
}

// excludeIdlePods keeps a disruption budget from counting the ready pods that a pod update has outside the Services.
func excludeIdlePods(budget *unstructured.Unstructured) {
	value, _, _ := unstructured.NestedFieldNoCopy(budget.Object, "spec", "selector")
	if selector, selects := value.(map[string]any); selects {
		expressions, _ := selector["matchExpressions"].([]any)
		selector["matchExpressions"] = append(expressions, map[string]any{"key": ownership.LabelIdle, "operator": "DoesNotExist"})
	}
}

// suspendMemoryScaling keeps a Deployment's canary from raising the replica count. An autoscaler multiplies the average
// usage by all pods of the Deployment, and an additional pod uses memory even without requests. Memory may have needed the
// current count, so the autoscaler does not scale down either.
func suspendMemoryScaling(autoscaler *unstructured.Unstructured) {
	metrics, _, _ := unstructured.NestedSlice(autoscaler.Object, "spec", "metrics")
	others := slices.DeleteFunc(slices.Clone(metrics), func(metric any) bool {
		fields, _ := metric.(map[string]any)
		return slices.ContainsFunc([]string{"resource", "containerResource"}, func(source string) bool {
			name, _, _ := unstructured.NestedString(fields, source, "name")
			return name == string(corev1.ResourceMemory)
		})
	})
	if kind, _, _ := unstructured.NestedString(autoscaler.Object, "spec", "scaleTargetRef", "kind"); kind != "Deployment" || len(others) == len(metrics) {
		return
	}
	// These calls fail only for a manifest that the cluster rejects anyway.
	_ = unstructured.SetNestedField(autoscaler.Object, "Disabled", "spec", "behavior", "scaleDown", "selectPolicy")
	if len(others) == 0 { // Without metrics, Kubernetes would scale by CPU usage.
		_ = unstructured.SetNestedField(autoscaler.Object, "Disabled", "spec", "behavior", "scaleUp", "selectPolicy")
	} else {
		_ = unstructured.SetNestedSlice(autoscaler.Object, others, "spec", "metrics")
	}
}

// Workload describes a staged Deployment or StatefulSet to a cluster's agent. It returns nil for any other manifest, and
// fails with ErrNotLoaded.
func Workload(c *catalog.Catalog, p *v1alpha1.Placement, cluster placement.Cluster, manifest *unstructured.Unstructured) (*agentv1.StagedWorkload, error) {
	ref := placement.ReferenceOf(manifest)
	id := catalog.IDOf(ref)
	if !workload.IsKind(id.Group, id.Kind) {
		return nil, nil
	}
	base, err := Load(c, p, cluster, p.Status.Release.AssignedTo(cluster.Name))
	if err != nil || base.template(id) == nil {
		return &agentv1.StagedWorkload{}, err
	}
	described := &agentv1.StagedWorkload{}
	if autoscaler := workload.AutoscalerOf(base.contentFor(id).Templates, id); autoscaler != nil {
		bounds, _ := workload.Bounds(autoscaler)
		described.InitialReplicas = ptr.Deref(placement.BoundsFor(base.target.Share, ref), bounds).MinReplicas
	}
	for _, name := range base.servicesOf(manifest) {
		service := base.Manifest(name)
		for _, port := range workload.ServicePorts(service) {
			if number, _ := resolvePort(manifest, port); number != 0 && port.Protocol == corev1.ProtocolTCP && !skipsChecks(service) {
				described.Ports = append(described.Ports, &agentv1.ServedPort{Service: name.Name, Name: port.Name, TargetPort: port.TargetPort.String()})
			}
		}
	}
	return described, nil
}
