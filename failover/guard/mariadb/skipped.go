package mariadb

import (
	"context"
	"errors"
	"slices"

	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
)

// If a local transaction takes a sequence number while the applier is executing the primary's transaction with that
// number, only that transaction fails. MariaDB commits the later ones of its group, so the replica's position covers
// a transaction that it lacks. An administrator who skips the conflict causes the same state.

var errSkipped = errors.New("the replica lacks a transaction of the primary, because a local transaction has taken its GTID sequence number")

// skipsTransaction is true if replicated transactions follow one that the replica has made under its present server ID.
func skipsTransaction(history gtid.History, self int64) bool {
	return slices.ContainsFunc(history, func(id gtid.ID) bool {
		return int64(id.Server) == self && id.Sequence < history.In(id.Domain).End().Sequence
	})
}

// checkNothingSkipped distrusts a running replica that has skipped a transaction.
func (p *place) checkNothingSkipped(ctx context.Context, db *server.Client) error {
	history, self, err := readHistory(ctx, db)
	if err == nil && skipsTransaction(history, self) {
		return p.distrust(errSkipped, nil)
	}
	return err
}

// readHistory returns the history of a running server's binlog, and its server ID.
func readHistory(ctx context.Context, db *server.Client) (history gtid.History, self int64, err error) {
	row, err := db.Row(ctx, "SELECT @@GLOBAL.server_id AS server, @@gtid_binlog_state AS history")
	if err != nil {
		return nil, 0, err
	}
	history, err = gtid.Parse(row["history"])
	return history, row.Int("server"), err
}
