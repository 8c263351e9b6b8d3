package mariadb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// MariaDB has no super_read_only, so an administrator can write as soon as the server accepts connections.
// Whatever must precede that write runs from the init file.

// plainSession makes the init file independent of a Dataset's parameters.
const plainSession = "SET NAMES utf8mb4, sql_mode = '', max_statement_time = 0"

// openMemoryTables opens each MEMORY table, because MariaDB logs a TRUNCATE for the first session that does so after a start.
// A table that cannot be opened must not end the init file.
const openMemoryTables = "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; " +
	"FOR t IN (SELECT replace(table_schema, '`', '``') AS db, replace(table_name, '`', '``') AS name" + server.UserTables + " AND engine = 'MEMORY') DO " +
	"EXECUTE IMMEDIATE concat('DO (SELECT 1 FROM `', t.db, '`.`', t.name, '` LIMIT 1)'); END FOR; END"

// launchReplica opens the MEMORY tables outside the binlog, where a TRUNCATE would be an errant transaction.
func (p *place) launchReplica(ctx context.Context, args []string, mainDomain uint32) (*daemon, error) {
	return p.launchAndRecover(ctx, args, plainSession, openMemoryTables, separateLocalWrites(mainDomain))
}

// launchPrimary starts a server whose first client already waits for the standby, if synchronous is true.
func (p *place) launchPrimary(ctx context.Context, args []string, synchronous, upgrade bool) (*daemon, error) {
	setup := []string{plainSession, "SET sql_log_bin = 1",
		// The TRUNCATE of each MEMORY table is logged before commits wait. Otherwise the dump for the
		// standby's clone could be the session that logs it, and would wait for that standby forever.
		"IF @@gtid_binlog_state LIKE concat('%-', @@server_id, '-%') THEN SHUTDOWN; ELSE " + openMemoryTables + "; END IF"}
	if synchronous {
		setup = append(setup, "SET GLOBAL rpl_semi_sync_master_enabled = 1")
	}
	if synchronous && !upgrade { // mariadb-upgrade could not write
		setup = append(setup, refuseEarlyWrites)
	}
	d, err := p.launch(ctx, args, setup...)
	if errors.Is(err, mysqlfamily.ErrShutDown) {
		// The crash recovery has logged a schema change. It does not flag that statement as DDL, so a parallel applier would commit
		// the next transaction before it. But that applier waits for its workers wherever the primary has restarted.
		// Every start needs a server ID of its own, or its new binlog would look like a rotation. The last option wins.
		return p.launch(ctx, append(slices.Clone(args), fmt.Sprint("--server-id=", freshID())), setup...)
	}
	return d, err
}
