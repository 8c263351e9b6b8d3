package mariadb

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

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
	var said string
	_ = every(ctx, lookEvery, func() (bool, error) { // until ctx ends
		err := f.step(ctx)
		if err == nil {
			said = ""
			return false, nil
		}
		if f.hangUp(); said != err.Error() && ctx.Err() == nil {
			said = err.Error()
			slog.Warn("replica is not steered", "primary", f.address, "error", err)
		}
		return false, nil
	})
}

func (f *follower) hangUp() {
	if f.primary != nil {
		f.primary.Close()
		f.primary = nil
	}
}

func (f *follower) step(ctx context.Context) (err error) {
	if f.primary == nil {
		if f.password, err = f.secret("replication-password"); err != nil {
			return err
		}
		f.primary = server.Open(server.Login{Address: f.address, User: server.ReplicationUser, Password: f.password})
	}
	asking, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	awaited, err := f.primary.Row(asking, "SELECT cluster FROM tripod.awaited")
	if err != nil {
		return fmt.Errorf("ask the primary: %w", err)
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
	if err != nil || !r.Receives {
		return err
	}
	state, err := f.replica.State(ctx)
	held := r.OnDisk(state.History).End().Sequence
	if err != nil || held == f.reported && time.Since(f.at) < time.Second {
		return err
	}
	f.reported, f.at = held, time.Now()
	return f.primary.Exec(ctx, "REPLACE INTO tripod.standbys VALUES (?, ?, UTC_TIMESTAMP(6))", f.Cluster, held)
}

// connect changes the account, the offer of confirmations and the flushing of the relay log together,
// while nothing is received. A flush for each event is slower than a primary that waits for nobody,
// so a replica that always flushed would never catch up with a busy one.
func (f *follower) connect(ctx context.Context, account string) error {
	host, service, _ := net.SplitHostPort(f.address)
	port, err := strconv.Atoi(service)
	if err != nil {
		return fmt.Errorf("the primary's address %q is not HOST:PORT", f.address)
	}
	f.account = ""
	if err := detach(ctx, f.replica); err != nil {
		return err
	}
	// A statement that is given up goes on in the server, and might come after a promotion's.
	ctx = context.WithoutCancel(ctx)
	err = f.replica.Exec(ctx, `CHANGE MASTER TO MASTER_HOST = ?, MASTER_PORT = ?, MASTER_USER = ?, MASTER_PASSWORD = ?,
		MASTER_SSL = 1, MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 1`, host, port, account, f.password)
	if err == nil {
		err = f.replica.All(ctx, fmt.Sprintf("SET GLOBAL sync_relay_log = %[1]t, rpl_semi_sync_slave_enabled = %[1]t", account != server.ReplicationUser),
			"SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos", "START SLAVE")
	}
	if err == nil {
		f.account = account
	}
	return err
}

// detach ends replication after everything that was received is applied. MariaDB would throw the
// rest away, although the replica has confirmed it.
func detach(ctx context.Context, c *server.Client) error {
	if err := c.Exec(context.WithoutCancel(ctx), "STOP SLAVE IO_THREAD"); err != nil {
		return fmt.Errorf("stop receiving: %w", err)
	}
	err := every(ctx, 10*time.Millisecond, func() (bool, error) {
		r, err := c.Replication(ctx)
		if err != nil {
			return false, err
		}
		state, err := c.State(ctx)
		if applied := state.History.End(); err != nil || applied.Sequence >= r.Received.Sequence {
			return true, err
		} else if !r.Applies {
			return false, fmt.Errorf("the replica has received %s, and stands at %s: %s", r.Received, applied, r.Error)
		}
		return false, nil
	})
	if err != nil {
		return err
	}
	return c.All(context.WithoutCancel(ctx), "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL rpl_semi_sync_slave_enabled = OFF")
}
