// Package keyspaces reads a KeySpace in the terms of package slots. It is pure.
package keyspaces

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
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

// defaultSchema applies to an object that the API server has not read, such as a file.
const defaultSchema = "public"

// Layout returns the distribution of tables and sequences that the databases must follow.
func Layout(k *v1alpha1.KeySpace) cellcommand.Layout {
	l := cellcommand.Layout{ReferenceCell: k.Spec.ReferenceCell, Migrating: k.Status.Migration != nil && k.Status.Migration.Epoch > 0}
	for _, t := range k.Spec.Tables {
		l.Tables = append(l.Tables, cellcommand.Table{Schema: cmp.Or(t.Schema, defaultSchema), Name: t.Name, Key: t.Key})
	}
	for _, t := range k.Spec.ReferenceTables {
		l.ReferenceTables = append(l.ReferenceTables, cellcommand.Table{Schema: cmp.Or(t.Schema, defaultSchema), Name: t.Name})
	}
	for _, t := range k.Spec.LocalTables {
		table := cellcommand.Table{Schema: cmp.Or(t.Schema, defaultSchema), Name: t.Name}
		if l.LocalTables = append(l.LocalTables, table); t.InitialRows == v1alpha1.InitialRowsCopied {
			l.SeededTables = append(l.SeededTables, table)
		}
	}
	if ids := k.Spec.ManagedIDs; ids != nil {
		l.Lanes = cmp.Or(ids.MaxCells, cellcommand.DefaultLanes)
	}
	return l
}

// SetLayout is the inverse of Layout. It changes only the spec.
func SetLayout(spec *v1alpha1.KeySpaceSpec, l cellcommand.Layout) {
	spec.ReferenceCell, spec.Tables, spec.ReferenceTables, spec.LocalTables, spec.ManagedIDs = l.ReferenceCell, nil, nil, nil, nil
	for _, t := range l.Tables {
		spec.Tables = append(spec.Tables, v1alpha1.KeyedTable(t))
	}
	for _, t := range l.ReferenceTables {
		spec.ReferenceTables = append(spec.ReferenceTables, v1alpha1.ReferenceTable{Schema: t.Schema, Name: t.Name})
	}
	for _, t := range l.LocalTables {
		table := v1alpha1.LocalTable{Schema: t.Schema, Name: t.Name}
		if slices.Contains(l.SeededTables, t) {
			table.InitialRows = v1alpha1.InitialRowsCopied
		}
		spec.LocalTables = append(spec.LocalTables, table)
	}
	if l.Lanes > 0 {
		spec.ManagedIDs = &v1alpha1.ManagedIDs{MaxCells: l.Lanes}
	}
}

// WhyNotRemovable explains why the ownership check must stay in the databases, or is empty.
func WhyNotRemovable(k *v1alpha1.KeySpace) string {
	switch {
	case !Map(k).NeverDivided(Scheme(k), cellcommand.FirstEpoch):
		return "its keys have been divided among cells"
	case k.Status.Move != nil || len(k.Status.Cleanups) > 0:
		return "a move is in progress, or its rows have not been deleted yet"
	}
	return ""
}
