package cell

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// cleanupOrigin is the replication origin of the deletions, by which a change feed can tell them from the application's.
const cleanupOrigin = "tripod_cleanup"

// deleteSlice is how long one attempt of Delete works before it lets other commands have the session.
const deleteSlice = 50 * time.Millisecond

// cleanup is the progress of the Delete for one set of slots.
type cleanup struct {
	slots slots.Set
	heaps map[heapKey]*heapCleanup
	// problems are those of the previous pass, which are shown until this one has ended.
	problems []string
	// bypasses are the transactions of tripod_cell.bypasses that had committed when this pass began, so that it sees all their rows.
	bypasses []int64
}

type heapKey struct {
	file        uint32
	table, heap string
}

// heapCleanup first reads a table or partition, and compares its obsolete rows with the proof. It then deletes the rows of the
// slots that match, in those batches of pages that are still as it has read them.
type heapCleanup struct {
	heap
	table table
	proof *proof
	found checksums
	// read is the next page to read. batches are those that have rows, and still have to be deleted.
	read    int64
	batches []batch
	// verified is set once deletable and problem are known.
	verified  bool
	deletable slots.Set
	problem   string
}

type batch struct {
	firstPage int64
	checksum  checksum
}

func (c *command) delete(ctx context.Context) error {
	if needed := c.Slots.Without(c.state.obsolete()); len(needed) > 0 {
		return refused("the rows of key slots %s cannot be deleted, because cell %s still needs them", needed, c.Cell)
	}
	if c.cleanup == nil || !slices.Equal(c.cleanup.slots, c.Slots) {
		c.cleanup = &cleanup{slots: c.Slots, heaps: map[heapKey]*heapCleanup{}}
	}
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	if len(c.cleanup.heaps) == 0 {
		if c.cleanup.bypasses, err = column[int64](ctx, c.db, "SELECT DISTINCT transaction FROM tripod_cell.bypasses"); err != nil {
			return err
		}
	}
	var problems []string
	d := deleter{c, time.Now().Add(deleteSlice)}
	for _, t := range all.usable() {
		heaps, err := t.heaps(ctx, c.db)
		if err != nil {
			return err
		}
		for _, h := range heaps {
			problem, err := d.clean(ctx, t, h)
			if err != nil {
				return err
			} else if problem != "" {
				problems = append(problems, problem)
			}
		}
	}
	return d.finish(ctx, problems)
}

// deleter is one attempt of Delete.
type deleter struct {
	*command
	deadline time.Time
}

// clean returns Pending at the deadline. Otherwise it describes the rows that it has kept, if there are any.
func (c deleter) clean(ctx context.Context, t table, h heap) (problem string, err error) {
	key := heapKey{h.File, t.id(), t.heapID(h.OID)}
	progress := c.cleanup.heaps[key]
	if progress == nil {
		progress = &heapCleanup{heap: h, table: t, found: checksums{}}
		if progress.proof, err = readProof(ctx, c.db, c.state, t, h); err != nil {
			return "", err
		}
		c.cleanup.heaps[key] = progress
	}
	for err == nil && (!progress.verified || len(progress.batches) > 0) {
		switch {
		case progress.read < progress.Pages:
			err = c.readBatch(ctx, progress)
		case !progress.verified:
			err = c.verify(ctx, progress)
		default:
			err = c.deleteBatch(ctx, progress)
		}
		if err == nil && time.Now().After(c.deadline) {
			return "", unfinished{cellcommand.Pending, c.cleanup.problems}
		}
	}
	if err != nil {
		delete(c.cleanup.heaps, key)
		return "", fmt.Errorf("cannot delete the old copies of moved rows from table %s: %w", h.Name, err)
	}
	return progress.problem, nil
}

// examined includes the slots whose rows may have been in a requested slot when the proof was recorded.
func (c deleter) examined() slots.Set {
	return c.state.withRelated(c.Slots).Intersect(c.state.obsolete())
}

func (c deleter) sum(ctx context.Context, h *heapCleanup, first int64) (checksums, error) {
	scheme := c.state.Scheme
	return sumBySlot(ctx, c.rows, h.table.slot(scheme), h.proof.hash, h.batch(first, h.table.filter(scheme, c.examined())))
}

func (c deleter) readBatch(ctx context.Context, h *heapCleanup) error {
	found, err := c.sum(ctx, h, h.read)
	if len(found) > 0 {
		h.found.add(found)
		h.batches = append(h.batches, batch{h.read, found.total()})
	}
	h.read += pagesPerBatch
	return err
}

func (c deleter) verify(ctx context.Context, h *heapCleanup) error {
	proven, unknown, changed := h.proof.compare(c.state, c.examined(), h.found)
	h.verified, h.deletable = true, c.Slots.Without(unknown).Without(changed)
	if len(h.deletable.Intersect(h.found.slots())) == 0 {
		h.batches = nil
	}
	if unknown, changed = unknown.Intersect(c.Slots), changed.Intersect(c.Slots); len(changed) > 0 {
		h.problem = fmt.Sprintf("the rows of key slots %s in table %s are not those that were moved. Rows were written without the ownership check, "+
			"or a column was dropped or changed", changed, h.Name) + cellcommand.RuleMisplacedRows.Suffix()
	} else if len(unknown) > 0 {
		h.problem = misplacedMessage(h.Name, unknown) + cellcommand.RuleMisplacedRows.Suffix()
	}
	return h.proof.divideAmongPins(ctx, c.rows, c.state, h.OID, proven, h.found)
}

// deleteBatch commits explicitly, so that an abandoned statement cannot delete rows that a later move has copied here.
func (c deleter) deleteBatch(ctx context.Context, h *heapCleanup) error {
	if err := c.useOrigin(ctx); err != nil {
		return err
	}
	first := h.batches[0].firstPage
	var deleted int64
	err := c.rows.transaction(ctx, func() error {
		if err := c.rows.exec(ctx, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"); err != nil {
			return err
		}
		found, err := c.sum(ctx, h, first)
		if err != nil {
			return err
		}
		bypassed, err := bypassedSlots(ctx, c.rows, c.state, h.heap)
		if err != nil {
			return err
		}
		if found.total() != h.batches[0].checksum || len(bypassed.Intersect(h.proof.waived)) > 0 {
			return pending("rows of table %s have changed during their deletion, so Tripod checks them again", h.Name)
		}
		tag, err := c.rows.Exec(ctx, "DELETE "+h.batch(first, h.table.filter(c.state.Scheme, h.deletable)))
		if deleted = tag.RowsAffected(); err != nil {
			return err
		}
		maps.DeleteFunc(found, func(slot int32, _ checksum) bool { return !h.deletable.Has(slot) || h.proof.waived.Has(slot) })
		if err := recordChecksums(ctx, c.rows, h.OID, -1, found); err != nil {
			return err
		}
		return c.rows.exec(ctx, "SELECT tripod_cell.fold_changes()")
	})
	if err == nil {
		h.batches = h.batches[1:]
		c.response.Rows += deleted
	}
	return err
}

func (c deleter) useOrigin(ctx context.Context) error {
	if c.hasOrigin {
		return nil
	}
	const function = "pg_replication_origin_session_setup(text)"
	err := c.db.execGenerated(ctx, "SELECT $1::text WHERE pg_replication_origin_oid($2) IS NULL UNION SELECT $3 WHERE NOT has_function_privilege($4, $5, 'EXECUTE')",
		"SELECT pg_replication_origin_create('"+cleanupOrigin+"')", cleanupOrigin, "GRANT EXECUTE ON FUNCTION "+function+" TO "+RowsUser, RowsUser, function)
	if err == nil {
		err = c.rows.exec(ctx, "SELECT pg_replication_origin_session_setup($1)", cleanupOrigin)
	}
	c.hasOrigin = err == nil
	return err
}

// finish ends a pass. Rows that appear in these slots later have no proof.
func (c deleter) finish(ctx context.Context, problems []string) error {
	if len(problems) > 0 {
		c.cleanup.problems = problems
		clear(c.cleanup.heaps)
		return unfinished{cellcommand.Refused, problems}
	}
	next, relations := c.state, []uint32{}
	next.Copied = c.state.copiedWithout(c.Slots)
	for _, h := range c.cleanup.heaps {
		relations = append(relations, h.OID)
	}
	err := c.save(ctx, next, func() error {
		err := c.db.exec(ctx, "DELETE FROM tripod_cell.bypasses WHERE slot <@ "+multirange(c.Slots)+" AND transaction = ANY ($1)", c.cleanup.bypasses)
		if err != nil {
			return err
		}
		return c.db.exec(ctx, "DELETE FROM tripod_cell.checksums WHERE slot <@ "+multirange(c.Slots)+
			" AND (relation = ANY ($1::oid[]) OR relation NOT IN (SELECT oid FROM pg_class))", relations)
	})
	if err == nil {
		c.cleanup = nil
	}
	return err
}
