package workload

import (
	"cmp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// autoscalerKind names the fields of an autoscaler's bounds, and their defaults.
type autoscalerKind struct {
	min, max string
	defaults v1alpha1.ReplicaBounds
}

var autoscalerKinds = map[string]autoscalerKind{
	"HorizontalPodAutoscaler.autoscaling": {"minReplicas", "maxReplicas", v1alpha1.ReplicaBounds{MinReplicas: 1}},
	"ScaledObject.keda.sh":                {"minReplicaCount", "maxReplicaCount", v1alpha1.ReplicaBounds{MaxReplicas: 100}},
}

// Bounds returns the bounds of an autoscaler, and false for any other object.
func Bounds(m *unstructured.Unstructured) (v1alpha1.ReplicaBounds, bool) {
	kind, known := autoscalerKinds[m.GroupVersionKind().GroupKind().String()]
	bounds := kind.defaults
	if n, declared := field(m, "spec", kind.min).(int64); declared {
		bounds.MinReplicas = int32(n)
	}
	if n, declared := field(m, "spec", kind.max).(int64); declared {
		bounds.MaxReplicas = int32(n)
	}
	return bounds, known
}

// SetBounds changes the bounds of an autoscaler. It ignores any other object.
func SetBounds(m *unstructured.Unstructured, bounds v1alpha1.ReplicaBounds) {
	kind, known := autoscalerKinds[m.GroupVersionKind().GroupKind().String()]
	if spec, ok := m.Object["spec"].(map[string]any); ok && known {
		spec[kind.min], spec[kind.max] = int64(bounds.MinReplicas), int64(bounds.MaxReplicas)
	}
}

// WithBounds returns a copy of an autoscaler with other bounds. It returns any other template itself, also for zero bounds.
func WithBounds(template *unstructured.Unstructured, bounds v1alpha1.ReplicaBounds) *unstructured.Unstructured {
	if had, scales := Bounds(template); !scales || had == bounds || bounds.MaxReplicas == 0 {
		return template
	}
	template = template.DeepCopy()
	SetBounds(template, bounds)
	return template
}

// OmitsReplicas reports whether the hub has filled in a template's replica count. It accepts nil.
func OmitsReplicas(template *unstructured.Unstructured) bool {
	if template == nil {
		return false
	}
	n, scaled := field(template, "spec", "replicas").(int64)
	return scaled && !DeclaresReplicas(template, n)
}

// AutoscalerOf returns the template of the autoscaler that alone sets a workload's replica count, or nil.
func AutoscalerOf[ID comparable](templates map[ID]*unstructured.Unstructured, id ID) *unstructured.Unstructured {
	scaled := templates[id]
	if !OmitsReplicas(scaled) {
		return nil
	}
	for _, template := range templates {
		if _, scales := Bounds(template); !scales {
			continue
		}
		target, _, _ := unstructured.NestedStringMap(template.Object, "spec", "scaleTargetRef")
		if cmp.Or(target["kind"], "Deployment") == scaled.GetKind() && target["name"] == scaled.GetName() { // KEDA has this default.
			return template
		}
	}
	return nil
}
