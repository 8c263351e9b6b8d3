package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const letClientsIn = "SET GLOBAL init_connect = ''"

// engine implements guard.Engine and guard.Gate.
type engine struct {
	*place
	early      *mysqlfamily.EarlyAnswers
	options    *mysqlfamily.Tuner
	goroutines sync.WaitGroup
	// current is nil before the first start.
	current atomic.Pointer[life]
}

// life is one start of the database.
type life struct {
	*daemon
	writable atomic.Bool
	// gate names the standby that clients wait for; nil when they are let in.
	gate atomic.Pointer[[]string]
	// unfollow returns when the guard no longer steers the replica, and stopEvents when it no longer
	// records the primary's events. They are the worker's alone.
	unfollow, stopEvents func()
}

func newEngine(p *place) *engine {
	early := mysqlfamily.NewEarlyAnswers("Rpl_semi_sync_master_no_tx", "MariaDB's KILL statement can complete a commit before the synchronous standby has it")
	return &engine{place: p, early: early, options: &mysqlfamily.Tuner{Try: p.tryOptions}}
}

// Start runs the copy as mode and returns when it accepts connections.
func (e *engine) Start(ctx context.Context, mode agentv1.DatabaseMode, s *agentv1.DatabaseSettings, exited func(error)) error {
	upgrade, err := e.needsUpgrade(ctx)
	if err := errors.Join(err, e.checkTrusted()); err != nil {
		return err
	}
	primary := mode == agentv1.DatabaseMode_DATABASE_MODE_PRIMARY
	own, err := e.checkLastStop(ctx, !primary && s.GetPrimaryAddress() == "")
	if err != nil {
		return err
	}
	applied, received, err := e.stageRelayLog(ctx, own)
	if err != nil {
		return err
	}
	args, err := e.arrange(received.Domain, e.options.Start(ctx, s.GetOptions()))
	if err != nil {
		return err
	}
	d, err := e.launchAndRecover(ctx, args, primary)
	if err != nil {
		return err
	}
	l := &life{daemon: d, unfollow: func() {}, stopEvents: func() {}}
	e.current.Store(l)
	e.early.Reset()
	e.goroutines.Go(func() {
		<-d.Child.Done()
		exited(d.Child.Err())
		d.Close()
	})
	l.Go(&e.goroutines, func(ctx context.Context) { e.watch(ctx, l) })
	if err := e.prepareSystemTables(ctx, d, upgrade); err != nil {
		return err
	}
	if err := e.recordCrash(ctx, l.Client, primary); err != nil {
		return fmt.Errorf("cannot record the state of the database after its crash: %w", err)
	}
	if !e.Apart {
		l.Go(&e.goroutines, (&passwordKeeper{place: e.place, db: l.Client}).run)
	}
	if primary {
		return e.startPrimary(ctx, l, s.GetWaitFor())
	}
	return e.startReplica(ctx, l, s.GetPrimaryAddress(), applied, received)
}

// startReplica applies the staged relay log, and then follows the primary at address, if there is one.
func (e *engine) startReplica(ctx context.Context, l *life, address string, applied, received gtid.ID) error {
	err := openMemoryTables(ctx, l.Client)
	if err == nil && received != applied {
		err = e.applyRelayLog(ctx, l.daemon, received, address == "")
	}
	if err == nil {
		err = os.RemoveAll(e.Data(mysqlfamily.ApplyFailureFile))
	}
	if err != nil {
		return err
	}
	e.follow(l, address)
	return l.Exec(ctx, letClientsIn)
}

// arrange readies the stopped copy, and returns the arguments of its server.
func (e *engine) arrange(domain uint32, options map[string]string) ([]string, error) {
	args, err := e.arguments(e.Data(), domain, options)
	if err != nil {
		return nil, err
	}
	network, err := e.Network(options)
	return append(args, network...), errors.Join(err, os.RemoveAll(e.Data(mysqlfamily.UnusedMarker)))
}

// prepareSystemTables upgrades them if the binaries or the guard are newer, and fills in the time zones.
func (e *engine) prepareSystemTables(ctx context.Context, d *daemon, upgrade bool) error {
	if upgrade {
		if err := e.upgrade(ctx); err != nil {
			return err
		}
	}
	// Release 7db1377 formed datasets without this grant.
	granted, err := d.Row(ctx, "SELECT 1 FROM mysql.db WHERE user = ? AND db = 'tripod'", server.ReplicationUser)
	if err == nil && granted == nil {
		err = d.Exec(ctx, grantReports)
	}
	if err != nil {
		return err
	}
	// A copy works without time zones, and the preflight check TimeZones reports their absence.
	if err := e.loadTimeZones(ctx, d.Client); err != nil {
		slog.Warn("cannot load MariaDB's time zone tables, so named time zones may not work", "error", err)
	}
	return ctx.Err()
}

func (e *engine) watch(ctx context.Context, l *life) {
	_ = mysqlfamily.Every(ctx, mysqlfamily.PollInterval, func() (bool, error) { // until ctx ends
		if writable, err := l.Writable(ctx); err == nil {
			l.writable.Store(writable)
		}
		e.early.Look(ctx, l.Client)
		return false, nil
	})
}

// startPrimary keeps clients away until the standby has the log up to here: the recovery has made
// every logged commit visible, those that waited, too.
func (e *engine) startPrimary(ctx context.Context, l *life, standbys []string) error {
	// The TRUNCATE of each MEMORY table is logged before commits wait. Otherwise the dump for the
	// standby's clone could be the session that logs it, and would wait for that standby forever.
	logged := server.Open(e.Logged())
	err := openMemoryTables(ctx, logged)
	if logged.Close(); err == nil {
		err = e.waitFor(ctx, l, standbys, 0)
	}
	if err != nil {
		return err
	}
	if len(standbys) == 0 {
		return errors.Join(l.Exec(ctx, letClientsIn), e.acceptWrites(ctx, l))
	}
	l.gate.Store(&standbys)
	if err := e.acceptWrites(ctx, l); err != nil {
		return err
	}
	l.Go(&e.goroutines, func(ctx context.Context) {
		c := server.Open(e.Logged())
		defer c.Close()
		if mysqlfamily.Every(ctx, mysqlfamily.PollInterval, func() (bool, error) { return c.All(ctx, server.Mark, letClientsIn) == nil, nil }) == nil {
			l.gate.Store(nil)
		}
	})
	return nil
}

// Promote applies all that the replica has received, and then makes it writable.
func (e *engine) Promote(ctx context.Context, s *agentv1.DatabaseSettings) error {
	l := e.current.Load()
	l.unfollow()
	defer e.Replay.Preempt()()
	if err := errors.Join(detach(ctx, l.Client), e.checkTrusted(), e.checkPromotable()); err != nil {
		return err
	}
	if err := e.waitFor(ctx, l, s.GetWaitFor(), 0); err != nil {
		return err
	}
	return e.acceptWrites(ctx, l)
}

// acceptWrites makes the copy writable, and starts the work that only a primary has.
func (e *engine) acceptWrites(ctx context.Context, l *life) error {
	if err := e.markWritable(); err != nil {
		return err
	}
	if err := l.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil || e.Apart {
		return err
	}
	l.Go(&e.goroutines, func(ctx context.Context) { e.endEndlessWaits(ctx, l) })
	events := &mysqlfamily.EventKeeper{Place: e.Place, DB: l.Client, Catalog: "mysql.event", Scheduler: e.options.RunsEvents()}
	l.stopEvents = l.Go(&e.goroutines, func(ctx context.Context) {
		// Events are clients, too.
		if mysqlfamily.Every(ctx, mysqlfamily.PollInterval, func() (bool, error) { return l.gate.Load() == nil, nil }) == nil {
			events.Run(ctx)
		}
	})
	return nil
}

// Configure makes a replica follow another address, or a primary wait for another standby.
func (e *engine) Configure(ctx context.Context, s *agentv1.DatabaseSettings) error {
	l := e.current.Load()
	if s.GetPrimaryAddress() != "" {
		e.follow(l, s.GetPrimaryAddress())
		return nil
	}
	return e.waitFor(ctx, l, s.GetWaitFor(), standbyGrace)
}

// Stop ends the database in order, and fails if it has ended otherwise.
func (e *engine) Stop(ctx context.Context) error {
	if l := e.current.Load(); l != nil && !l.Ended() {
		l.unfollow()
		l.stopEvents()
		if l.writable.Load() {
			release, err := l.blockCommits(ctx)
			defer release()
			if err != nil {
				slog.Warn("the primary is shutting down while commits may still be in progress", "error", err)
			}
		}
		if err := l.shutDown(ctx); err != nil {
			return err
		}
	}
	log, err := e.readLog(ctx)
	if err == nil && log.unclean {
		err = fmt.Errorf("MariaDB exited after GTID %s without closing its binlog", log.history.End())
	}
	return err
}

// Writable is as of the last look.
func (e *engine) Writable() (bool, error) {
	l := e.current.Load()
	return l != nil && !l.Ended() && l.writable.Load(), nil
}

// Awaits names the standby that must have the log before clients are let in.
func (e *engine) Awaits() []string {
	if l := e.current.Load(); l != nil && !l.Ended() {
		if standbys := l.gate.Load(); standbys != nil {
			return *standbys
		}
	}
	return nil
}
