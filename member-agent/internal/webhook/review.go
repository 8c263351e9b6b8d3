package webhook

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/internal/traffic/serviceselector"
)

// ignoredFields may have any value in a manifest. The takeover overrides the first two, and the labels change with every
// version of a typical Helm chart.
var ignoredFields = []string{"spec.updateStrategy", "spec.template.spec.securityContext.fsGroupChangePolicy",
	"spec.template.metadata.labels.helm.sh/chart", "spec.template.metadata.labels.chart", "spec.template.metadata.labels.app.kubernetes.io/version"}

// changeError rejects a manifest that asks for a change, which would otherwise be dropped silently.
type changeError struct{ fields []string }

func (e *changeError) Error() string {
	return fmt.Sprintf("Tripod protects this database, so the manifest cannot change %s. Make the change to the StatefulSet in the hub, "+
		"which rolls it out to every replica. See docs/pipelines.md", strings.Join(e.fields, ", "))
}

// reviewStatefulSet keeps the live spec if every field of the new one has either its live value or its value from before the takeover.
func reviewStatefulSet(live, next *appsv1.StatefulSet) (warning string, _ error) {
	if equality.Semantic.DeepEqual(live.Spec, next.Spec) {
		return "", nil
	}
	original, err := originalSpec(live)
	if err != nil {
		return "", fmt.Errorf("cannot read the original StatefulSet from its annotations: %w", err)
	}
	if fields := changedFields("spec", toTree(&next.Spec), toTree(&live.Spec), toTree(original)); len(fields) > 0 {
		return "", &changeError{fields}
	}
	next.Spec, next.ManagedFields = live.Spec, live.ManagedFields
	keepTripodKeys(&live.ObjectMeta, &next.ObjectMeta)
	return fmt.Sprintf("the spec of StatefulSet %s was left unchanged, because Tripod protects this database and manages it in the hub", live.Name), nil
}

// reviewService saves a selector in the annotation from which the agent restores it, so that the Service keeps following the primary.
func reviewService(live, next *corev1.Service) (warning string, _ error) {
	if serviceselector.Own(next) == nil {
		return "", nil
	}
	keepTripodKeys(&live.ObjectMeta, &next.ObjectMeta)
	if serviceselector.Replace(next, nil); serviceselector.SelectsProxy(live) {
		next.Spec.Selector = map[string]string{v1alpha1.LabelProxy: live.Spec.Selector[v1alpha1.LabelProxy]}
		next.Spec.TrafficDistribution = live.Spec.TrafficDistribution
	}
	return "", nil
}

// keepTripodKeys restores the labels and annotations that `kubectl replace` or a forced Helm upgrade drops.
func keepTripodKeys(live, next *metav1.ObjectMeta) {
	prefix := v1alpha1.GroupVersion.Group + "/"
	for key, value := range live.Labels {
		if strings.HasPrefix(key, prefix) {
			metav1.SetMetaDataLabel(next, key, value)
		}
	}
	for key, value := range live.Annotations {
		if strings.HasPrefix(key, prefix) {
			metav1.SetMetaDataAnnotation(next, key, value)
		}
	}
}

// originalSpec returns only the database's container for a takeover that recorded nothing else.
func originalSpec(live *appsv1.StatefulSet) (*appsv1.StatefulSetSpec, error) {
	var original appsv1.StatefulSet
	if text := live.Annotations[ownership.AnnotationOriginalStatefulSet]; text != "" {
		return &original.Spec, json.Unmarshal([]byte(text), &original)
	}
	original.Spec.Template.Spec.Containers = make([]corev1.Container, 1)
	return &original.Spec, json.Unmarshal([]byte(live.Annotations[ownership.AnnotationFormerContainer]), &original.Spec.Template.Spec.Containers[0])
}

func toTree(spec *appsv1.StatefulSetSpec) map[string]any {
	tree, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(spec) // An API type always converts.
	return tree
}

// changedFields returns the paths at which next differs from both live and original.
func changedFields(path string, next, live, original any) (paths []string) {
	if reflect.DeepEqual(next, live) || reflect.DeepEqual(next, original) || slices.Contains(ignoredFields, path) {
		return nil
	}
	if strings.HasSuffix(path, ".image") && strings.HasPrefix(fmt.Sprint(live), fmt.Sprint(next, "@")) {
		return nil // The live image is the same one, pinned to its digest.
	}
	nextFields, liveFields, originalFields := children(next), children(live), children(original)
	if nextFields == nil {
		return []string{path}
	}
	all := maps.Clone(nextFields)
	maps.Copy(all, liveFields)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		paths = append(paths, changedFields(path+key, nextFields[key], liveFields[key], originalFields[key])...)
	}
	return paths
}

// children returns the fields of an object or the items of a list of objects, by their path suffix. It returns nil for any other value.
func children(value any) map[string]any {
	result := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			result["."+name] = field
		}
	case []any:
		for i, item := range value {
			fields, isObject := item.(map[string]any)
			if !isObject {
				return nil
			}
			result[fmt.Sprintf("[%v]", itemKey(fields, i))] = item
		}
	default:
		return nil
	}
	return result
}

// itemKey identifies a list item as a merge does, because the takeover adds and reorders items.
func itemKey(fields map[string]any, index int) any {
	for _, name := range []string{"mountPath", "name"} {
		if key, found := fields[name]; found {
			return key
		}
	}
	return index
}
