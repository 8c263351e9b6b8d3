package mariadb

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/mysql/gtid"
)

// StandbyPosition implements guard.LogComparer. It omits the standby's errant transactions.
func (c copies) StandbyPosition(ctx context.Context, address string) (string, error) {
	standby, _, err := c.ConnectToSource(ctx, address)
	if err != nil {
		return "", err
	}
	defer standby.Close()
	row, err := standby.Row(ctx, "SELECT @@GLOBAL.server_id AS server")
	if err != nil {
		return "", err
	}
	applied, err := readApplied(ctx, standby)
	return slices.DeleteFunc(applied, func(id gtid.ID) bool { return int64(id.Server) == row.Int("server") }).String(), err
}

// LostLog implements guard.LogComparer.
func (c copies) LostLog(ctx context.Context, positions []string) (string, error) {
	own, _, err := c.holds(ctx)
	if err != nil {
		return "", err
	}
	for _, position := range positions {
		applied, err := gtid.Parse(position)
		if err != nil {
			return "", err
		}
		if applied.Contains(own.history) && applied.Count() > own.history.Count() {
			return fmt.Sprintf("the transactions after GTID %s up to %s", own.history.Position(), applied.Position()), nil
		}
	}
	return "", nil
}
