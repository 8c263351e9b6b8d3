package placement

import "tripod.dev/tripod/hub/api/v1alpha1"

// Fate is what becomes of an object in a cluster when nothing places it there any
// more.
type Fate struct {
	// Stays is why the object stays, as the end of a sentence that begins with its
	// name. It is empty for an object that is to be deleted.
	Stays string
	// Data is true when the deletion was asked for whatever the object holds.
	Data bool
}

// FateOf is decided by the placement's policy, by what the template says itself, and by
// the kind. The more careful of the first two counts.
func FateOf(policy v1alpha1.WhenRemoved, template v1alpha1.TemplateReference, marked v1alpha1.Retention) Fate {
	kind := template.GroupVersionKind()
	switch {
	case policy == v1alpha1.WhenRemovedKeepAll:
		return Fate{Stays: "is kept because spec.whenRemoved is KeepAll"}
	case marked == v1alpha1.RetentionKeep:
		return Fate{Stays: "is marked to be kept"}
	case marked == v1alpha1.RetentionDelete, policy == v1alpha1.WhenRemovedDeleteAll:
		return Fate{Data: true}
	case v1alpha1.HoldsData(kind.Group, kind.Kind):
		return Fate{Stays: "holds data"}
	}
	return Fate{}
}

// Spared tells of a tombstone that its object stays all the same: released versions
// ordered the deletion of claims that nobody had asked for.
func Spared(t *v1alpha1.Tombstone) bool {
	kind := t.Spec.Object.GroupVersionKind()
	return v1alpha1.HoldsData(kind.Group, kind.Kind) && t.Spec.Data != v1alpha1.RetentionDelete
}
