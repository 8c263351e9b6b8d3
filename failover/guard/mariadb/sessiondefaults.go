package mariadb

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// MariaDB has no super_read_only, so an administrator can write on any server at any time. The guard makes that harmless
// through global variables that a session copies when it connects. It ends the older sessions when it changes one back.

// refuseEarlyWrites runs before a restarted primary accepts connections. A write would wait for the standby,
// and its locks could block the clone of that standby.
const refuseEarlyWrites = "SET GLOBAL tx_read_only = 1"

// allowWrites undoes refuseEarlyWrites, once the standby has caught up.
func (p *place) allowWrites(ctx context.Context, db *server.Client) error {
	return p.setForAllSessions(ctx, db, "tx_read_only", 0)
}

// separateLocalWrites is the statement that gives a replica's sessions the GTID domain below the main one, which is the highest.
// Even FLUSH STATUS is a transaction. In the main domain, it would take the sequence number of one that the applier may be executing,
// and a schema change would then take effect without a binlog entry.
func separateLocalWrites(main uint32) string {
	return fmt.Sprint("SET GLOBAL gtid_domain_id = ", max(main, 1)-1)
}

// returnToMainDomain precedes a promotion. Replicas would apply the writes of two domains in any order.
func (p *place) returnToMainDomain(ctx context.Context, db *server.Client, main uint32) error {
	return p.setForAllSessions(ctx, db, "gtid_domain_id", main)
}

// sessionsBefore includes the sessions that are logging in. Those of Tripod depend on neither variable.
const sessionsBefore = `SELECT id AS id FROM information_schema.PROCESSLIST WHERE id < ? AND host <> '' AND user NOT IN ('system user', 'event_scheduler')
	AND command NOT IN ('Daemon', 'Killed', 'Binlog Dump') AND ` + mysqlfamily.NotTripodsSession

// setForAllSessions sets a global variable, and ends the sessions that have copied its former value.
func (p *place) setForAllSessions(ctx context.Context, db *server.Client, variable string, value uint32) error {
	if err := db.Exec(ctx, "SET GLOBAL "+variable+" = ?", value); err != nil {
		return err
	}
	fresh := server.Open(p.Local())
	defer fresh.Close()
	first, err := fresh.Row(ctx, "SELECT CONNECTION_ID() AS id")
	if err == nil {
		err = mysqlfamily.EndSessions(ctx, db, 0, sessionsBefore, first.Int("id"))
	}
	if err != nil {
		return fmt.Errorf("cannot end the sessions that have the former value of %s: %w", variable, err)
	}
	return nil
}
