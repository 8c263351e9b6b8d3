// Package keyspaces reads a KeySpace in the terms of package slots. It is pure.
package keyspaces

import (
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

// Scheme returns the committed mapping of keys to slots.
func Scheme(k *v1alpha1.KeySpace) slots.Scheme {
	return slots.Scheme{Hashed: k.Spec.KeyType == v1alpha1.KeyHashed, Slots: k.Spec.Slots, Pinned: k.Status.PinnedKeys}
}

// Map returns the committed slot map.
func Map(k *v1alpha1.KeySpace) slots.Map {
	m := make(slots.Map, len(k.Status.Ranges))
	for i, r := range k.Status.Ranges {
		m[i] = slots.Range(r)
	}
	return m
}

// SetMap replaces status.ranges.
func SetMap(k *v1alpha1.KeySpace, m slots.Map) {
	k.Status.Ranges = make([]v1alpha1.SlotRange, len(m))
	for i, r := range m {
		k.Status.Ranges[i] = v1alpha1.SlotRange(r)
	}
}
