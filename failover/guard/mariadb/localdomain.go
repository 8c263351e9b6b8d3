package mariadb

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// Even FLUSH STATUS is a transaction. In the primary's GTID domain, it would take the sequence number of a transaction
// that the applier may be executing: a schema change then takes effect without a binlog entry. So the sessions of a
// replica log in another domain, where they disturb nothing. A session keeps the domain with which it has connected.

// separateLocalWrites gives a replica's new sessions the domain below the main one, which is the highest.
func separateLocalWrites(ctx context.Context, db *server.Client, main uint32) error {
	return db.Exec(ctx, "SET GLOBAL gtid_domain_id = ?", max(main, 1)-1)
}

// sessionsBefore includes the sessions that are logging in. Tripod's own sessions on a replica write no binlog.
const sessionsBefore = `SELECT id AS id FROM information_schema.PROCESSLIST WHERE id < ? AND host <> '' AND user NOT IN ('system user', 'event_scheduler')
	AND LOCATE('tripod_', user) <> 1 AND command NOT IN ('Daemon', 'Killed', 'Binlog Dump') AND IS_USED_LOCK(concat(?, id)) IS NULL`

// returnToMainDomain precedes a promotion. It ends the sessions of the other domain, because replicas would apply
// their writes in any order relative to those of new sessions.
func (p *place) returnToMainDomain(ctx context.Context, db *server.Client, main uint32) error {
	if err := db.Exec(ctx, "SET GLOBAL gtid_domain_id = ?", main); err != nil {
		return err
	}
	fresh := server.Open(p.Logged())
	defer fresh.Close()
	first, err := fresh.Row(ctx, "SELECT CONNECTION_ID() AS id")
	if err == nil {
		err = mysqlfamily.EndSessions(ctx, db, 0, sessionsBefore, first.Int("id"), server.GuardSessionLock)
	}
	if err != nil {
		return fmt.Errorf("cannot end the sessions that were opened before the promotion: %w", err)
	}
	return nil
}
