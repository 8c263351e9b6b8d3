package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var flavor = mysqlfamily.Flavor{
	SourcePrefix: "rpl_semi_sync_master_", ProcessList: "information_schema.PROCESSLIST", EventCatalog: "mysql.event", CommitState: "Commit",
	ReloadTLS:    func(ctx context.Context, db *server.Client) error { return db.Exec(ctx, "FLUSH LOCAL SSL") },
	AdmitClients: "SET GLOBAL init_connect = ''", Managed: managed, CountReceived: countReceived, CountLogged: countLogged,
	Protected: protected, ServerBinary: func(string) string { return "sbin/mariadbd" },
	CanCommit: func(context.Context, *server.Client) bool { return true }, // a waiting commit does not block a dump
}

// engine implements guard.Engine.
type engine struct {
	*place
	*mysqlfamily.Lifecycle
	// stopBackups returns when no backup of the current server runs, and none can begin.
	stopBackups func()
	// domain is the main GTID domain of the current server.
	domain uint32
}

// instance is one start of the server.
type instance = mysqlfamily.Instance

func newEngine(p *place) *engine {
	early := mysqlfamily.NewEarlyAnswers("Rpl_semi_sync_master_no_tx",
		"without tripod-guard's module, MariaDB's KILL statement can complete a commit before the synchronous standby has it")
	return &engine{place: p, stopBackups: func() {}, Lifecycle: mysqlfamily.NewLifecycle(p.Place, flavor, early, &mysqlfamily.Tuner{Try: p.tryOptions})}
}

// Start runs the copy as mode and returns when it accepts connections.
func (e *engine) Start(ctx context.Context, mode agentv1.DatabaseMode, s *agentv1.DatabaseSettings, exited func(error)) error {
	err := e.start(ctx, mode, s, exited)
	if errors.Is(err, errRecoveryWrote) { // the second start finds out whether that write was the primary's
		return e.start(ctx, mode, s, exited)
	}
	return err
}

func (e *engine) start(ctx context.Context, mode agentv1.DatabaseMode, s *agentv1.DatabaseSettings, exited func(error)) (err error) {
	primary := mode == agentv1.DatabaseMode_DATABASE_MODE_PRIMARY
	upgrade, err := e.needsUpgrade(ctx)
	if err == nil && !primary {
		err = e.unblockRelayLog(ctx)
	}
	if err == nil && primary {
		err = e.RefuseUnflushedPrimary()
	}
	if err := errors.Join(err, e.CheckNotDiscarded(), e.checkTrusted()); err != nil {
		return err
	}
	own, err := e.checkLastStop(ctx, !primary && s.GetPrimaryAddress() == "")
	if err != nil {
		return err
	}
	applied, received, err := e.stageRelayLog(ctx, own)
	if err != nil {
		return err
	}
	e.domain = received.MainDomain()
	args, err := e.arrange(e.domain, e.Options.Start(ctx, s.GetOptions()))
	if err != nil {
		return err
	}
	var d *daemon
	if primary {
		d, err = e.launchPrimary(ctx, args, len(s.GetWaitFor()) > 0, upgrade)
	} else {
		d, err = e.launchReplica(ctx, args, e.domain)
	}
	if err != nil {
		return err
	}
	if !primary {
		defer func() { err = d.RememberCrash(ctx, e.Place, err) }()
	}
	l := e.Begin(d.Daemon, exited)
	defer l.Run(l.EndBlockingSessions)() // Commits may be waiting for this start.
	if err := e.reconcileWithBinlog(ctx, d); err != nil {
		return err
	}
	if err := e.prepareSystemTables(ctx, d, upgrade); err != nil {
		return err
	}
	if err := e.recordCrash(ctx, l.Client, primary, applied); err != nil {
		return fmt.Errorf("cannot record the state of the database after its crash: %w", err)
	}
	if primary {
		if err := e.RefuseUnflushedPrimary(); err != nil {
			return err
		}
	}
	if !e.Apart {
		l.Run((&passwordKeeper{place: e.place, db: l.Client, domain: e.domain}).run)
		e.stopBackups = e.offerBackups(ctx, l)
	}
	if primary {
		return e.startPrimary(ctx, l, s.GetWaitFor())
	}
	return e.startReplica(ctx, l, s.GetPrimaryAddress(), applied, received)
}

// startReplica applies the staged relay log, and then follows the primary at address, if there is one.
func (e *engine) startReplica(ctx context.Context, l *instance, address string, applied, received gtid.History) error {
	if !applied.Contains(received) {
		if err := e.applyRelayLog(ctx, l.Client, received, address == ""); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(e.Data(mysqlfamily.ApplyFailureFile)); err != nil {
		return err
	}
	e.follow(l, address)
	return l.StartReplica(ctx)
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
		if err := e.upgrade(ctx, d.Client); err != nil {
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

// startPrimary keeps clients away until the standby has the log up to here: the recovery has made
// every logged commit visible, those that waited, too.
func (e *engine) startPrimary(ctx context.Context, l *instance, standbys []string) error {
	if err := e.waitFor(ctx, l, standbys, 0); err != nil {
		return err
	}
	return l.StartPrimary(ctx, standbys, func() error { return e.acceptWrites(ctx, l) },
		func(ctx context.Context) error { return e.allowWrites(ctx, l.Client) })
}

// Promote applies all that the replica has received, and then makes it writable.
func (e *engine) Promote(ctx context.Context, s *agentv1.DatabaseSettings) error {
	l := e.Current()
	err := l.Promote(ctx, func() error { return errors.Join(e.detach(ctx, l.Client), e.checkTrusted(), e.checkPromotable()) }, func() error {
		if err := e.returnToMainDomain(ctx, l.Client, e.domain); err != nil {
			return err
		}
		if err := e.waitFor(ctx, l, s.GetWaitFor(), 0); err != nil {
			return err
		}
		return e.acceptWrites(ctx, l)
	})
	if errors.Is(err, errApplierStopped) { // The guard would kill the server, and a crash can block the next promotion.
		err = errors.Join(err, e.Stop(ctx))
	}
	return err
}

// acceptWrites makes the copy writable, and starts the work that only a primary has.
func (e *engine) acceptWrites(ctx context.Context, l *instance) error {
	if err := e.markWritable(); err != nil {
		return err
	}
	if err := l.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil || e.Apart {
		return err
	}
	l.Run(func(ctx context.Context) { e.endEndlessWaits(ctx, l) })
	l.StartPrimaryTasks()
	return nil
}

// Configure makes a replica follow another address, or a primary wait for another standby.
func (e *engine) Configure(ctx context.Context, s *agentv1.DatabaseSettings) error {
	l := e.Current()
	if s.GetPrimaryAddress() != "" {
		e.follow(l, s.GetPrimaryAddress())
		return nil
	}
	return e.waitFor(ctx, l, s.GetWaitFor(), standbyGrace)
}

// Stop ends the database in order, and fails if it has ended otherwise.
func (e *engine) Stop(ctx context.Context) error {
	if l := e.Current(); l != nil && !l.Ended() {
		l.StopFollowing()
		l.StopLogging()
		e.stopBackups()
		d := &daemon{Daemon: l.Daemon}
		if writable, _ := e.Writable(); writable {
			release, err := e.quiesce(ctx, d)
			defer release()
			if err != nil {
				return err
			}
		}
		if err := d.shutDown(ctx); err != nil {
			return err
		}
	}
	log, err := e.readLog(ctx)
	if err == nil && log.unclean {
		err = fmt.Errorf("MariaDB exited after GTID %s without closing its binlog", log.history.Position())
	}
	return err
}
