package cell

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// sampleBytes is how much of all tables together Inspect reads for its estimates.
const sampleBytes = 8 << 20

// inspector has the steps that do not change the slot map.
type inspector struct{ *command }

func (c inspector) read(ctx context.Context) error {
	c.response.Scheme, c.response.Ranges = c.state.Scheme, c.state.Ranges
	scheme := c.Scheme
	foreign := slots.Set{{Last: scheme.Slots + int32(len(scheme.Pinned)) - 1}}.Without(c.Slots)
	if c.state.Epoch > 0 || len(foreign) == 0 {
		return nil
	}
	if key := fmt.Sprint(scheme, foreign, c.Tables); !c.scan.is(key) {
		all, err := c.openRows(ctx)
		if err != nil {
			return err
		}
		c.scan.stop()
		rows := c.takeRows()
		c.scan = startTask(key, rows, func(ctx context.Context) ([]string, error) { return findForeignRows(ctx, rows, all, scheme, foreign) })
	}
	scan := c.scan
	if !scan.finished() {
		return pending("Tripod is checking that the database has no rows whose keys belong to other cells (shards)")
	}
	c.scan, c.response.Problems = nil, scan.value
	return scan.err
}

func (c inspector) fence(ctx context.Context) error {
	if c.Epoch < c.state.Epoch {
		return unfinished{outcome: cellcommand.Stale}
	}
	if next := c.state; next.Epoch > 0 && next.Epoch < c.Epoch {
		next.Epoch = c.Epoch
		if err := c.save(ctx, next, func() error { return nil }); err != nil {
			return err
		}
	}
	return c.read(ctx)
}

func findForeignRows(ctx context.Context, rows conn, all tables, scheme slots.Scheme, foreign slots.Set) (problems []string, err error) {
	for _, t := range all.usable() {
		found, err := value[bool](ctx, rows, "SELECT EXISTS (SELECT FROM "+t.Name+" WHERE "+t.filter(scheme, foreign)+")")
		if err != nil {
			return nil, fmt.Errorf("cannot read table %s: %w", t.Name, err)
		}
		if found {
			problems = append(problems, fmt.Sprintf("table %s has rows that would become unreachable, because the KeySpace assigns their keys to other cells. "+
				"Delete the rows, or assign their key ranges to this cell in initialSlots", t.Name))
		}
	}
	return problems, nil
}

func (c inspector) inspect(ctx context.Context) error {
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	c.response.FreeBytes, c.response.Tables = c.cfg.FreeBytes(), make([]cellcommand.TableFacts, len(all))
	for i, t := range all {
		if t.Problem != "" {
			continue
		}
		if c.response.Tables[i], err = c.facts(ctx, t); err != nil {
			return fmt.Errorf("cannot inspect table %s: %w", t.Name, err)
		}
	}
	c.response.Problems, err = c.problems(ctx, all, len(c.state.Ranges.OwnedBy(c.Cell).Intersect(c.Slots)) > 0)
	return err
}

// problems returns what prevents the database from being the source or the target of a move.
func (c inspector) problems(ctx context.Context, all tables, isSource bool) ([]string, error) {
	problems, err := column[string](ctx, c.db, render("server_problems.sql", nil), isSource)
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, t := range all {
		if t.Problem != "" {
			problems = append(problems, "table "+t.Name+" "+t.Problem)
			continue
		}
		if len(t.Repairs) > 0 {
			problems = append(problems, "the triggers that keep rows of other cells out of table "+t.Name+" are missing or disabled. "+
				"Tripod restores them in about 30 s, so retry then")
		}
		keys = append(keys, slices.Repeat([]string{t.Key}, len(t.OIDs))...)
	}
	more, err := column[string](ctx, c.db, render("table_problems.sql", nil), all.usable().oids(), keys)
	return append(problems, more...), err
}

func (c inspector) facts(ctx context.Context, t table) (facts cellcommand.TableFacts, err error) {
	if facts.Definition, err = column[string](ctx, c.db, render("definition.sql", nil), t.OIDs[0]); err != nil {
		return facts, err
	}
	if facts.Sequences, err = records[cellcommand.Sequence](ctx, c.db, render("sequences.sql", nil), t.OIDs[0]); err != nil {
		return facts, err
	}
	for i, s := range facts.Sequences {
		if facts.Sequences[i].Next, err = c.nextValue(ctx, s); err != nil {
			return facts, err
		}
	}
	var heap, total, matching, sampled float64
	if err := c.db.QueryRow(ctx, "SELECT sum(pg_relation_size(r))::float8, sum(pg_total_relation_size(r))::float8 FROM unnest($1::oid[]) r", t.OIDs).
		Scan(&heap, &total); err != nil {
		return facts, err
	}
	fraction := min(1, sampleBytes/float64(len(c.Tables))/max(1, heap))
	err = c.rows.QueryRow(ctx, "SELECT count(*) FILTER (WHERE "+t.filter(c.Scheme, c.Slots)+"), count(*) FROM "+t.Name+" TABLESAMPLE SYSTEM ($1)",
		100*fraction).Scan(&matching, &sampled)
	facts.Rows, facts.Bytes = int64(matching/fraction), int64(total*matching/max(1, sampled))
	return facts, err
}

// nextValue queries the sequence itself, because no view shows a value that RESTART has set and that nobody has used yet.
func (c inspector) nextValue(ctx context.Context, s cellcommand.Sequence) (int64, error) {
	oid, err := value[uint32](ctx, c.db, "SELECT seqrelid FROM pg_sequence WHERE seqrelid = to_regclass($1)", s.Name)
	if err != nil {
		return 0, err
	}
	if err := c.db.execGenerated(ctx, render("grants.sql", nil), RowsUser, []uint32{oid}, []string{"SELECT"}); err != nil {
		return 0, err
	}
	return value[int64](ctx, c.rows, "SELECT last_value + is_called::integer * $1::bigint FROM "+s.Name, s.Increment)
}
