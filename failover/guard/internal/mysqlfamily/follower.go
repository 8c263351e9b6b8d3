package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/server"
)

// CloningLock is the prefix of a named lock that a guard holds on its source while it clones.
// The MD5 of the cluster's name follows it, because the name of a lock has 64 characters at most.
const CloningLock = "tripod.cloning."

// ErrDenied means that the primary refuses the password that the replica was given.
var ErrDenied = errors.New("the primary refuses the replica's password")

// Replica controls the replication threads of a running server. primary is a client of its source.
type Replica interface {
	// Connect makes the replica log in to its source. It acknowledges transactions unless the user is server.ReplicationUser.
	Connect(ctx context.Context, primary *server.Client, login server.Login) error
	// OnDisk counts the primary's transactions that are durable on the replica, if it is receiving.
	OnDisk(ctx context.Context, primary *server.Client) (transactions int64, receiving bool, err error)
}

// Follower keeps a replica connected as its primary wants it, and tells the primary how far the
// replica has come. The database tells a primary neither that, nor that a replica has fallen silent.
type Follower struct {
	*Place
	Replica Replica
	// Instance is the replica's running server.
	Instance *Instance
	// Address is the primary's. StandbyAccount is the replica's login while the primary waits for it.
	Address, StandbyAccount string

	primary  *server.Client
	password string
	// verifies is true if the connections to the primary verify its certificate.
	verifies bool
	// account is the one that the replica logs in to; empty until it is connected.
	account string
	// refused is true if the last attempt to connect the replica has failed.
	refused  bool
	reported int64
	at       time.Time
}

// Run returns when ctx ends.
func (f *Follower) Run(ctx context.Context) {
	defer f.hangUp()
	KeepUp(ctx, PollInterval, "replicate from the primary at "+f.Address, func() error {
		err := f.step(ctx)
		if err != nil {
			f.hangUp()
		}
		return err
	})
}

func (f *Follower) hangUp() {
	if f.primary != nil {
		f.primary.Close()
		f.primary = nil
	}
}

func (f *Follower) step(ctx context.Context) (err error) {
	asking, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if verifies := f.Certificates.Trust().Verifies(); verifies != f.verifies {
		f.hangUp()
		f.verifies, f.account = verifies, "" // the replica reconnects as well
	}
	if f.primary == nil {
		if f.primary, f.password, err = f.ConnectToSource(asking, f.Address); err != nil {
			return err
		}
	}
	// read_only is a word from MariaDB 12 on.
	source, err := f.primary.Row(asking, "SELECT concat(@@read_only) IN ('0', 'OFF') AS writable, count(*) AS awaited FROM tripod.awaited WHERE cluster = ?",
		f.Cluster)
	if err != nil {
		return fmt.Errorf("cannot query the primary: %w", err)
	}
	account := server.ReplicationUser
	if source.Int("awaited") > 0 {
		account = f.StandbyAccount
	}
	if account != f.account {
		return f.connect(ctx, account)
	}
	if source.Int("writable") == 0 { // during a failover, the source may be another replica
		return nil
	}
	return f.report(asking)
}

// report tells the primary how much of its binlog is on the replica's disk.
func (f *Follower) report(ctx context.Context) error {
	held, receiving, err := f.Replica.OnDisk(ctx, f.primary)
	if errors.Is(err, ErrDenied) {
		f.account = "" // the next step logs in again, with the password that the primary accepts now
	}
	if err != nil || !receiving || held == f.reported && time.Since(f.at) < time.Second {
		return err
	}
	f.reported, f.at = held, time.Now()
	// Without the columns' names, MariaDB would take the lock that a waiting account statement holds.
	return f.primary.Exec(ctx, "REPLACE INTO tripod.standbys (cluster, received, at) VALUES (?, ?, UTC_TIMESTAMP(6))", f.Cluster, held)
}

func (f *Follower) connect(ctx context.Context, account string) error {
	f.account = ""
	if account != server.ReplicationUser { // commits wait until the replica has applied its old relay log
		defer f.Instance.EndClientSessionsAfter(reconnectGrace)()
	}
	if !f.refused {
		defer f.announceReconnect(ctx)()
	}
	defer f.Replay.Preempt()()
	err := f.Replica.Connect(ctx, f.primary, f.SourceLogin(f.Address, account, f.password))
	if f.refused = err != nil; !f.refused {
		f.account = account
	}
	return err
}

// announceReconnect holds mysqlserver.ReconnectLock until release is called. A failure can only cost a restart of the replica.
func (f *Follower) announceReconnect(ctx context.Context) (release func()) {
	session, err := f.Instance.Session(ctx)
	if err != nil {
		return func() {}
	}
	_, _ = session.ExecContext(ctx, "DO GET_LOCK(?, 0)", mysqlserver.ReconnectLock)
	return func() {
		_, _ = session.ExecContext(context.WithoutCancel(ctx), "DO RELEASE_LOCK(?)", mysqlserver.ReconnectLock)
		_ = session.Close()
	}
}
