package cell

import (
	"context"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// sequences keeps the values of the managed sequences in the cell's lane, and above those of the other cells.
type sequences struct{ *command }

func (c sequences) maintain(ctx context.Context) (err error) {
	if c.Lanes == 0 {
		return nil
	}
	if c.Lane > 0 && c.Lane != c.state.Lane {
		next := c.state
		next.Lane = c.Lane
		if err := c.save(ctx, next, func() error { return nil }); err != nil {
			return err
		}
	}
	if err := c.db.exec(ctx, "SELECT tripod_cell.forbid_setval(ARRAY(SELECT tripod_cell.managed_sequences()))"); err != nil && !isBusy(err) {
		return err
	}
	// The rule SequenceRange reports a sequence that cannot be advanced. A locked one is advanced by a later command.
	if _, err := c.advance(ctx, c.Floors); err != nil && !isBusy(err) {
		return err
	}
	c.response.Lane = c.state.Lane
	c.response.Sequences, err = value[map[string]int64](ctx, c.db, "SELECT tripod_cell.sequence_values()")
	return err
}

// advance uses a transaction for each sequence, so that it never blocks one while it waits for another. It returns those without enough values.
func (c sequences) advance(ctx context.Context, floors map[string]int64) (exhausted []string, _ error) {
	due, err := column[string](ctx, c.db, `SELECT name::text FROM tripod_cell.managed_sequences() name JOIN pg_sequence ON seqrelid = name
		WHERE NOT tripod_cell.is_in_lane(name) OR tripod_cell.last_value(name)::numeric + seqincrement <= ($1::jsonb->>name::text)::bigint`, floors)
	for _, name := range due {
		advanced, err := value[bool](ctx, c.db, "SELECT tripod_cell.advance_sequence($1::text::regclass, ($2::jsonb->>$1)::bigint)", name, floors)
		if err != nil {
			return nil, err
		} else if !advanced {
			exhausted = append(exhausted, name)
		}
	}
	return exhausted, err
}

// followSource advances the target's sequences past the values in the source's markers, so that the IDs of a moved key keep rising.
func (c sequences) followSource(ctx context.Context) error {
	if c.Lanes == 0 {
		return nil
	}
	marked, err := column[map[string]int64](ctx, c.db, "SELECT sequences FROM tripod_cell.markers WHERE move = $1 AND sequences IS NOT NULL", c.Move.ID)
	if err != nil {
		return err
	}
	floors := map[string]int64{}
	for _, values := range append(marked, c.Floors) {
		cellcommand.RaiseFloors(floors, values)
	}
	exhausted, err := c.advance(ctx, floors)
	if len(exhausted) > 0 {
		return refused("sequence %s has no values left above those of the other cells. Raise its MAXVALUE", exhausted[0])
	}
	return err
}

// outsideLane describes why the cell could still return a value of another cell, or is empty.
func (c sequences) outsideLane(ctx context.Context) (string, error) {
	if c.Lanes == 0 {
		return "", nil
	}
	if c.state.Lane == 0 {
		return "the hub has not assigned the cell its range of IDs yet, for which all cells must respond", nil
	}
	return value[string](ctx, c.db, `SELECT coalesce(min(format('sequence %s is not yet limited to the cell''s IDs', name)), '')
		FROM tripod_cell.managed_sequences() name WHERE NOT tripod_cell.is_in_lane(name)`)
}
