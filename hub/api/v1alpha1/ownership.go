package v1alpha1

import (
	"fmt"
	"slices"
	"strings"
)

// Marks by which an object in a cluster says whose it is; placement/DESIGN.md has
// the model.
const (
	// ManagedByTripod is the value of LabelManagedBy on what Tripod has made, and
	// ManagedByAdopted on what was there before and Tripod was let have.
	ManagedByTripod  = "tripod"
	ManagedByAdopted = "adopted"
	// LabelAdopt is set by a person on an object in a cluster: "true" lets a
	// placement have it, the id of a fleet lets that one have it, also from another
	// one. Who takes it away takes the object back.
	LabelAdopt = "tripod.dev/adopt"
	// AnnotationFleet names the fleet whose agent has applied the object.
	AnnotationFleet = "tripod.dev/fleet"
	// AnnotationPlacement names, on an object in a cluster, the placement it came by.
	AnnotationPlacement = "tripod.dev/placement"
	// AnnotationWhenRemoved, on a template or on an object in a cluster, is a
	// Retention.
	AnnotationWhenRemoved = "tripod.dev/when-removed"
)

// Retention says what becomes of an object in a cluster when nothing places it there
// any more.
// +kubebuilder:validation:Enum=Keep;Delete
type Retention string

// Retentions; empty leaves it to the placement.
const (
	RetentionKeep   Retention = "Keep"
	RetentionDelete Retention = "Delete"
)

// HoldsData tells of a kind whether its objects hold data that a new object of the
// same manifest would not have.
func HoldsData(group, kind string) bool {
	return group == "" && (kind == "PersistentVolumeClaim" || kind == "PersistentVolume") ||
		group == "apiextensions.k8s.io" && kind == "CustomResourceDefinition"
}

// RetentionOf is what an object's annotations say, and which of them says it in
// words. Other tools' marks for "do not delete" count, and a value that cannot be read
// keeps the object.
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

// keepingMarks are the annotations by which people tell other tools not to delete an
// object. What Argo CD asks a person about before it deletes is kept.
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
