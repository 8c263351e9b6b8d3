package mariadb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// lockWaitTimeout is the number of the error ER_LOCK_WAIT_TIMEOUT.
const lockWaitTimeout = 1205

// follow has the replica steered towards the primary at address from now on, if there is one.
func (e *engine) follow(l *instance, address string) {
	if l.StopFollowing(); address != "" {
		f := &mysqlfamily.Follower{Place: e.Place, Replica: follower{e.place, l.Client, l.Settings}, Instance: l,
			Address: address, StandbyAccount: server.StandbyPrefix + e.Cluster}
		l.Follow((&crashChecker{place: e.place, replica: l.Client, address: address}).run, f.Run)
	}
}

// follower implements mysqlfamily.Replica.
type follower struct {
	*place
	replica  *server.Client
	settings *mysqlfamily.ManagedSettings
}

func (f follower) OnDisk(ctx context.Context, primary *server.Client) (transactions int64, receiving bool, err error) {
	r, err := f.replica.Replication(ctx)
	if r.OutOfOrder { // the history would hide the transaction that is missing
		return 0, false, f.distrust(errors.New(r.Error), nil)
	}
	if r.Denied {
		return 0, false, fmt.Errorf("%w: %s", mysqlfamily.ErrDenied, r.Error)
	}
	if err != nil || !r.Receives {
		return 0, false, err
	}
	if may, err := f.mayReport(ctx, primary); err != nil || !may {
		return 0, false, err
	}
	// The receiver seems to run for a moment before a primary that has lost transactions refuses it. A report would then
	// acknowledge that primary's new commits, which have the same sequence numbers.
	if source, err := primary.State(ctx); err != nil || r.Received != (gtid.ID{}) && !source.History.Holds(r.Received) {
		return 0, false, err
	}
	state, err := f.replica.State(ctx)
	if err == nil {
		err = f.checkOtherDomains(ctx, state.History)
	}
	// A transaction that somebody has made on the replica does not count as one of the primary's.
	for _, received := range r.ReceivedPosition() {
		transactions += min(r.OnDisk(state.History).In(received.Domain).End().Sequence, received.Sequence)
	}
	return transactions, true, err
}

// checkOtherDomains stops a replica that has an errant transaction, so that the driver measures it.
// With a single domain, the primary's next transaction stops the applier.
func (f follower) checkOtherDomains(ctx context.Context, history gtid.History) error {
	if len(history.Domains()) < 2 {
		return nil
	}
	_, self, err := readHistory(ctx, f.replica)
	for _, id := range history {
		if err == nil && int64(id.Server) == self {
			return errors.Join(fmt.Errorf("the replica has the errant transaction %s", id), f.replica.Exec(context.WithoutCancel(ctx), "STOP SLAVE IO_THREAD"))
		}
	}
	return err
}

// mayReport keeps a crashed replica from becoming the synchronous standby before its crash check has passed,
// because the hub chooses among the replicas that report. The exception is a primary that waits for this
// replica already, or for a standby that is gone. The check cannot finish while that primary's commits wait.
func (f follower) mayReport(ctx context.Context, primary *server.Client) (bool, error) {
	if !f.crashCheck.Load().GetCrashed() {
		return true, nil
	}
	needed, err := primary.Row(ctx, `SELECT 1 FROM tripod.awaited a WHERE a.cluster = ?
		OR NOT EXISTS (SELECT 1 FROM tripod.standbys s WHERE s.cluster = a.cluster AND s.at > UTC_TIMESTAMP(6) - INTERVAL 3 SECOND)`, f.Cluster)
	return needed != nil, err
}

// Connect changes the account, the offer of confirmations and the flushing of the relay log together,
// while nothing is received. A flush for each event is slower than a primary that waits for nobody,
// so a replica that always flushed would never catch up with a busy one.
func (f follower) Connect(ctx context.Context, _ *server.Client, login server.Login) error {
	if err := f.detach(ctx, f.replica); err != nil {
		return err
	}
	if err := resumeAtBinlog(ctx, f.replica); err != nil {
		return err
	}
	// A statement that is given up goes on in the server, and might come after a promotion's.
	ctx = context.WithoutCancel(ctx)
	if err := changeSource(ctx, f.replica, login); err != nil {
		return err
	}
	acknowledges, flush := login.User != server.ReplicationUser, mysqlfamily.Setting{Name: "sync_relay_log", Value: "0"}
	if acknowledges {
		flush.Value = "1"
	}
	if err := errors.Join(f.settings.Set(ctx, flush, acknowledges), f.settings.SetAcknowledging(ctx, "rpl_semi_sync_slave_enabled", acknowledges)); err != nil {
		return err
	}
	return f.replica.Exec(ctx, "START SLAVE")
}

// resumeAtBinlog makes a stopped replica continue after the end of its own binlog. The statement waits for a backup's read lock,
// and meanwhile blocks SHOW SLAVE STATUS. It therefore waits in short attempts, or the guard's queries would use up all connections.
func resumeAtBinlog(ctx context.Context, replica *server.Client) error {
	return retry.Poll(ctx, mysqlfamily.PollInterval, func() (bool, error) {
		err := replica.Exec(context.WithoutCancel(ctx), "SET STATEMENT lock_wait_timeout = 1 FOR SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
		if server.ErrorNumber(err) == lockWaitTimeout {
			return false, nil
		}
		return true, err
	})
}

// changeSource tells a replica, whose replication is stopped, where it gets the binlog from.
func changeSource(ctx context.Context, replica *server.Client, source server.Login) error {
	host, service, _ := net.SplitHostPort(source.Address)
	port, err := strconv.Atoi(service)
	if err != nil {
		return fmt.Errorf("the primary's address %q is not HOST:PORT", source.Address)
	}
	// MariaDB can compare the certificate only with MASTER_HOST. A drill connects to a pod's address, which no certificate includes.
	verifyHost := source.Trust.Verifies() && source.Trust.ServerName == ""
	return replica.Exec(ctx, `CHANGE MASTER TO MASTER_HOST = ?, MASTER_PORT = ?, MASTER_USER = ?, MASTER_PASSWORD = ?, MASTER_SSL = 1, MASTER_SSL_CA = ?,
		MASTER_SSL_VERIFY_SERVER_CERT = ?, MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 1`,
		host, port, source.User, source.Password, source.Trust.File, verifyHost)
}

// detach ends replication after everything that was received is applied. MariaDB would throw the
// rest away, although the replica has confirmed it.
func (p *place) detach(ctx context.Context, c *server.Client) error {
	if err := resumeApplier(ctx, c); err != nil {
		return err
	}
	if err := c.Exec(context.WithoutCancel(ctx), "STOP SLAVE IO_THREAD"); err != nil {
		return fmt.Errorf("cannot stop receiving the binlog: %w", err)
	}
	r, err := c.Replication(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(awaitApplied(ctx, c, r.ReceivedPosition()), p.checkNothingSkipped(ctx, c)); err != nil {
		return err
	}
	return resetReplication(ctx, c)
}

// resumeApplier starts a SQL thread that an administrator has stopped. If the IO thread has stopped too,
// MariaDB would delete the relay log, so only the next start of the server can apply it.
func resumeApplier(ctx context.Context, c *server.Client) error {
	row, err := c.Row(ctx, "SHOW SLAVE STATUS")
	if err != nil || row["Slave_SQL_Running"] != "No" || row["Slave_IO_Running"] == "No" || row.Int("Last_SQL_Errno") != 0 {
		return err
	}
	return c.Exec(context.WithoutCancel(ctx), "START SLAVE SQL_THREAD")
}

// countReceived implements mysqlfamily.Flavor.CountReceived.
func countReceived(ctx context.Context, c *server.Client, deletedRelayLogs ...string) (int64, error) {
	r, err := c.Replication(ctx)
	if err != nil {
		return 0, err
	}
	applied, err := readApplied(ctx, c)
	received := r.OnDisk(applied)
	log := binlog.Log{Whole: func(id gtid.ID, _ []byte) error {
		received = received.With(id)
		return nil
	}}
	for _, file := range deletedRelayLogs {
		err = errors.Join(err, log.Read(ctx, file))
	}
	return received.Count(), err
}

// readApplied includes the transactions that changed nothing on the replica, which its binlog lacks.
func readApplied(ctx context.Context, c *server.Client) (gtid.History, error) {
	row, err := c.Row(ctx, "SELECT concat_ws(',', @@gtid_binlog_state, @@gtid_slave_pos) AS applied")
	if err != nil {
		return nil, err
	}
	return gtid.Parse(row["applied"])
}

// resetReplication stops replication, and deletes its settings and the relay log.
func resetReplication(ctx context.Context, c *server.Client) error {
	return c.All(context.WithoutCancel(ctx), "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL rpl_semi_sync_slave_enabled = OFF")
}

// errApplierStopped means that the replica's applier has stopped before it had applied everything.
var errApplierStopped = errors.New("the replication SQL thread has stopped")

// awaitApplied returns when the replica has applied the transactions up to last, which may be empty. It
// compares whole GTIDs: a transaction made on the replica may have the same sequence number.
func awaitApplied(ctx context.Context, c *server.Client, last gtid.History) error {
	return retry.Poll(ctx, 10*time.Millisecond, func() (bool, error) {
		r, err := c.Replication(ctx)
		if err != nil {
			return false, err
		}
		applied, err := readApplied(ctx, c)
		switch {
		case err != nil || applied.Contains(last):
			return true, err
		case !r.Applies:
			return false, fmt.Errorf("%w at GTID %s, before it reached GTID %s: %s", errApplierStopped, applied.Position(), last.Position(), r.Error)
		}
		return false, nil
	})
}
