package cells

import (
	"cmp"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

const (
	messageUnread      = "the hub is still reading the cell's key ranges from the database"
	messageUnconfirmed = "its primary has not confirmed yet which keys it owns"
)

// syncCells sends each database the changes that it lacks. The cells outside a move are told only about its result.
func (x *reconciler) syncCells() {
	m, lastOpened := x.committed.Status.Move, int64(0)
	for _, r := range x.slotMap {
		if r.MovingTo == "" {
			lastOpened = max(lastOpened, r.Epoch)
		}
	}
	for _, c := range x.cells {
		switch {
		case c.global || c.dataset == nil:
		case c.status.Epoch == 0 && !c.mayJoin():
		case m != nil && !c.inMove():
			c.sync(lastOpened)
		case m == nil || m.Phase != v1alpha1.SlotsClosing: // Close and Seal carry the map
			c.sync(x.committed.Status.Epoch)
		}
	}
}

func (c *cell) inMove() bool {
	m := c.committed.Status.Move
	return m != nil && (m.From == c.name || m.To == c.name)
}

// mayJoin checks a database before its first Sync. Rows of other slots would become unreachable, and a move would delete them.
func (c *cell) mayJoin() bool {
	owned := c.slotMap.OwnedBy(c.name)
	read := c.lookup(cellcommand.Read, c.committed.Status.Epoch, 0)
	problem := read.problem()
	if claimed := read.Ranges.Merge(c.slotMap).OwnedBy(c.name).Without(owned); len(claimed) > 0 {
		problem = fmt.Sprintf("its database still has key slots %s from an earlier KeySpace, but other cells own them now. Use an empty database", claimed)
	}
	if read.done() && problem == "" {
		return true
	}
	read.send(cellcommand.Request{Slots: owned}, problemInterval)
	c.status.Message = cmp.Or(problem, messageUnread)
	return false
}

// sync has the primary confirm at least the required epoch. It then repeats the command slowly, which protects new tables.
func (c *cell) sync(required int64) {
	st, k := &c.status, c.committed
	current := c.hasPrimaryOf(st.DatasetEpoch) && st.ObservedGeneration == k.Generation
	epoch := k.Status.Epoch
	if current && st.Epoch >= required {
		epoch = st.Epoch
	}
	synced, interval := c.lookup(cellcommand.Sync, epoch, 0), batchInterval
	switch {
	case synced.done():
		st.Epoch, st.DatasetEpoch, st.ObservedGeneration, st.Message = epoch, c.dataset.Status.Epoch, k.Generation, synced.problem()
		interval = idleInterval
	case synced.Outcome != cellcommand.Pending && len(synced.Problems) > 0:
		st.Message = synced.problem()
	case !current:
		st.Message = cmp.Or(synced.problem(), messageUnconfirmed)
	}
	if synced.Outcome == cellcommand.Refused || synced.done() && st.Message != "" {
		interval = problemInterval
	}
	synced.send(cellcommand.Request{}, interval)
}
