package cell

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// pagesPerBatch bounds the work of one query of a scan or a deletion.
const pagesPerBatch = 256

// checksum describes a set of rows. It does not depend on their order, and rows can be added to it and subtracted from it.
type checksum struct{ Rows, Sum int64 }

func (c checksum) plus(other checksum) checksum {
	return checksum{c.Rows + other.Rows, c.Sum + other.Sum}
}

// checksums holds the checksum of each slot that has rows.
type checksums map[int32]checksum

func (all checksums) add(other checksums) {
	for slot, c := range other {
		all[slot] = all[slot].plus(c)
	}
}

func (all checksums) total() (total checksum) {
	for _, c := range all {
		total = total.plus(c)
	}
	return total
}

func (all checksums) slots() slots.Set {
	var spans []slots.Span
	for slot := range all {
		spans = append(spans, slots.Span{First: slot, Last: slot})
	}
	return slots.NewSet(spans...)
}

func rowHash(columns []string) string {
	return "hashtextextended(ROW(" + strings.Join(columns, ", ") + `)::text COLLATE "C", 0)`
}

// heap is an ordinary table or a partition. A rewrite gives it a new file.
type heap struct {
	OID, File uint32
	Name      string
	Pages     int64
}

func (t table) heaps(ctx context.Context, db conn) ([]heap, error) {
	return records[heap](ctx, db, `SELECT oid, relfilenode, oid::regclass::text, pg_relation_size(oid) / current_setting('block_size')::integer
		FROM pg_class WHERE oid = ANY ($1) AND relkind = 'r' ORDER BY 1`, t.OIDs)
}

// batch returns the FROM and WHERE clauses for the batch of pages that begins at first.
func (h heap) batch(first int64, filter string) string {
	return fmt.Sprintf("FROM ONLY %s WHERE ctid >= '(%d,0)' AND ctid < '(%d,0)' AND %s", h.Name, first, first+pagesPerBatch, filter)
}

// sumBySlot takes expressions for a row's slot and hash, and the rest of a query.
func sumBySlot(ctx context.Context, rows conn, slot, hash, from string) (checksums, error) {
	query := fmt.Sprintf("SELECT %s, count(*), tripod_cell.wrap(sum(%s)) %s GROUP BY 1", slot, hash, from)
	result, _ := rows.Query(ctx, query, pgx.QueryExecModeExec) // ForEachRow returns the error
	found := checksums{}
	var number int32
	var c checksum
	_, err := pgx.ForEachRow(result, []any{&number, &c.Rows, &c.Sum}, func() error {
		found[number] = c
		return nil
	})
	return found, err
}

// scan reads the rows of some slots in batches. It rests for as long as each batch took, so that it uses at most half of one processor.
func (h heap) scan(ctx context.Context, rows conn, slot, hash, filter string) (checksums, error) {
	found := checksums{}
	for first := int64(0); first < h.Pages; first += pagesPerBatch {
		began := time.Now()
		batch, err := sumBySlot(ctx, rows, slot, hash, h.batch(first, filter))
		if err != nil {
			return nil, fmt.Errorf("cannot read table %s: %w", h.Name, err)
		}
		found.add(batch)
		if err := rest(ctx, time.Since(began)); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// recordChecksums adds checksums to the stored ones at the next fold, or subtracts them if the sign is -1.
func recordChecksums(ctx context.Context, rows conn, relation uint32, sign int64, all checksums) error {
	var numbers []int32
	var counts, sums []int64
	for slot, c := range all {
		numbers, counts, sums = append(numbers, slot), append(counts, sign*c.Rows), append(sums, sign*c.Sum)
	}
	return rows.exec(ctx, "INSERT INTO tripod_cell.changes SELECT $1::oid, * FROM unnest($2::integer[], $3::bigint[], $4::bigint[])",
		relation, numbers, counts, sums)
}

// resetChecksums stores the checksums of the moving rows in a transaction's snapshot. They include the changes that are visible in it.
func resetChecksums(ctx context.Context, rows conn, all tables, scheme slots.Scheme, moving slots.Set) error {
	if err := rows.exec(ctx, "DELETE FROM tripod_cell.changes; DELETE FROM tripod_cell.checksums WHERE slot <@ "+multirange(moving)); err != nil {
		return err
	}
	for _, t := range all {
		// The lock keeps VACUUM FULL from moving rows to other pages.
		if err := rows.exec(ctx, "LOCK "+t.Table+" IN ACCESS SHARE MODE"); err != nil {
			return err
		}
		heaps, err := t.heaps(ctx, rows)
		if err != nil {
			return err
		}
		for _, h := range heaps {
			found, err := h.scan(ctx, rows, t.slot(scheme), rowHash(t.Columns), t.filter(scheme, moving))
			if err != nil {
				return err
			}
			if err := recordChecksums(ctx, rows, h.OID, 1, found); err != nil {
				return err
			}
		}
	}
	return rows.exec(ctx, "SELECT tripod_cell.fold_changes()")
}

// totals returns the stored checksum of each table's rows in some slots.
func totals(ctx context.Context, db conn, all tables, set slots.Set) ([]cellcommand.TableFacts, error) {
	facts := make([]cellcommand.TableFacts, len(all))
	query := "SELECT coalesce(sum(rows), 0)::bigint, to_hex(tripod_cell.wrap(coalesce(sum(sum), 0))) FROM tripod_cell.checksums " +
		"WHERE relation = ANY ($1::oid[]) AND slot <@ " + multirange(set)
	for i, t := range all {
		if err := db.QueryRow(ctx, query, t.OIDs).Scan(&facts[i].Rows, &facts[i].Digest); err != nil {
			return nil, err
		}
	}
	return facts, nil
}

// recordingCode returns the body of tripod_cell.record_change. A move forbids DDL, so the code can name the columns.
func recordingCode(all tables, scheme slots.Scheme, moving slots.Set) string {
	code := "#variable_conflict use_column\nBEGIN\n"
	for _, t := range all {
		code += fmt.Sprintf("IF $1 = ANY ('%s') THEN\n", strings.NewReplacer("[", "{", " ", ",", "]", "}").Replace(fmt.Sprint(t.OIDs)))
		for _, version := range []struct{ record, absent, sign string }{{"old", "INSERT", "-1"}, {"new", "DELETE", "1"}} {
			fields := make([]string, len(t.Columns))
			for i, column := range t.Columns {
				fields[i] = version.record + "." + column
			}
			code += fmt.Sprintf(`IF $2 <> '%s' THEN
INSERT INTO tripod_cell.changes SELECT $1, %s, %s, tripod_cell.wrap(%[3]s * %s::numeric) FROM (SELECT %s.%s) AS key(%[6]s) WHERE %s;
END IF;
`, version.absent, t.slot(scheme), version.sign, rowHash(fields), version.record, t.Column, t.filter(scheme, moving))
		}
		code += "RETURN;\nEND IF;\n"
	}
	return code + "END"
}
