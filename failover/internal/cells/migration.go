package cells

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// reserveForMigration excludes moves while a ReleaseOrder migrates the cells. The reservation and the move are in the same status,
// so one compare-and-swap decides between them. It names the order's step, so an order never relies on an outdated one.
func (x *reconciler) reserveForMigration() {
	st, held := &x.next.Status, x.committed.Status.Migration
	st.Migration = nil
	for _, o := range x.Orders {
		step, needed := releaseorder.CellMigration(o, x.committed)
		if holds := held != nil && held.OrderUID == o.UID; needed && (st.Migration == nil || holds) {
			st.Migration = &v1alpha1.KeySpaceMigration{Order: snapshot.Key(o).String(), OrderUID: o.UID, Step: step}
		}
	}
	m := st.Migration
	if held != nil && m != nil && m.OrderUID == held.OrderUID {
		m.Epoch = held.Epoch
	} else if x.layout.Migrating {
		x.newEpoch() // The cells copy the reference tables again.
	}
	if m == nil {
		return
	}
	switch {
	case st.Move != nil:
		m.Message = fmt.Sprintf("run %s is moving slots", st.Move.Run)
	case len(st.Cleanups) > 0:
		m.Message = cmp.Or(st.Cleanups[0].Message, x.cellProblems(), "cell "+st.Cleanups[0].Cell+" is deleting its copy of moved rows")
	case m.Epoch == 0:
		m.Epoch, m.Message = x.newEpoch(), messageUnprepared
	default:
		// A cell may lack a table that the migration creates.
		if i := slices.IndexFunc(x.cells, func(c *cell) bool { return !c.global && c.status.Epoch < m.Epoch }); i >= 0 {
			m.Message = cmp.Or(x.cells[i].whyNotReady(), messageUnprepared)
		}
	}
}

const messageUnprepared = "the cells have not confirmed the start of the migration yet"
