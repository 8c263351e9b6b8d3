package mysqlfamily

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/guard/internal/servermodule"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// Flavor holds what the lifecycles of MariaDB and MySQL differ in.
type Flavor struct {
	// SourcePrefix begins the names of the primary's semi-synchronous variables.
	SourcePrefix string
	// ProcessList is the table of sessions, and EventCatalog is EventKeeper.Catalog.
	ProcessList, EventCatalog string
	// CommitState is the state of a session in ProcessList while it commits.
	CommitState string
	// AdmitClients is the statement after which clients can log in.
	AdmitClients string
	// ReloadTLS makes the server read its certificate again. It writes nothing to the binlog.
	ReloadTLS func(context.Context, *server.Client) error
	// Managed are the settings that the guard restores on every server.
	Managed []Setting
	// Protected are further settings that only the guard may change.
	Protected servermodule.Settings
	// ServerBinary returns the path of the server below an installation.
	ServerBinary func(installation string) string
	// CanCommit is false while a restarted primary must not begin a commit that would wait for its standby.
	CanCommit func(context.Context, *server.Client) bool
	// CountReceived counts the transactions that a replica has applied, or has acknowledged and can still apply.
	// It also counts those in the given files of a deleted relay log.
	CountReceived func(ctx context.Context, replica *server.Client, deletedRelayLogs ...string) (int64, error)
	// CountLogged counts the transactions in a primary's binlog, including those that wait.
	CountLogged func(context.Context, *server.Client) (int64, error)
}

func (f Flavor) semisyncSwitch() string { return f.SourcePrefix + "enabled" }

// Lifecycle is the part of a guard.Engine that both products share. It implements guard.Gate.
type Lifecycle struct {
	Early   *EarlyAnswers
	Options *Tuner
	Checks  *Checks

	place      *Place
	flavor     Flavor
	goroutines sync.WaitGroup
	current    atomic.Pointer[Instance]
}

// NewLifecycle starts nothing.
func NewLifecycle(p *Place, flavor Flavor, early *EarlyAnswers, options *Tuner) *Lifecycle {
	l := &Lifecycle{Early: early, Options: options, Checks: &Checks{}, place: p, flavor: flavor}
	p.module = &serverModule{place: p, flavor: flavor, checks: l.Checks}
	early.module = p.module
	l.Checks.setRefusal(p.checkComplete())
	return l
}

// Instance is one start of the server. Only the guard's worker starts and stops its tasks.
type Instance struct {
	*Daemon
	Settings *ManagedSettings

	lifecycle *Lifecycle
	writable  atomic.Bool
	// Standbys runs every change of the synchronous standbys.
	Standbys StandbyChange
	// gate names the standbys of which clients wait for one. It is nil when clients are admitted.
	gate     atomic.Pointer[[]string]
	received highWaterMark
	// filtered is true once checkFilters has found a replication filter.
	filtered bool
	// These functions stop a background task and wait for it.
	following                 []func()
	stopLogging, stopTracking func()
}

// Begin makes a server that was just launched the current one. exited is called when it has ended.
func (l *Lifecycle) Begin(d *Daemon, exited func(error)) *Instance {
	in := &Instance{Daemon: d, lifecycle: l, stopLogging: func() {}, stopTracking: func() {},
		Settings: &ManagedSettings{db: d.Client, fixed: l.flavor.Managed, dynamic: map[string]Setting{}}}
	l.current.Store(in)
	l.Early.Reset()
	l.goroutines.Go(func() {
		<-d.Child.Done()
		exited(d.Child.Err())
		d.Close()
	})
	in.Run(in.watch)
	in.Run(in.restoreSettings)
	in.Run(in.renewCertificate)
	in.Run(in.pruneArchiverFiles)
	return in
}

// Current returns nil before the first start.
func (l *Lifecycle) Current() *Instance { return l.current.Load() }

// Wait returns when all background tasks have ended, which they do after their server.
func (l *Lifecycle) Wait() { l.goroutines.Wait() }

// Writable returns the result of the last poll.
func (l *Lifecycle) Writable() (bool, error) {
	in := l.Current()
	return in != nil && !in.Ended() && in.writable.Load(), nil
}

// Awaits names the standbys of which one must have the binlog before clients are admitted.
func (l *Lifecycle) Awaits() []string {
	if in := l.Current(); in != nil && !in.Ended() {
		if standbys := in.gate.Load(); standbys != nil {
			return *standbys
		}
	}
	return nil
}

// Run runs a task until the server ends, or until stop is called. stop waits for the task.
func (in *Instance) Run(task func(context.Context)) (stop func()) {
	return in.Go(&in.lifecycle.goroutines, task)
}

func (in *Instance) watch(ctx context.Context) {
	_ = retry.Poll(ctx, PollInterval, func() (bool, error) { // until ctx ends
		if writable, err := in.Writable(ctx); err == nil {
			in.writable.Store(writable)
		}
		in.lifecycle.Early.Look(ctx, in.Client)
		return false, nil
	})
}

// Follow runs a replica's tasks until StopFollowing, which stops them in this order.
func (in *Instance) Follow(tasks ...func(context.Context)) {
	for _, task := range tasks {
		in.following = append(in.following, in.Run(task))
	}
}

// StopFollowing returns when the guard no longer controls the replication threads.
func (in *Instance) StopFollowing() {
	for _, stop := range in.following {
		stop()
	}
	in.following = nil
}

// StopLogging returns when the guard's background tasks have made their last writes to the primary's binlog.
func (in *Instance) StopLogging() { in.stopLogging() }

// StartReplica admits clients to a replica that has applied the relay log of its last run.
func (in *Instance) StartReplica(ctx context.Context) error {
	if err := in.trackPosition(ctx); err != nil {
		return err
	}
	in.stopTracking = in.Run(func(ctx context.Context) {
		KeepUp(ctx, PollInterval, "track the replica's position", func() error { return in.trackPosition(ctx) })
	})
	return in.Exec(ctx, in.lifecycle.flavor.AdmitClients)
}

// StartPrimary refuses clients until one of the standbys has the whole binlog, because crash recovery
// has also committed the transactions that were waiting. It calls endOfWait, if that is set, just before it admits them.
func (in *Instance) StartPrimary(ctx context.Context, standbys []string, acceptWrites func() error, endOfWait func(context.Context) error) error {
	flavor := in.lifecycle.flavor
	if standbys = slices.Clone(standbys); len(standbys) > 0 {
		in.gate.Store(&standbys)
	}
	if err := acceptWrites(); err != nil {
		return err
	}
	if len(standbys) == 0 {
		return in.Exec(ctx, flavor.AdmitClients)
	}
	in.Run(func(ctx context.Context) {
		logged := server.Open(in.lifecycle.place.Logged())
		defer logged.Close()
		if retry.Poll(ctx, PollInterval, func() (bool, error) {
			return flavor.CanCommit(ctx, logged) && logged.Exec(ctx, server.Mark) == nil &&
				(endOfWait == nil || endOfWait(ctx) == nil) && logged.Exec(ctx, flavor.AdmitClients) == nil, nil
		}) == nil {
			in.gate.Store(nil)
		}
	})
	return nil
}

// AdmitsClients is false while a restarted primary waits for its standby.
func (in *Instance) AdmitsClients() bool { return in.gate.Load() == nil }

// promotionGrace is how long a promotion may take before it ends the sessions of clients.
const promotionGrace = time.Second

// Promote calls applyRelayLog and then acceptWrites. It refuses a replica that is known to lack transactions.
func (in *Instance) Promote(ctx context.Context, applyRelayLog, acceptWrites func() error) error {
	p := in.lifecycle.place
	defer in.EndClientSessionsAfter(promotionGrace)()
	in.StopFollowing()
	defer p.Replay.Preempt()()
	if err := applyRelayLog(); err != nil {
		return err
	}
	in.stopTracking()
	if err := in.trackPosition(ctx); err != nil {
		return err
	}
	if err := p.checkComplete(); err != nil {
		return err
	}
	if err := acceptWrites(); err != nil {
		return err
	}
	return in.recordIntact(ctx)
}

// StartPrimaryTasks follows the statement that has made the server writable.
func (in *Instance) StartPrimaryTasks() {
	l := in.lifecycle
	in.Run(in.Standbys.run)
	stopForeignReplicas := in.Run((&foreignReplicas{Instance: in}).run)
	in.Run((&unreplicatedCommits{Instance: in}).run)
	in.Run(in.watchHangingCommits)
	events := &EventKeeper{Place: l.place, DB: in.Client, Catalog: l.flavor.EventCatalog, Scheduler: l.Options.RunsEvents()}
	stopEvents := in.Run(func(ctx context.Context) {
		// Events are clients, too.
		if retry.Poll(ctx, PollInterval, func() (bool, error) { return in.AdmitsClients(), nil }) == nil {
			events.Run(ctx)
		}
	})
	in.stopLogging = func() { stopForeignReplicas(); stopEvents() }
}
