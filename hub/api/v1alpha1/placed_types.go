package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// SliceSize is how many templates status.placed and each PlacementSlice hold. It bounds what the
// coming or going of one template writes.
const SliceSize = 100

// PlacedTemplate is a template that a placement covers. Its content is not decided: it goes to
// the clusters as it changes.
type PlacedTemplate struct {
	TemplateReference `json:",inline"`
	// UID is the template's.
	UID types.UID `json:"uid,omitempty"`
	// Since is the revision of the decision that took the template in, or changed its share of
	// replicas. The entry counts once status.revision has reached it.
	Since int64 `json:"since,omitempty"`
	// Replicas is the template's number that the shares were made from, where they are divided.
	Replicas int32 `json:"replicas,omitempty"`
	// WhenRemoved is what the template says by an annotation.
	WhenRemoved Retention `json:"whenRemoved,omitempty"`
	// Replaces orders the deletion of an object that an earlier template of this name has made,
	// as a tombstone would.
	Replaces bool `json:"replaces,omitempty"`
}

// DecisionBasis is what of a placement itself its objects are rendered from.
type DecisionBasis struct {
	// Generation is that of the spec which was decided.
	Generation int64 `json:"generation"`
	// Policy is a digest of its overrides and whenRemoved.
	Policy string `json:"policy"`
	// Since has, for each cluster with a share, the revision at which the cluster got it or
	// Policy changed.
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

// PlacementSlice goes on with status.placed of a placement with many templates. The hub keeps
// slices in tripod-system, so that they outlive the deletion of the placement's namespace.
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

// PlacementSliceSpec is a part of what one placement covers.
type PlacementSliceSpec struct {
	// Placement is NAMESPACE/NAME.
	Placement string `json:"placement"`
	// PlacementUID tells Placement from others of its name.
	PlacementUID types.UID `json:"placementUID"`
	// Placed is as in the placement's status.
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
