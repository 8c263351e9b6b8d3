// Package mysqlserver is what the driver and the guard both know about a running MySQL. The client
// and the account names are those of MariaDB's package server.
package mysqlserver

import (
	"cmp"
	"context"
	"strings"

	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/mysqlversion"
	"tripod.dev/tripod/internal/mysql/server"
)

// Name is the driver's name.
const Name = "mysql"

// NoRollback says, as the facts of a Divergence, that the database cannot roll back a logged transaction.
const NoRollback = "no rollback"

// PromotedIntact is the key of a row in tripod.probe, and no cluster's name. A primary has that row if it had
// never lost a transaction that it had received when it was promoted.
const PromotedIntact = "(promoted intact)"

// ReconnectLock is a named lock that a guard holds on its replica while it reconnects that to the primary.
// The guard does not take it again after a failed attempt, because the driver may then have to repair the replica.
const ReconnectLock = "tripod.reconnecting"

// State is what a server reports about itself.
type State struct {
	Writable bool
	// UUID is new at every start.
	UUID     string
	Executed gtidset.Set
}

// ReadState takes no lock that a waiting commit holds.
func ReadState(ctx context.Context, c *server.Client) (State, error) {
	row, err := c.Row(ctx, "SELECT NOT @@read_only AS writable, @@server_uuid AS uuid, @@GLOBAL.gtid_executed AS executed")
	if err != nil {
		return State{}, err
	}
	executed, err := gtidset.Parse(row["executed"])
	return State{Writable: row.Int("writable") == 1, UUID: row["uuid"], Executed: executed}, err
}

// Committing returns the transactions that have a GTID and are not yet in gtid_executed.
func Committing(ctx context.Context, c *server.Client) (gtidset.Set, error) {
	row, err := c.Row(ctx, "SELECT @@GLOBAL.gtid_owned AS owned")
	if err != nil {
		return nil, err
	}
	return gtidset.ParseOwned(row["owned"])
}

// Logged returns every transaction that a primary can have sent before the call. gtid_executed alone
// lacks the commits that wait for the standby, so these would look errant on a replica.
func Logged(ctx context.Context, c *server.Client) (gtidset.Set, error) {
	// A transaction moves from the first set to the second, so this order misses none.
	committing, err := Committing(ctx, c)
	if err != nil {
		return nil, err
	}
	state, err := ReadState(ctx, c)
	return state.Executed.Union(committing), err
}

// Replica is the state of a server's replication.
type Replica struct {
	State
	// Threads is zero if the server has no source. Its received GTIDs and OutOfOrder are not used.
	Threads server.Replication
	// Retrieved holds the complete transactions in the relay log.
	Retrieved gtidset.Set
	// detached is true if the receiver neither runs nor tries to connect.
	detached bool
}

// ReadReplica reads the threads first, so Executed is final if the applier has stopped.
func ReadReplica(ctx context.Context, c *server.Client) (r Replica, err error) {
	const accessDenied, sourceCannotSendBinlog = 1045, 13114
	row, err := c.Row(ctx, "SHOW REPLICA STATUS")
	if err != nil {
		return r, err
	}
	r.Threads = server.Replication{
		// The receiver also runs while it requests a binlog that the source will refuse. It then knows no file yet.
		Receives: row["Replica_IO_Running"] == "Yes" && row["Source_Log_File"] != "", Applies: row["Replica_SQL_Running"] == "Yes",
		Confirms: strings.HasPrefix(row["Source_User"], server.StandbyPrefix), Error: cmp.Or(row["Last_SQL_Error"], row["Last_IO_Error"]),
		LogGone: row.Int("Last_IO_Errno") == sourceCannotSendBinlog, Denied: row.Int("Last_IO_Errno") == accessDenied,
	}
	r.detached = row["Replica_IO_Running"] == "No"
	if row["Seconds_Behind_Source"] != "" {
		r.Threads.Behind = new(row.Int("Seconds_Behind_Source"))
	}
	if r.Retrieved, err = gtidset.Parse(row["Retrieved_Gtid_Set"]); err != nil {
		return r, err
	}
	r.State, err = ReadState(ctx, c)
	return r, err
}

// OnDisk returns the primary's transactions that the replica surely holds after a power loss. The end of
// the relay log may not be flushed, until the guard detaches a standby.
func (r Replica) OnDisk() gtidset.Set {
	durable := r.Executed.Subtract(r.Executed.OfServer(r.UUID))
	if r.Threads.Confirms && r.detached {
		return durable.Union(r.Retrieved)
	}
	return durable
}

// CheckVersion validates @@version or the output of mysqld --version.
func CheckVersion(text string) error { return mysqlversion.Check(text) }
