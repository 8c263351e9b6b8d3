package v1alpha1

import (
	"fmt"
	"slices"
	"strings"
)

// Labels and annotations that record who manages an object in a cluster. See placement/DESIGN.md.
const (
	// ManagedByTripod is the value of LabelManagedBy on objects that Tripod created. ManagedByAdopted is the value on
	// existing objects that Tripod adopted.
	ManagedByTripod  = "tripod"
	ManagedByAdopted = "adopted"
	// LabelAdopt is set by a user on an object in a cluster. "true" lets a placement adopt the object. A fleet ID lets
	// that fleet adopt it, even from another fleet. Removing the label releases the object.
	LabelAdopt = "tripod.dev/adopt"
	// AnnotationFleet names the fleet whose agent has applied the object.
	AnnotationFleet = "tripod.dev/fleet"
	// AnnotationPlacement on an object in a cluster names the Placement that placed it.
	AnnotationPlacement = "tripod.dev/placement"
	// AnnotationWhenRemoved on a template or on an object in a cluster is Keep or Delete. It says what happens to the
	// object when it is no longer placed.
	AnnotationWhenRemoved = "tripod.dev/when-removed"
)

// Retention says what happens to an object in a cluster when it is no longer placed there.
// +kubebuilder:validation:Enum=Keep;Delete
type Retention string

// Retentions; empty leaves it to the placement.
const (
	RetentionKeep   Retention = "Keep"
	RetentionDelete Retention = "Delete"
)

// HoldsData reports whether objects of a kind hold data that re-creating them from their manifest would lose.
func HoldsData(group, kind string) bool {
	return group == "" && (kind == "PersistentVolumeClaim" || kind == "PersistentVolume") ||
		group == "apiextensions.k8s.io" && kind == "CustomResourceDefinition"
}

// RetentionOf returns the retention that an object's annotations request, and a description of the deciding annotation.
// Other tools' "do not delete" annotations count, and an invalid value keeps the object.
func RetentionOf(annotations map[string]string) (Retention, string) {
	if value, set := annotations[AnnotationWhenRemoved]; set {
		for _, known := range []Retention{RetentionKeep, RetentionDelete} {
			if strings.EqualFold(strings.TrimSpace(value), string(known)) {
				return known, fmt.Sprintf("annotation %s is %s", AnnotationWhenRemoved, known)
			}
		}
		return RetentionKeep, fmt.Sprintf("annotation %s is %q, which is neither Keep nor Delete", AnnotationWhenRemoved, value)
	}
	for _, other := range keepingMarks {
		for value := range strings.SplitSeq(annotations[other.annotation], ",") {
			value = strings.TrimSpace(value)
			if slices.ContainsFunc(other.values, func(v string) bool { return strings.EqualFold(v, value) }) {
				return RetentionKeep, fmt.Sprintf("annotation %s is %s", other.annotation, value)
			}
		}
	}
	return "", ""
}

// keepingMarks are the annotations that tell other tools not to delete an object. Objects that Argo CD deletes only
// after confirmation are kept too.
var keepingMarks = []struct {
	annotation string
	values     []string
}{
	{"helm.sh/resource-policy", []string{"keep"}},
	{"argocd.argoproj.io/sync-options", []string{"Delete=false", "Delete=confirm", "Prune=false", "Prune=confirm"}},
	{"kustomize.toolkit.fluxcd.io/prune", []string{"disabled"}},
}

// KubectlName is how kubectl is told of an object: "secret db-password".
func KubectlName(group, kind, name string) string {
	if group != "" {
		return strings.ToLower(kind) + "." + group + " " + name
	}
	return strings.ToLower(kind) + " " + name
}
