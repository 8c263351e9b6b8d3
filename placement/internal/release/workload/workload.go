// Package workload inspects the rendered manifests of the Deployments and StatefulSets whose pods agents update. It is pure.
package workload

import (
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// IsKind reports whether agents can update the pods of a kind.
func IsKind(group, kind string) bool {
	return group == "apps" && (kind == "Deployment" || kind == "StatefulSet")
}

// Managed reports whether the agent updates a manifest's pods under spec.release.pods. It accepts nil.
func Managed(m *unstructured.Unstructured) bool {
	if m == nil || !IsKind(m.GroupVersionKind().Group, m.GetKind()) {
		return false
	}
	partition, _ := field(m, "spec", "updateStrategy", "rollingUpdate", "partition").(int64)
	paused, _ := field(m, "spec", "paused").(bool)
	return !paused && partition == 0 && field(m, "spec", "strategy", "type") != "Recreate" && field(m, "spec", "updateStrategy", "type") != "OnDelete"
}

// Retainable reports whether an object may stay in a cluster beside its replacement, for a revision in a state. Others could
// block the replacement or do its work twice, such as a CronJob or a workload with the strategy Recreate. It accepts nil.
func Retainable(m *unstructured.Unstructured, state v1alpha1.RetainedState) bool {
	if m == nil {
		return false
	}
	kind := m.GroupVersionKind().GroupKind()
	switch {
	case IsDependencyKind(kind.Group, kind.Kind):
		return true
	case state == v1alpha1.RetainedCanary:
		return false
	case kind.String() == "Service":
		return !hasFixedAddress(m)
	}
	return Managed(m) || slices.Contains(retainableKinds, kind.String())
}

var retainableKinds = []string{
	"NetworkPolicy.networking.k8s.io", "PodDisruptionBudget.policy", "HTTPRoute.gateway.networking.k8s.io", "GRPCRoute.gateway.networking.k8s.io",
}

// SkipsDrain reports whether pod updates leave a Service's selector alone.
func SkipsDrain(service *unstructured.Unstructured) bool {
	return field(service, "spec", "publishNotReadyAddresses") == true || service.GetAnnotations()[v1alpha1.AnnotationSkipDrain] == "true"
}

func field(m *unstructured.Unstructured, path ...string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(m.Object, path...)
	return value
}

// PodTemplate returns a workload's pod template, without copying it.
func PodTemplate(m *unstructured.Unstructured) any { return field(m, "spec", "template") }

// SamePods reports whether two manifests have equal pod templates.
func SamePods(a, b *unstructured.Unstructured) bool {
	return reflect.DeepEqual(PodTemplate(a), PodTemplate(b))
}

// SameSelector compares the selectors of two workloads or Services.
func SameSelector(a, b *unstructured.Unstructured) bool {
	return reflect.DeepEqual(field(a, "spec", "selector"), field(b, "spec", "selector"))
}

// SameData reports whether pods read the same values from two ConfigMaps or Secrets. It accepts nil.
func SameData(a, b *unstructured.Unstructured) bool {
	if a == nil || b == nil {
		return a == b
	}
	return !slices.ContainsFunc([]string{"data", "binaryData", "stringData"}, func(name string) bool {
		return !reflect.DeepEqual(a.Object[name], b.Object[name])
	})
}

// SelectedBy reports whether a Service selects a workload's pods.
func SelectedBy(m, service *unstructured.Unstructured) bool {
	selector, _, _ := unstructured.NestedStringMap(service.Object, "spec", "selector")
	podLabels, _, _ := unstructured.NestedStringMap(m.Object, "spec", "template", "metadata", "labels")
	return len(selector) > 0 && labels.SelectorFromSet(selector).Matches(labels.Set(podLabels))
}

// ChangeBesidesImages returns the path of the first pod template field that differs and is not a container's image, or
// an empty string.
func ChangeBesidesImages(from, to *unstructured.Unstructured) string {
	from, to = from.DeepCopy(), to.DeepCopy()
	for _, m := range []*unstructured.Unstructured{from, to} {
		visit(PodTemplate(m), "spec.containers.image", func(container map[string]any, key string) { delete(container, key) })
	}
	return firstDifference("spec.template", PodTemplate(from), PodTemplate(to))
}

func firstDifference(path string, a, b any) string {
	if reflect.DeepEqual(a, b) {
		return ""
	}
	mapA, _ := a.(map[string]any)
	mapB, _ := b.(map[string]any)
	for _, key := range sets.List(sets.KeySet(mapA).Union(sets.KeySet(mapB))) {
		if found := firstDifference(path+"."+key, mapA[key], mapB[key]); found != "" {
			return found
		}
	}
	listA, _ := a.([]any)
	listB, _ := b.([]any)
	for i := range min(len(listA), len(listB)) {
		if found := firstDifference(fmt.Sprintf("%s[%d]", path, i), listA[i], listB[i]); found != "" {
			return found
		}
	}
	return path
}
