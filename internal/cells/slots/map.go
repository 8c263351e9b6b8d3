package slots

import (
	"cmp"
	"slices"
)

// Range assigns consecutive slots to a cell. It converts to and from v1alpha1.SlotRange.
type Range struct {
	First int32  `json:"first"`
	Last  int32  `json:"last"`
	Cell  string `json:"cell"`
	// Epoch is the epoch of the last change to the slots.
	Epoch int64 `json:"epoch"`
	// MovingTo is set while the slots are closed for a move to that cell.
	MovingTo string `json:"movingTo,omitempty"`
}

// Map is a sorted list of ranges that do not overlap. A map of changes has gaps.
type Map []Range

// Assign returns the map that gives every slot of a set the cell, epoch and state of to.
func Assign(set Set, to Range) (m Map) {
	for _, span := range set {
		to.First, to.Last = span.First, span.Last
		m = append(m, to)
	}
	return m
}

// Find returns the range that contains a slot.
func (m Map) Find(slot int32) (Range, bool) {
	i, _ := slices.BinarySearchFunc(m, slot, func(r Range, slot int32) int { return cmp.Compare(r.Last, slot) })
	if i == len(m) || m[i].First > slot {
		return Range{}, false
	}
	return m[i], true
}

// OwnedBy returns the slots of a cell, including closed ones.
func (m Map) OwnedBy(cell string) Set {
	var spans []Span
	for _, r := range m {
		if r.Cell == cell {
			spans = append(spans, Span{r.First, r.Last})
		}
	}
	return NewSet(spans...)
}

// Since returns the ranges that changed after an epoch.
func (m Map) Since(epoch int64) Map {
	return slices.DeleteFunc(slices.Clone(m), func(r Range) bool { return r.Epoch <= epoch })
}

// Merge returns, for each slot, the entry with the higher epoch, or that of m if they are equal. Changes can therefore
// arrive in any order and any number of times.
func (m Map) Merge(other Map) (merged Map) {
	var edges []int32
	for _, r := range slices.Concat(m, other) {
		edges = append(edges, r.First, r.Last+1)
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	for i := 0; i+1 < len(edges); i++ {
		r, found := m.Find(edges[i])
		if o, ok := other.Find(edges[i]); ok && (!found || o.Epoch > r.Epoch) {
			r, found = o, true
		}
		if !found {
			continue
		}
		r.First, r.Last = edges[i], edges[i+1]-1
		if n := len(merged) - 1; n >= 0 && r.continues(merged[n]) {
			merged[n].Last = r.Last
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

func (r Range) continues(before Range) bool {
	return r.First == before.Last+1 && r.Cell == before.Cell && r.Epoch == before.Epoch && r.MovingTo == before.MovingTo
}

// NeverDivided reports whether one cell has owned all slots since the first epoch. Pinning a key does not change that.
func (m Map) NeverDivided(scheme Scheme, firstEpoch int64) bool {
	return !slices.ContainsFunc(m, func(r Range) bool {
		return r.Cell != m[0].Cell || r.MovingTo != "" || r.Epoch != firstEpoch && r.First < scheme.Slots
	})
}
