package failover

import (
	"tripod.dev/tripod/failover/internal/cells"
	"tripod.dev/tripod/failover/internal/cells/cellcapacity"
	"tripod.dev/tripod/failover/internal/snapshot"
)

// keySpaces reconciles the KeySpaces, and advances the runs that move their slots.
func (t *turn) keySpaces() {
	for _, run := range t.Index().SlotRuns {
		t.collect(cells.NextRun(t.caseOf(State{}, run)))
	}
	for _, k := range t.KeySpaces {
		if t.Brief && !cells.Moving(t.Snapshot, k) {
			continue
		}
		next, commands := cells.Reconcile(t.Snapshot, t.out.Detection, k)
		t.out.Commands = append(t.out.Commands, commands...)
		if !t.Brief {
			cellcapacity.Assess(t.Snapshot, t.out.Detection, next)
		}
		if snapshot.Differ(&next.Status, &k.Status) {
			t.out.KeySpaces = append(t.out.KeySpaces, next.DeepCopy())
		}
	}
}
