package mysql

import (
	"context"
	"errors"
	"fmt"
	"os"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
)

// By default, a dump of mysqldump turns the binlog off for its session, and adds its GTIDs to gtid_purged.
// A primary that loads such a dump has data and GTIDs that no binlog file mentions, and that no replica receives.

func readPurgedGTIDs(ctx context.Context, db *server.Client) (gtidset.Set, error) {
	row, err := db.Row(ctx, "SELECT @@GLOBAL.gtid_purged AS purged")
	if err != nil {
		return nil, err
	}
	return gtidset.Parse(row["purged"])
}

func (p place) readInitialGTIDs() (gtidset.Set, error) {
	text, err := nofollow.ReadFile(p.Data(initialGTIDs))
	if err != nil {
		return nil, err
	}
	return gtidset.Parse(string(text))
}

// recordPurgedGTIDs keeps the position in the server's files equal to its gtid_executed.
func (p place) recordPurgedGTIDs(ctx context.Context, db *server.Client) error {
	purged, err := readPurgedGTIDs(ctx, db)
	if err != nil {
		return err
	}
	recorded, err := p.readInitialGTIDs()
	if err != nil || recorded.Contains(purged) {
		return err
	}
	return durable.WriteFile(p.Data(initialGTIDs), []byte(recorded.Union(purged).String()), 0o600)
}

// checkPurgedGTIDs stops a receiving replica that lacks purged GTIDs. MySQL notices them only when the replica
// connects again, and the driver then re-clones it. While the dump is still being loaded, a clone would be
// incomplete, so the replica keeps acknowledging commits.
func (l *link) checkPurgedGTIDs(ctx context.Context, primary *server.Client, state mysqlserver.Replica) error {
	purged, err := readPurgedGTIDs(ctx, primary)
	if err == nil && !state.Executed.Union(state.Retrieved).Contains(purged) {
		state, err = mysqlserver.ReadReplica(ctx, l.db) // the first reading is older than gtid_purged
	}
	if err != nil {
		return err
	}
	missing := purged.Subtract(state.Executed.Union(state.Retrieved))
	if len(missing) == 0 {
		return os.RemoveAll(l.place.Data(mysqlfamily.UnloggedTransactionsFile))
	}
	reason := fmt.Sprintf("it lacks the transactions %.200s, which the primary has in gtid_purged, probably from a restored dump", missing.String())
	if err := l.place.RecordUnloggedTransactions(reason); err != nil {
		return err
	}
	if restoring, err := isRestoringDump(ctx, primary); err != nil || restoring {
		return err
	}
	return errors.Join(errors.New("the replica must be re-cloned, because "+reason), l.stopReceiver(ctx))
}

// isRestoringDump is true while a session loads a dump outside the binlog. mysqldump saves sql_log_bin in a
// user variable at the beginning of a dump, and restores it at the end.
func isRestoringDump(ctx context.Context, db *server.Client) (bool, error) {
	sessions, err := db.Rows(ctx, "SELECT thread_id AS id FROM performance_schema.user_variables_by_thread WHERE variable_name = 'MYSQLDUMP_TEMP_LOG_BIN'")
	for _, session := range sessions {
		unlogged, err := db.Row(ctx, `SELECT 1 FROM performance_schema.variables_by_thread
			WHERE thread_id = ? AND variable_name = 'sql_log_bin' AND variable_value = 'OFF'`, session.Int("id"))
		if err != nil || unlogged != nil {
			return unlogged != nil, err
		}
	}
	return false, err
}
