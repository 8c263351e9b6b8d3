package cell

import (
	"context"
	"fmt"

	"tripod.dev/tripod/internal/slots"
)

// pagesPerBatch bounds the work of one attempt of Delete.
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
		return refused("the rows of slots %s cannot be deleted because cell %s owns the slots or is still moving them", needed, c.Cell)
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
			if err := c.deletePages(ctx, heap.Table, scan, pages); err != nil {
				return fmt.Errorf("delete moved rows from table %s: %w", heap.Table, err)
			}
			if budget -= pages; budget == 0 {
				return errWorking
			}
		}
	}
	return nil
}

// deletePages commits explicitly, so that an abandoned statement cannot delete rows that a later move has copied here.
func (c *command) deletePages(ctx context.Context, table string, scan deletion, pages int64) error {
	first := c.deleted[scan]
	var rows int64
	err := c.rows.transaction(ctx, func() error {
		tag, err := c.rows.Exec(ctx, fmt.Sprintf("DELETE FROM ONLY %s WHERE ctid >= '(%d,0)' AND ctid < '(%d,0)' AND %s", table, first, first+pages, scan.filter))
		rows = tag.RowsAffected()
		return err
	})
	if err == nil {
		c.deleted[scan] += pages
		c.response.Rows += rows
	}
	return err
}
