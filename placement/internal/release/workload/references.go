package workload

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Reference names an object of the core API group in a workload's namespace.
type Reference struct{ Kind, Name string }

// IsConfig is true for a ConfigMap or Secret.
func (r Reference) IsConfig() bool { return r.Kind == "ConfigMap" || r.Kind == "Secret" }

// referencePaths lists, by kind, the fields of a pod spec that name an object.
var referencePaths = map[string][]string{
	"ConfigMap": {
		"volumes.configMap.name", "volumes.projected.sources.configMap.name",
		"containers.env.valueFrom.configMapKeyRef.name", "containers.envFrom.configMapRef.name",
		"initContainers.env.valueFrom.configMapKeyRef.name", "initContainers.envFrom.configMapRef.name",
	},
	"Secret": {
		"volumes.secret.secretName", "volumes.projected.sources.secret.name", "volumes.csi.nodePublishSecretRef.name", "imagePullSecrets.name",
		"containers.env.valueFrom.secretKeyRef.name", "containers.envFrom.secretRef.name",
		"initContainers.env.valueFrom.secretKeyRef.name", "initContainers.envFrom.secretRef.name",
	},
	"ServiceAccount":        {"serviceAccountName", "serviceAccount"},
	"PersistentVolumeClaim": {"volumes.persistentVolumeClaim.claimName"},
}

// IsDependencyKind reports whether pods can need an object of a kind to start.
func IsDependencyKind(group, kind string) bool { return group == "" && referencePaths[kind] != nil }

// References returns the objects that a workload's pods use, sorted and without duplicates.
func References(m *unstructured.Unstructured) []Reference { return references(m, true) }

// RequiredReferences is References without the objects that pods can start without.
func RequiredReferences(m *unstructured.Unstructured) []Reference { return references(m, false) }

func references(m *unstructured.Unstructured, withOptional bool) (references []Reference) {
	for kind, paths := range referencePaths {
		for _, path := range paths {
			visit(PodTemplate(m), "spec."+path, func(parent map[string]any, key string) {
				optional := parent["optional"] == true || path == "imagePullSecrets.name"
				if name, _ := parent[key].(string); name != "" && (withOptional || !optional) {
					references = append(references, Reference{kind, name})
				}
			})
		}
	}
	return Sorted(references)
}

// Sorted sorts references in place, and removes duplicates.
func Sorted(references []Reference) []Reference {
	slices.SortFunc(references, func(a, b Reference) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	return slices.Compact(references)
}

// Rename makes a workload's pods use another object in place of a referenced one.
func Rename(m *unstructured.Unstructured, from Reference, to string) {
	for _, path := range referencePaths[from.Kind] {
		visit(PodTemplate(m), "spec."+path, func(parent map[string]any, key string) {
			if parent[key] == from.Name {
				parent[key] = to
			}
		})
	}
}

// visit follows a dotted path through all list elements, and calls do with the parent and the key of its last field.
func visit(value any, path string, do func(parent map[string]any, key string)) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			visit(element, path, do)
		}
	case map[string]any:
		if key, rest, nested := strings.Cut(path, "."); nested {
			visit(value[key], rest, do)
		} else {
			do(value, key)
		}
	}
}
