package cell

import (
	"context"
	"fmt"

	"tripod.dev/tripod/internal/cells/slots"
)

// pagesPerBatch bounds the work of one attempt of Delete, and of one query of a checksum.
const pagesPerBatch = 256

// deletion identifies the scan of one table file. Rows of other cells are never updated, so they stay on their pages
// until a rewrite gives the table a new file.
type deletion struct {
	filter string
	file   uint32
}

type heapFile struct {
	Table string
	File  uint32
	Pages int64
}

func (c *command) delete(ctx context.Context) error {
	obsolete := c.state.slotsWhere(func(r slots.Range) bool { return r.Cell != c.Cell && r.MovingTo != c.Cell })
	if r := c.state.Replication; r != nil {
		obsolete = obsolete.Without(r.Move.Slots)
	}
	if needed := c.Slots.Without(obsolete); len(needed) > 0 {
		return refused("the rows of key slots %s cannot be deleted, because cell %s still needs them", needed, c.Cell)
	}
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	budget := int64(pagesPerBatch)
	for _, t := range all.usable() {
		heaps, err := records[heapFile](ctx, c.db, `SELECT oid::regclass::text, relfilenode, pg_relation_size(oid) / current_setting('block_size')::integer
			FROM pg_class WHERE oid = ANY ($1) AND relkind = 'r'`, t.OIDs)
		if err != nil {
			return err
		}
		for _, heap := range heaps {
			scan := deletion{t.filter(c.state.Scheme, c.Slots), heap.File}
			pages := min(budget, heap.Pages-c.deleted[scan])
			if pages <= 0 {
				continue
			}
			if err := c.checkCopied(ctx, t, pageRange("ONLY "+heap.Table, c.deleted[scan], pages)); err != nil {
				return err
			}
			if err := c.deletePages(ctx, heap.Table, scan, pages); err != nil {
				return fmt.Errorf("cannot delete the old copies of moved rows from table %s: %w", heap.Table, err)
			}
			if budget -= pages; budget == 0 {
				return errWorking
			}
		}
	}
	return nil
}

func pageRange(table string, first, pages int64) string {
	return fmt.Sprintf("FROM %s WHERE ctid >= '(%d,0)' AND ctid < '(%d,0)'", table, first, first+pages)
}

// checkCopied refuses to delete rows that may exist nowhere else, such as those of a table that was listed after their move.
func (c *command) checkCopied(ctx context.Context, t table, pages string) error {
	uncopied := c.Slots.Without(c.state.Copied[t.id()])
	if len(uncopied) == 0 {
		return nil
	}
	found, err := value[bool](ctx, c.rows, "SELECT EXISTS (SELECT "+pages+" AND "+t.filter(c.state.Scheme, uncopied)+")")
	if found {
		return refused("table %s in cell %s has rows that belong to other cells (key slots %s) and may exist nowhere else. Copy the rows to their cells, "+
			"and then delete the originals (see docs/cell-applications.md#design-the-tables)", t.Name, c.Cell, uncopied)
	}
	return err
}

// deletePages commits explicitly, so that an abandoned statement cannot delete rows that a later move has copied here.
func (c *command) deletePages(ctx context.Context, table string, scan deletion, pages int64) error {
	var rows int64
	err := c.rows.transaction(ctx, func() error {
		tag, err := c.rows.Exec(ctx, "DELETE "+pageRange("ONLY "+table, c.deleted[scan], pages)+" AND "+scan.filter)
		rows = tag.RowsAffected()
		return err
	})
	if err == nil {
		c.deleted[scan] += pages
		c.response.Rows += rows
	}
	return err
}
