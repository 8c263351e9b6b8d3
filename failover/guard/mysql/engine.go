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
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	admitClients = "SET GLOBAL offline_mode = OFF"
	eventCatalog = "(SELECT event_schema AS db, event_name AS name, definer AS definer, status AS status, last_altered AS modified " +
		"FROM information_schema.EVENTS)"
	// sendTimeout is how long a shutdown waits for slow replicas to be sent the end of the binlog.
	sendTimeout = 3 * time.Second
)

// engine implements guard.Engine and guard.Gate.
type engine struct {
	place
	early      *mysqlfamily.EarlyAnswers
	options    *mysqlfamily.Tuner
	goroutines sync.WaitGroup
	// semisync serializes changes of a primary's semi-synchronous settings.
	semisync sync.Mutex
	// current is nil before the first start.
	current atomic.Pointer[instance]
}

// instance is one start of the server.
type instance struct {
	*mysqlfamily.Daemon
	writable atomic.Bool
	// primary is set once the server was told to accept writes. Only the guard's worker uses it.
	primary bool
	// admitted are the standbys that have accounts, or nil after an interrupted change. The engine's semisync lock protects it.
	admitted []string
	// gate names the standbys of which clients wait for one. It is nil when they are admitted.
	gate atomic.Pointer[[]string]
	// These functions stop a background task and wait for it. Only the guard's worker uses them.
	stopFollowing, stopPasswords, stopEvents func()
}

// Start runs the server as mode and returns when it accepts connections.
func (e *engine) Start(ctx context.Context, mode agentv1.DatabaseMode, s *agentv1.DatabaseSettings, exited func(error)) error {
	own, err := e.prepareFiles(ctx)
	if err != nil {
		return err
	}
	options := e.options.Start(ctx, s.GetOptions())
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
	in := &instance{Daemon: d, stopFollowing: func() {}, stopPasswords: func() {}, stopEvents: func() {}}
	e.current.Store(in)
	e.early.Reset()
	e.goroutines.Go(func() {
		<-d.Child.Done()
		exited(d.Child.Err())
		d.Close()
	})
	in.Go(&e.goroutines, func(ctx context.Context) { e.watch(ctx, in) })
	if err = (replica{in.Client}).drain(ctx, own.all); errors.Is(err, errApplierStopped) {
		return e.RememberApplyFailure(err)
	}
	if err == nil {
		err = os.RemoveAll(e.Data(mysqlfamily.ApplyFailureFile))
	}
	if err != nil {
		return err
	}
	if mode == agentv1.DatabaseMode_DATABASE_MODE_PRIMARY {
		return e.startPrimary(ctx, in, s)
	}
	e.keepPasswords(in, true)
	e.follow(in, s.GetPrimaryAddress())
	return in.Exec(ctx, admitClients)
}

// prepareFiles cuts a torn event off the relay log, on which the applier would fail, and marks the data as used.
func (e *engine) prepareFiles(ctx context.Context) (contents, error) {
	own, err := e.readContents(ctx)
	if err := errors.Join(err, e.checkVersion(ctx)); err != nil {
		return own, err
	}
	if own.lastRelayLog != "" {
		err = os.Truncate(own.lastRelayLog, own.relayBytes)
	}
	return own, errors.Join(err, os.RemoveAll(e.Data(mysqlfamily.UnusedMarker)), durable.SyncDir(e.Data()))
}

func (e *engine) watch(ctx context.Context, in *instance) {
	_ = mysqlfamily.Every(ctx, mysqlfamily.PollInterval, func() (bool, error) { // until ctx ends
		if writable, err := in.Writable(ctx); err == nil {
			in.writable.Store(writable)
		}
		e.early.Look(ctx, in.Client)
		return false, nil
	})
}

func (e *engine) follow(in *instance, address string) {
	if in.stopFollowing(); address != "" {
		l := &link{replica: replica{in.Client}, place: e.place}
		f := &mysqlfamily.Follower{Place: e.Place, Replica: l, Address: address, StandbyAccount: standbyAccount(e.Cluster)}
		in.stopFollowing = in.Go(&e.goroutines, func(ctx context.Context) {
			defer l.closeProxy()
			f.Run(ctx)
		})
	}
}

func (e *engine) keepPasswords(in *instance, readOnly bool) {
	if !e.Apart {
		in.stopPasswords = in.Go(&e.goroutines, (&passwordKeeper{place: e.place, db: in.Client, readOnly: readOnly, applied: map[string]string{}}).run)
	}
}

// startPrimary refuses clients until the standby has the whole binlog, because crash recovery has
// also committed the transactions that were waiting.
func (e *engine) startPrimary(ctx context.Context, in *instance, s *agentv1.DatabaseSettings) error {
	standbys := acknowledgers(s)
	if len(standbys) > 0 {
		in.gate.Store(&standbys)
	}
	if err := e.acceptWrites(ctx, in, s); err != nil {
		return err
	}
	if len(standbys) == 0 {
		return in.Exec(ctx, admitClients)
	}
	in.Go(&e.goroutines, func(ctx context.Context) {
		logged := server.Open(e.Logged())
		defer logged.Close()
		// A commit that waited for an absent standby would block that standby's clone.
		if mysqlfamily.Every(ctx, mysqlfamily.PollInterval, func() (bool, error) {
			return canCommit(ctx, logged) && logged.All(ctx, server.Mark, admitClients) == nil, nil
		}) == nil {
			in.gate.Store(nil)
		}
	})
	return nil
}

// Promote applies all that the replica has received, and then makes it writable.
func (e *engine) Promote(ctx context.Context, s *agentv1.DatabaseSettings) error {
	in := e.current.Load()
	defer in.Go(&e.goroutines, in.interruptConnecting)()
	in.stopFollowing()
	in.stopPasswords()
	defer e.Replay.Preempt()()
	if err := (replica{in.Client}).detach(ctx); err != nil {
		return err
	}
	return e.acceptWrites(ctx, in, s)
}

// acceptWrites sets the standby before clients can write, and starts the tasks of a primary.
func (e *engine) acceptWrites(ctx context.Context, in *instance, s *agentv1.DatabaseSettings) error {
	in.primary = true
	// Administrators can write as soon as the guard can, so commits wait from that moment.
	if err := in.All(ctx, fmt.Sprint("SET GLOBAL rpl_semi_sync_source_enabled = ", len(s.GetWaitFor()) > 0), "SET GLOBAL super_read_only = OFF"); err != nil {
		return err
	}
	if err := e.waitFor(ctx, in, s, 0); err != nil {
		return err
	}
	in.Go(&e.goroutines, func(ctx context.Context) { e.resolveDeadlocks(ctx, in.Child) })
	in.Go(&e.goroutines, func(ctx context.Context) { e.acknowledgeSkipped(ctx, in.Client) })
	if err := in.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil || e.Apart {
		return err
	}
	e.keepPasswords(in, false)
	events := &mysqlfamily.EventKeeper{Place: e.Place, DB: in.Client, Catalog: eventCatalog, Scheduler: e.options.RunsEvents()}
	in.stopEvents = in.Go(&e.goroutines, func(ctx context.Context) {
		if mysqlfamily.Every(ctx, mysqlfamily.PollInterval, func() (bool, error) { return in.gate.Load() == nil, nil }) == nil {
			events.Run(ctx)
		}
	})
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
	defer in.Go(&e.goroutines, in.interruptConnecting)()
	defer e.Replay.Preempt()()
	return errors.Join(replica{in.Client}.stopReceiver(ctx), e.newRelayLog().Flush())
}

// Stop shuts the server down cleanly, and fails if it has exited in another way.
func (e *engine) Stop(ctx context.Context) error {
	if in := e.current.Load(); in != nil && !in.Ended() {
		in.stopFollowing()
		in.stopEvents()
		if err := in.finishCommits(ctx); err != nil {
			return fmt.Errorf("cannot finish the commits in progress: %w", err)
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
		return replica{in.Client}.killApplier(ctx)
	}
	if err := in.All(ctx, "SET GLOBAL event_scheduler = OFF", "SET GLOBAL offline_mode = ON"); err != nil {
		return err
	}
	if err := in.stopPrivilegedWriters(ctx); err != nil {
		return err
	}
	deadline := time.Now().Add(sendTimeout)
	return mysqlfamily.Every(ctx, statePoll, func() (bool, error) {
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
			if err := killSessions(ctx, in.Client, writers); err != nil {
				return err
			}
		}
	}
}

// Writable returns the result of the last poll.
func (e *engine) Writable() (bool, error) {
	in := e.current.Load()
	return in != nil && !in.Ended() && in.writable.Load(), nil
}

// Awaits names the standbys of which one must have the binlog before clients are admitted.
func (e *engine) Awaits() []string {
	if in := e.current.Load(); in != nil && !in.Ended() {
		if standbys := in.gate.Load(); standbys != nil {
			return *standbys
		}
	}
	return nil
}
