package cell

import (
	"context"
	"fmt"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// sampleBytes is how much of all tables together Inspect reads for its estimates.
const sampleBytes = 8 << 20

// inspector has the steps that do not change the slot map.
type inspector struct{ *command }

func (c inspector) read(ctx context.Context) error {
	c.response.Scheme, c.response.Ranges = c.state.Scheme, c.state.Ranges
	if c.state.Epoch > 0 {
		return nil
	}
	all, err := c.describeTables(ctx)
	if err != nil {
		return err
	}
	invalid, err := c.scanKeys(ctx, all)
	for _, finding := range invalid {
		c.report("%s", finding)
	}
	scheme := c.Scheme
	foreign := slots.Set{{Last: scheme.Slots + int32(len(scheme.Pinned)) - 1}}.Without(c.Slots)
	if err != nil || len(invalid) > 0 || len(foreign) == 0 {
		return err
	}
	if key := fmt.Sprint(scheme, foreign, c.Tables); !c.scan.is(key) {
		if _, err := c.openRows(ctx); err != nil {
			return err
		}
		c.scan.stop()
		rows := c.takeRows()
		c.scan = startTask(key, rows, func(ctx context.Context) ([]string, error) { return findForeignRows(ctx, rows, all, scheme, foreign) })
	}
	scan := c.scan
	if !scan.finished() {
		return pending("Tripod is checking that the database has no rows whose keys belong to other cells")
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
		found, err := value[bool](ctx, rows, "SELECT EXISTS (SELECT FROM "+t.Table+" WHERE "+t.filter(scheme, foreign)+")")
		if err != nil {
			return nil, fmt.Errorf("cannot read table %s: %w", t.Table, err)
		}
		if found {
			problems = append(problems, fmt.Sprintf("table %s has rows that would become unreachable, because the KeySpace assigns their keys to other cells. "+
				"Delete the rows, or assign their key ranges to this cell in initialSlots", t.Table))
		}
	}
	return problems, nil
}

func (c inspector) inspect(ctx context.Context) error {
	if c.Protocol < cellcommand.Protocol {
		return refused("the hub is older than tripod-guard, and would not verify the moved rows. Upgrade the hub")
	}
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	c.response.FreeBytes, c.response.Tables = c.cfg.FreeBytes(), make([]cellcommand.TableFacts, len(all))
	for i, t := range all {
		if t.Problem != "" {
			continue
		}
		if c.response.Tables[i], err = c.estimate(ctx, t); err != nil {
			return fmt.Errorf("cannot inspect table %s: %w", t.Table, err)
		}
	}
	if c.response.Problems, err = c.problems(ctx, all, len(c.state.Ranges.OwnedBy(c.Cell).Intersect(c.Slots)) > 0); err != nil {
		return err
	}
	unfinishedWork, err := maintainer(c).audit(ctx)
	if err == nil && len(c.response.Problems)+len(c.response.Findings) == 0 && len(unfinishedWork) > 0 {
		return unfinished{cellcommand.Pending, unfinishedWork}
	}
	return err
}

// problems returns what prevents the database from being the source or the target of a move, apart from the schema rules.
func (c inspector) problems(ctx context.Context, all tables, isSource bool) ([]string, error) {
	problems, err := column[string](ctx, c.db, render("server_problems.sql", nil), isSource)
	for _, t := range all.usable() {
		if len(t.Repairs) > 0 {
			problems = append(problems, "the triggers that keep rows of other cells out of table "+t.Table+" are missing or disabled. "+
				"Tripod restores them in about 30 s, so retry then")
		}
	}
	return problems, err
}

func (c inspector) estimate(ctx context.Context, t table) (facts cellcommand.TableFacts, err error) {
	var heap, total, matching, sampled float64
	if err := c.db.QueryRow(ctx, "SELECT sum(pg_relation_size(r))::float8, sum(pg_total_relation_size(r))::float8 FROM unnest($1::oid[]) r", t.OIDs).
		Scan(&heap, &total); err != nil {
		return facts, err
	}
	fraction := min(1, sampleBytes/float64(len(c.Tables))/max(1, heap))
	err = c.rows.QueryRow(ctx, "SELECT count(*) FILTER (WHERE "+t.filter(c.Scheme, c.Slots)+"), count(*) FROM "+t.Table+" TABLESAMPLE SYSTEM ($1)",
		100*fraction).Scan(&matching, &sampled)
	facts.Rows, facts.Bytes = int64(matching/fraction), int64(total*matching/max(1, sampled))
	return facts, err
}
