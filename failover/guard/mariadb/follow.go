package mariadb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"tripod.dev/tripod/failover/driver/mariadb/gtid"
	"tripod.dev/tripod/failover/driver/mariadb/server"
)

// follow has the replica steered towards the primary at address from now on, if there is one.
func (e *engine) follow(l *life, address string) {
	if l.unfollow(); address != "" {
		l.unfollow = e.beside(l, (&follower{place: e.place, replica: l.Client, address: address}).run)
	}
}

// follower keeps a replica connected as its primary wants it, and tells the primary how far the
// replica has come. MariaDB tells a primary neither that, nor that a replica has fallen silent.
type follower struct {
	*place
	replica *server.Client
	address string

	primary  *server.Client
	password string
	// account is the one that the replica logs in to; empty until it is connected.
	account  string
	reported int64
	at       time.Time
}

func (f *follower) run(ctx context.Context) {
	defer f.hangUp()
	keepUp(ctx, lookEvery, "replicate from the primary at "+f.address, func() error {
		err := f.step(ctx)
		if err != nil {
			f.hangUp()
		}
		return err
	})
}

func (f *follower) hangUp() {
	if f.primary != nil {
		f.primary.Close()
		f.primary = nil
	}
}

func (f *follower) step(ctx context.Context) (err error) {
	asking, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if f.primary == nil {
		if f.primary, f.password, err = f.connectToSource(asking, f.address); err != nil {
			return err
		}
	}
	awaited, err := f.primary.Row(asking, "SELECT cluster FROM tripod.awaited")
	if err != nil {
		return fmt.Errorf("cannot query the primary: %w", err)
	}
	account := server.ReplicationUser
	if awaited["cluster"] == f.Cluster {
		account = server.StandbyPrefix + f.Cluster
	}
	if account != f.account {
		return f.connect(ctx, account)
	}
	return f.report(asking)
}

// report tells the primary how much of its log is on the replica's disk.
func (f *follower) report(ctx context.Context) error {
	r, err := f.replica.Replication(ctx)
	if r.OutOfOrder { // the history would hide the transaction that is missing
		return f.distrust(errors.New(r.Error), nil)
	}
	if r.Denied {
		f.account = "" // the next step logs in again, with the password that the primary accepts now
		return fmt.Errorf("the primary refuses the replica's password: %s", r.Error)
	}
	if err != nil || !r.Receives {
		return err
	}
	state, err := f.replica.State(ctx)
	// A transaction that somebody has made on the replica does not count as one of the primary's.
	held := min(r.OnDisk(state.History).End().Sequence, r.Received.Sequence)
	if err != nil || held == f.reported && time.Since(f.at) < time.Second {
		return err
	}
	f.reported, f.at = held, time.Now()
	// Without the columns' names the statement would take the lock that grantReports avoids.
	return f.primary.Exec(ctx, "REPLACE INTO tripod.standbys (cluster, received, at) VALUES (?, ?, UTC_TIMESTAMP(6))", f.Cluster, held)
}

// connect changes the account, the offer of confirmations and the flushing of the relay log together,
// while nothing is received. A flush for each event is slower than a primary that waits for nobody,
// so a replica that always flushed would never catch up with a busy one.
func (f *follower) connect(ctx context.Context, account string) error {
	f.account = ""
	defer f.replay.preempt()()
	if err := detach(ctx, f.replica); err != nil {
		return err
	}
	// A statement that is given up goes on in the server, and might come after a promotion's.
	ctx = context.WithoutCancel(ctx)
	err := changeSource(ctx, f.replica, server.Login{Address: f.address, User: account, Password: f.password})
	if err == nil {
		err = f.replica.All(ctx, fmt.Sprintf("SET GLOBAL sync_relay_log = %[1]t, rpl_semi_sync_slave_enabled = %[1]t", account != server.ReplicationUser),
			"SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos", "START SLAVE")
	}
	if err == nil {
		f.account = account
	}
	return err
}

// changeSource tells a replica, whose replication is stopped, where it gets the binlog from.
func changeSource(ctx context.Context, replica *server.Client, source server.Login) error {
	host, service, _ := net.SplitHostPort(source.Address)
	port, err := strconv.Atoi(service)
	if err != nil {
		return fmt.Errorf("the primary's address %q is not HOST:PORT", source.Address)
	}
	// Each copy makes its own certificate, so there is nothing to verify it against.
	return replica.Exec(ctx, `CHANGE MASTER TO MASTER_HOST = ?, MASTER_PORT = ?, MASTER_USER = ?, MASTER_PASSWORD = ?, MASTER_SSL = 1,
		MASTER_SSL_VERIFY_SERVER_CERT = 0, MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 1`,
		host, port, source.User, source.Password)
}

// detach ends replication after everything that was received is applied. MariaDB would throw the
// rest away, although the replica has confirmed it.
func detach(ctx context.Context, c *server.Client) error {
	if err := c.Exec(context.WithoutCancel(ctx), "STOP SLAVE IO_THREAD"); err != nil {
		return fmt.Errorf("cannot stop receiving the binlog: %w", err)
	}
	r, err := c.Replication(ctx)
	if err != nil {
		return err
	}
	if err := awaitApplied(ctx, c, r.Received); err != nil {
		return err
	}
	return resetReplication(ctx, c)
}

// resetReplication stops replication, and deletes its settings and the relay log.
func resetReplication(ctx context.Context, c *server.Client) error {
	return c.All(context.WithoutCancel(ctx), "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL rpl_semi_sync_slave_enabled = OFF")
}

// errApplierStopped means that the replica's applier has stopped before it had applied everything.
var errApplierStopped = errors.New("the replication SQL thread has stopped")

// awaitApplied returns when the replica has applied the transaction last, which may be zero. It
// compares whole GTIDs: a transaction made on the replica may have the same sequence number.
func awaitApplied(ctx context.Context, c *server.Client, last gtid.ID) error {
	return every(ctx, 10*time.Millisecond, func() (bool, error) {
		r, err := c.Replication(ctx)
		if err != nil {
			return false, err
		}
		// A transaction that changes nothing on the replica is not written to its binlog.
		row, err := c.Row(ctx, "SELECT concat_ws(',', @@gtid_binlog_state, @@gtid_slave_pos) AS applied")
		if err != nil {
			return false, err
		}
		applied, err := gtid.Parse(row["applied"])
		switch {
		case err != nil || last == gtid.ID{} || applied.Holds(last):
			return true, err
		case !r.Applies:
			return false, fmt.Errorf("%w at GTID %s, before it reached GTID %s: %s", errApplierStopped, applied.End(), last, r.Error)
		}
		return false, nil
	})
}
