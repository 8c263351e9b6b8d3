package mysql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	admitClients = "SET GLOBAL offline_mode = OFF"
	eventCatalog = "(SELECT event_schema AS db, event_name AS name, definer AS definer, status AS status, last_altered AS modified " +
		"FROM information_schema.EVENTS)"
	// sendTimeout is how long a shutdown waits for slow replicas to be sent the end of the binlog.
	sendTimeout = 3 * time.Second
)

var flavor = mysqlfamily.Flavor{
	SourcePrefix: "rpl_semi_sync_source_", ProcessList: "performance_schema.processlist", EventCatalog: eventCatalog,
	CommitState:  "waiting for handler commit",
	ReloadTLS:    reloadTLS,
	ServerBinary: serverBinary,
	AdmitClients: admitClients, Managed: managed, Protected: protected, CanCommit: canCommit, CountReceived: countReceived, CountLogged: countLogged,
}

// engine implements guard.Engine.
type engine struct {
	place
	*mysqlfamily.Lifecycle
	// semisync serializes changes of a primary's semi-synchronous settings.
	semisync sync.Mutex
	// current is nil before the first start.
	current atomic.Pointer[instance]
}

// instance is one start of the server.
type instance struct {
	*mysqlfamily.Instance
	// primary is set once the server was told to accept writes. Only the guard's worker uses it.
	primary bool
	// admitted are the standbys that have accounts, or nil after an interrupted change. The engine's semisync lock protects it.
	admitted []string
	// These functions stop a background task and wait for it. Only the guard's worker uses them.
	stopPasswords, stopRecordingGTIDs func()
}

// Start runs the server as mode and returns when it accepts connections.
func (e *engine) Start(ctx context.Context, mode agentv1.DatabaseMode, s *agentv1.DatabaseSettings, exited func(error)) (err error) {
	own, err := e.prepareFiles(ctx)
	if err != nil {
		return err
	}
	options := e.Options.Start(ctx, s.GetOptions())
	network, err := e.Network(options)
	if err != nil {
		return err
	}
	var setup []string
	if mode != agentv1.DatabaseMode_DATABASE_MODE_PRIMARY {
		// The rows are left from a clone or from a time as the primary. A replica that fetches from this one would act on them.
		setup = []string{"DELETE FROM tripod.awaited"}
	}
	d, err := e.launch(ctx, e.Data(), options, network, setup...)
	if err != nil {
		return err
	}
	if mode != agentv1.DatabaseMode_DATABASE_MODE_PRIMARY {
		defer func() { err = d.RememberCrash(ctx, e.Place, err) }()
	}
	in := &instance{Instance: e.Begin(d, exited), stopPasswords: func() {}}
	in.stopRecordingGTIDs = in.Run(func(ctx context.Context) {
		mysqlfamily.KeepUp(ctx, time.Second, "record gtid_purged", func() error { return e.recordPurgedGTIDs(ctx, in.Client) })
	})
	e.current.Store(in)
	defer in.Run(in.EndBlockingSessions)() // Commits may be waiting for this start.
	if err = (replica{in.Client}).drainAfterStart(ctx, own); errors.Is(err, errApplierStopped) {
		return e.RememberApplyFailure(err)
	}
	if err == nil {
		err = os.RemoveAll(e.Data(mysqlfamily.ApplyFailureFile))
	}
	if err != nil {
		return err
	}
	if mode == agentv1.DatabaseMode_DATABASE_MODE_PRIMARY {
		if len(s.GetWaitFor()) > 0 { // An administrator's account statement would wait for the standby, and block that standby's login.
			in.awaitStandbyLogin(ctx, standbyGrace)
		}
		return in.StartPrimary(ctx, acknowledgers(s), func() error { return e.acceptWrites(ctx, in, s) }, nil)
	}
	e.keepPasswords(in, true)
	e.follow(in, s.GetPrimaryAddress())
	return in.StartReplica(ctx)
}

// prepareFiles cuts a torn event off the relay log, on which the applier would fail, and marks the data as used.
func (e *engine) prepareFiles(ctx context.Context) (contents, error) {
	own, err := e.readContents(ctx)
	if err := errors.Join(err, e.checkVersion(ctx), e.CheckNotDiscarded()); err != nil {
		return own, err
	}
	if own.lastRelayLog != "" {
		err = nofollow.Truncate(own.lastRelayLog, own.relayBytes)
	}
	return own, errors.Join(err, os.RemoveAll(e.Data(mysqlfamily.UnusedMarker)), durable.SyncDir(e.Data()))
}

func (e *engine) follow(in *instance, address string) {
	if in.StopFollowing(); address != "" {
		l := &link{replica: replica{in.Client}, place: e.place, settings: in.Settings}
		f := &mysqlfamily.Follower{Place: e.Place, Replica: l, Instance: in.Instance, Address: address, StandbyAccount: standbyAccount(e.Cluster)}
		in.Follow(func(ctx context.Context) {
			defer l.closeProxy()
			f.Run(ctx)
		})
	}
}

func (e *engine) keepPasswords(in *instance, readOnly bool) {
	if !e.Apart {
		in.stopPasswords = in.Run((&passwordKeeper{place: e.place, db: in.Client, readOnly: readOnly, applied: map[string]string{}}).run)
	}
}

// Promote applies all that the replica has received, and then makes it writable.
func (e *engine) Promote(ctx context.Context, s *agentv1.DatabaseSettings) error {
	in := e.current.Load()
	defer in.Run(in.interruptConnecting)()
	return in.Promote(ctx, func() error {
		in.stopPasswords()
		return replica{in.Client}.detach(ctx)
	}, func() error { return e.acceptWrites(ctx, in, s) })
}

// acceptWrites sets the standby before clients can write, and starts the tasks of a primary.
func (e *engine) acceptWrites(ctx context.Context, in *instance, s *agentv1.DatabaseSettings) error {
	in.primary = true
	in.Run(func(ctx context.Context) { e.resolveDeadlocks(ctx, in.Child) })
	// Administrators can write as soon as the guard can, so commits wait from that moment.
	if err := in.All(ctx, fmt.Sprint("SET GLOBAL rpl_semi_sync_source_enabled = ", len(s.GetWaitFor()) > 0), "SET GLOBAL super_read_only = OFF"); err != nil {
		return err
	}
	if err := e.waitFor(ctx, in, s, 0); err != nil {
		return err
	}
	in.Run(func(ctx context.Context) { e.acknowledgeSkipped(ctx, in.Client) })
	if err := in.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil || e.Apart {
		return err
	}
	e.keepPasswords(in, false)
	in.StartPrimaryTasks()
	return nil
}

// Configure makes a primary wait for other standbys, or a replica follow another address or none.
func (e *engine) Configure(ctx context.Context, s *agentv1.DatabaseSettings) error {
	in := e.current.Load()
	if in.primary {
		return e.waitFor(ctx, in, s, standbyGrace)
	}
	if e.follow(in, s.GetPrimaryAddress()); s.GetPrimaryAddress() != "" {
		return nil
	}
	defer in.Run(in.interruptConnecting)()
	// Only a failover detaches a replica, and another standby may have to fetch what this one applies.
	in.Follow(func(ctx context.Context) { in.EndBlockingSessions(ctx) })
	defer e.Replay.Preempt()()
	return errors.Join(replica{in.Client}.stopReceiver(ctx), e.newRelayLog().Flush())
}

// Stop shuts the server down cleanly, and fails if it has exited in another way.
func (e *engine) Stop(ctx context.Context) error {
	if in := e.current.Load(); in != nil && !in.Ended() {
		in.StopFollowing()
		in.StopLogging()
		if err := in.finishCommits(ctx); err != nil {
			return fmt.Errorf("cannot finish the commits in progress: %w", err)
		}
		in.stopRecordingGTIDs()
		if err := e.recordPurgedGTIDs(ctx, in.Client); err != nil {
			return fmt.Errorf("cannot record gtid_purged: %w", err)
		}
		if err := shutDown(ctx, in.Daemon); err != nil {
			return err
		}
	}
	own, err := e.readContents(ctx)
	if err == nil && own.unclean {
		err = fmt.Errorf("MySQL exited at position %s without closing its binlog", own.all.Position())
	}
	return err
}

// finishCommits disconnects a primary's clients and waits for their commits. During a shutdown MySQL
// stops waiting for an absent standby, so no client may be left to see such a commit.
func (in *instance) finishCommits(ctx context.Context) error {
	writable, err := in.Writable(ctx)
	if err != nil {
		return err
	}
	if !writable {
		defer in.Run(in.EndBlockingSessions)() // The applier ends only after the statements that it has begun.
		return replica{in.Client}.killApplier(ctx)
	}
	if err := in.All(ctx, "SET GLOBAL event_scheduler = OFF", "SET GLOBAL offline_mode = ON"); err != nil {
		return err
	}
	if err := in.stopPrivilegedWriters(ctx); err != nil {
		return err
	}
	deadline := time.Now().Add(sendTimeout)
	return retry.Poll(ctx, statePoll, func() (bool, error) {
		row, err := in.Row(ctx, `SELECT @@GLOBAL.gtid_owned AS committing, count(*) AS sending FROM performance_schema.processlist
			WHERE command LIKE 'Binlog Dump%' AND state NOT LIKE '%has sent all binlog%'`)
		return row["committing"] == "" && (row.Int("sending") == 0 || time.Now().After(deadline)), err
	})
}

// stopPrivilegedWriters stops administrators and replication threads, which offline mode does not affect.
// They would otherwise commit during the shutdown, when the standby no longer receives the binlog.
func (in *instance) stopPrivilegedWriters(ctx context.Context) error {
	// super_read_only waits for running write statements, which hold this lock.
	const writers = `SELECT processlist_id AS id FROM performance_schema.metadata_locks JOIN performance_schema.threads ON thread_id = owner_thread_id
		WHERE object_type = 'GLOBAL' AND lock_type = 'INTENTION_EXCLUSIVE' AND lock_status = 'GRANTED' AND processlist_id > 0`
	if err := (replica{in.Client}).killApplier(ctx); err != nil {
		return err
	}
	readOnly := make(chan error, 1)
	go func() { readOnly <- in.Exec(ctx, "SET GLOBAL super_read_only = ON") }()
	for {
		select {
		case err := <-readOnly:
			return err
		case <-time.After(mysqlfamily.PollInterval):
			if err := mysqlfamily.EndSessions(ctx, in.Client, 0, writers); err != nil {
				return err
			}
		}
	}
}
