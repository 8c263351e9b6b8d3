package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// SliceSize is how many templates status.placed and each PlacementSlice hold. It limits how much is written when one
// template is added or removed.
const SliceSize = 100

// PlacedTemplate is a template that a Placement covers. Changes to its content reach the clusters without a new
// scheduling decision.
type PlacedTemplate struct {
	TemplateReference `json:",inline"`
	// UID is the template's UID.
	UID types.UID `json:"uid,omitempty"`
	// Since is the revision of the decision that added the template or changed its share of replicas. The entry takes
	// effect once status.revision has reached it.
	Since int64 `json:"since,omitempty"`
	// Replicas is the template's replica count from which the shares were computed, if replicas are divided.
	Replicas int32 `json:"replicas,omitempty"`
	// WhenRemoved is the retention that the template's annotations request.
	WhenRemoved Retention `json:"whenRemoved,omitempty"`
	// Replaces is true if the object created from an earlier template of the same name must be deleted, as a tombstone
	// would request.
	Replaces bool `json:"replaces,omitempty"`
	// StagedVersion is set if clusters get the template from their revisions in status.release. Agents receive it as
	// the template's resource version, so that they do not reject a rollback as outdated.
	StagedVersion int64 `json:"stagedVersion,omitempty"`
	// Scaled is true if the field replicas replaces the replica count in the revisions, so that scaling needs no release.
	Scaled bool `json:"scaled,omitempty"`
	// ReplicasDefaulted is true if a staged template omits its replica count, so that an autoscaler can set it.
	ReplicasDefaulted bool `json:"replicasDefaulted,omitempty"`
	// Bounds replaces the bounds of an autoscaler in the revisions, so that changing them needs no release.
	Bounds ReplicaBounds `json:"bounds,omitempty,omitzero"`
}

// DecisionBasis identifies the version of the Placement from which its objects are rendered.
type DecisionBasis struct {
	// Generation is the generation of the spec that was scheduled.
	Generation int64 `json:"generation"`
	// Policy is a digest of spec.overrides and spec.whenRemoved.
	Policy string `json:"policy"`
	// Since maps each selected cluster to the revision at which it was selected or the policy digest last changed.
	Since map[string]int64 `json:"since,omitempty"`
}

// RevisionOf is that of the last decision about a template's object in a cluster.
func (s *PlacementStatus) RevisionOf(t PlacedTemplate, cluster string) int64 {
	if s.Basis == nil {
		return s.Revision
	}
	return max(t.Since, s.Basis.Since[cluster])
}

// ShareOf is a cluster's share; false if it has none.
func ShareOf(shares []PlacementDecision, cluster string) (PlacementDecision, bool) {
	for _, share := range shares {
		if share.Cluster == cluster {
			return share, true
		}
	}
	return PlacementDecision{}, false
}

// PlacementSlice continues status.placed for a Placement with many templates. The hub keeps slices in tripod-system, so
// that they survive the deletion of the Placement's namespace.
//
// +kubebuilder:object:root=true
// +kubebuilder:printcolumn:name="Placement",type=string,JSONPath=`.spec.placement`
type PlacementSlice struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is written by the hub.
	Spec PlacementSliceSpec `json:"spec"`
}

// PlacementSliceList is a list of PlacementSlices.
//
// +kubebuilder:object:root=true
type PlacementSliceList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []PlacementSlice `json:"items"`
}

func init() { register(&PlacementSlice{}, &PlacementSliceList{}) }

// PlacementSliceSpec lists some of the templates that one Placement covers.
type PlacementSliceSpec struct {
	// Placement is the Placement's NAMESPACE/NAME.
	Placement string `json:"placement"`
	// PlacementUID distinguishes that Placement from others of the same name.
	PlacementUID types.UID `json:"placementUID"`
	// Placed lists templates in the same format as the Placement's status.placed.
	// +kubebuilder:validation:MaxItems=100
	Placed []PlacedTemplate `json:"placed,omitempty"`
}

// Overrides is true if any override patches templates of a kind.
func (p *Placement) Overrides(kind string) bool {
	return slices.ContainsFunc(p.Spec.Overrides, func(o Override) bool {
		return slices.ContainsFunc(o.Patches, func(patch OverridePatch) bool { return patch.Kind == kind })
	})
}

// PlacedWith are the templates in a placement's status, and in those of the slices that are its own.
func (p *Placement) PlacedWith(all []PlacementSlice) []PlacedTemplate {
	placed := slices.Clone(p.Status.Placed)
	for _, slice := range all {
		if slice.Spec.PlacementUID == p.UID {
			placed = append(placed, slice.Spec.Placed...)
		}
	}
	return placed
}
