package cells

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ErrIncomplete means that a report would have missed rows or counted them twice, because slots were moving. Repeat the report.
var ErrIncomplete = errors.New("slots were moving between the cells")

// Report reads all cells so that each key is counted exactly once. It first takes a snapshot in the database of every cell, which
// may be a standby, and then calls read for one cell after the other. Each query must filter its keyed tables with
// tripod.covers($1, KEY), and pass slots as that parameter.
//
// The snapshots are close in time, but not simultaneous. A message between two cells can therefore appear in both or in neither.
func Report(ctx context.Context, databases map[string]*sql.DB, read func(cell string, tx *sql.Tx, slots []byte) error) error {
	if len(databases) == 0 {
		return errors.New("a report needs the database of every cell")
	}
	ctx, rollBack := context.WithCancel(ctx)
	defer rollBack()
	var snapshots []snapshot
	for _, cell := range slices.Sorted(maps.Keys(databases)) {
		s, err := beginSnapshot(ctx, cell, databases)
		if refusal, ok := AsRefusal(err); ok && refusal.Code == CodeSlotClosed || err == nil && len(snapshots) > 0 && s.version != snapshots[0].version {
			err = ErrIncomplete
		}
		if err != nil {
			return fmt.Errorf("cannot begin the report in cell %s: %w", cell, err)
		}
		snapshots = append(snapshots, s)
	}
	for _, s := range snapshots {
		if err := read(s.cell, s.tx, s.slots); err != nil {
			return err
		}
		if err := s.tx.Commit(); err != nil {
			return err
		}
	}
	return nil
}

type snapshot struct {
	tx      *sql.Tx
	cell    string
	version int64
	slots   []byte
}

func beginSnapshot(ctx context.Context, cell string, databases map[string]*sql.DB) (s snapshot, err error) {
	if s.tx, err = databases[cell].BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}); err != nil {
		return s, err
	}
	var owners string
	if err := s.tx.QueryRowContext(ctx, "SELECT tripod.cell(), * FROM tripod.begin_report()").Scan(&s.cell, &s.version, &owners, &s.slots); err != nil {
		return s, err
	}
	if s.cell != cell {
		return s, fmt.Errorf("the database is that of cell %s", s.cell)
	}
	for owner := range strings.SplitSeq(owners, ",") {
		if databases[owner] == nil {
			return s, fmt.Errorf("cell %s owns slots too, but the report has no database for it", owner)
		}
	}
	s.slots = append([]byte{}, s.slots...) // A driver would send nil as NULL, which matches no row.
	return s, nil
}
