package guard

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/utils/ptr"

	"golang.org/x/sync/errgroup"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// stopTimeout bounds the orderly stop when the container is told to end.
const stopTimeout = 20 * time.Second

// Parts are what a guard acts through. Waits, Gate, Gauge, Tuner, Dialect, Verifier, Cell, Unqueryable, TestWrite and Certificates may be nil.
type Parts struct {
	Engine    Engine
	Copier    Copier
	Processes Processes
	Store     Store
	Probe     Probe
	Waits     Waits
	Gate      Gate
	Gauge     Gauge
	Tuner     Tuner
	// Vacant fails when somebody else's database is on the volume.
	Vacant func() error
	// Dialect is nil for all drivers but the released one.
	Dialect Dialect
	// Verifier reads the table contents for a comparison with another copy.
	Verifier Verifier
	// Cell executes the commands of a KeySpace.
	Cell Cell
	// SemisyncQuorum is true if Engine implements quorum commit with semi-synchronous replication.
	SemisyncQuorum bool
	// CrashCheck returns the state of the comparison that follows a crash, or nil. It must not block.
	CrashCheck func() *agentv1.CrashCheck
	// Unqueryable stands in for a standby that accepts no connections.
	Unqueryable Unqueryable
	// TestWrite writes durably to the volumes, other than the guard's own, that a commit waits for.
	TestWrite    func() error
	Certificates Certificates
	// ArchiverStatus returns ArchiverReport.status. It may block. It is nil if the guard's binary cannot run as the archiver.
	ArchiverStatus func() []byte
	// Stager is nil if a restored database cannot replace the replica's data.
	Stager Stager
	// LogComparer is nil if a primary restarts without a comparison with its standbys.
	LogComparer LogComparer
}

// Certificates describes the TLS certificates of a database.
type Certificates interface {
	// Report returns the server certificate, and the CAs with which the replica verifies others. It must not block.
	Report() (served *agentv1.ServerCertificate, peerCA string)
}

// Guard runs one database. Its methods other than Run are called by the
// sessions with agents and may be concurrent.
type Guard struct {
	// clients holds the last result of watchClients.
	clients atomic.Pointer[[]string]

	cfg   Config
	parts Parts
	work  chan job
	// These jobs are done beside work, so that they never delay it.
	verifyJobs, cellJobs, withholdJobs chan job

	// saving orders writes of the memory; it is never held with mu.
	saving sync.Mutex
	// signalling orders suspensions and resumptions. It is taken before mu.
	signalling sync.Mutex
	// rearm tells the watch that the deadline or the mode may have changed.
	rearm chan struct{}
	// crashed has the storage tested immediately.
	crashed chan struct{}

	restart restartCheck

	mu         sync.Mutex
	core       *Core
	busy       string
	interrupt  context.CancelFunc
	lastStop   string
	position   string
	branch     int64
	enforcing  bool
	results    map[string]*agentv1.GuardResult
	order      []string
	heard      Instant       // when an agent last answered
	askEvery   time.Duration // see followPaceLocked
	run        uint64        // numbers the starts of the database
	changed    chan struct{}
	ended      chan struct{}
	serving    *agentv1.DatabaseSettings // of a primary that accepts writes; see revive
	following  *agentv1.GuardCommand     // started the running replica; see reviveReplica
	transfer   *agentv1.GuardCommand     // the copy or rewind under way
	progress   *agentv1.WorkProgress
	size, free int64  // of the volume
	archiver   []byte // the last result of Parts.ArchiverStatus
	health     health
	pledges    pledgeWindow
	// lastChange is GuardStatus.last_change.
	lastChange string
	// suspendedSince is zero unless the guard has suspended the primary.
	suspendedSince time.Time
	// cancelVerify is set while a snapshot is open, and releases it.
	cancelVerify context.CancelFunc
}

// New loads the volume's memory. No database runs before Run.
func New(cfg Config, parts Parts) (*Guard, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	var memory Memory
	if err := parts.Store.Load(&memory); err != nil {
		return nil, err
	}
	if err := memory.MayRun(cfg.Driver); err != nil {
		return nil, err
	}
	memory.Driver = cfg.Driver
	return &Guard{
		cfg: cfg, parts: parts.withDefaults(), work: make(chan job, 16), verifyJobs: make(chan job, 4), cellJobs: make(chan job, 16),
		rearm: make(chan struct{}, 1), crashed: make(chan struct{}, 1), restart: restartCheck{comparer: parts.LogComparer},
		withholdJobs: make(chan job, 4), pledges: pledgeWindow{guardStarted: cfg.Clock()}, lastChange: rand.Text(),
		core: NewCore(memory, cfg.Margin), askEvery: cfg.Tick, results: map[string]*agentv1.GuardResult{},
		lastStop: "the database has not run since its container started", changed: make(chan struct{}), ended: make(chan struct{}, 1),
	}, nil
}

// Run guards until ctx ends; then it stops the database in order, still bound
// by the deadline, and returns when it has ended.
func (g *Guard) Run(ctx context.Context) error {
	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWatching()
	var group errgroup.Group
	group.Go(func() error { g.watch(watching); return nil })
	group.Go(func() error {
		defer stopWatching()
		worker{g}.run(ctx)
		g.parts.Unqueryable.StopServingWAL()
		stopping, cancel := context.WithTimeout(watching, stopTimeout)
		defer cancel()
		if g.mode() != agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
			if err := g.parts.Engine.Stop(stopping); err != nil {
				g.cfg.Log.Warn("database did not shut down cleanly", "dataset", g.cfg.Identity.Key(), "error", err)
			}
		}
		return nil
	})
	group.Go(func() error { return caller{g}.attach(ctx) })
	group.Go(func() error { (&verification{Guard: g}).serve(ctx); return nil })
	group.Go(func() error { g.watchClients(ctx); return nil })
	group.Go(func() error { cellServer{g}.serve(ctx); return nil })
	group.Go(func() error { pledgeServer{g}.serve(ctx.Done()); return nil })
	group.Go(func() error { g.countCancelled(watching); return nil })
	group.Go(func() error { g.parts.Stager.Run(ctx); return nil })
	group.Go(func() error { meter{g}.watchRoom(ctx); return nil })
	group.Go(func() error { meter{g}.watchArchiver(ctx); return nil })
	group.Go(func() error { monitor{g}.watchStorage(ctx); return nil })
	group.Go(func() error { monitor{g}.watchProcesses(ctx); return nil })
	return group.Wait()
}

// kill ends every process of the container but this one.
func (g *Guard) kill(reason string) (left []int) {
	g.set(func() { g.lastStop, g.serving, g.following = reason, nil, nil })
	began := g.cfg.Clock()
	left = g.parts.Processes.KillAll()
	g.cfg.Log.Warn("database killed", "dataset", g.cfg.Identity.Key(), "reason", reason,
		"left", len(left), "elapsed", time.Duration(g.cfg.Clock()-began))
	return left
}

// exits returns what the engine tells the end of this start of the database. A
// late word about an earlier start changes nothing.
func (g *Guard) exits() func(error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	run := g.run
	return func(err error) {
		g.mu.Lock()
		if g.run == run {
			if g.serving != nil { // nobody has stopped or killed it
				g.health.crashed(g.cfg.Clock())
				wake(g.crashed)
			}
			g.endedLocked(err)
		}
		g.mu.Unlock()
		g.notify()
		wake(g.ended)
	}
}

// wake never blocks. The channel must have a buffer of one.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (g *Guard) endedLocked(err error) {
	if err != nil && g.lastStop == "" {
		g.lastStop = "the database exited: " + err.Error()
	}
	g.run++
	g.core.SetMode(agentv1.DatabaseMode_DATABASE_MODE_STOPPED)
}

// stopped is for the worker alone, which knows that it is starting nothing.
func (g worker) stopped(err error) {
	g.set(func() { g.endedLocked(err) })
	g.notify()
}

// learn takes in a proof and enforces what it says at once.
func (g *Guard) learn(asked Instant, proof *agentv1.Proof, hub bool) error {
	g.mu.Lock()
	changed, err := g.core.Learn(asked, proof)
	before := g.askEvery
	if err == nil {
		g.followPaceLocked(proof.GetPace())
	}
	faster := g.askEvery < before
	if g.transfer != nil && g.transfer.GetEpoch() < g.core.memory.Epoch {
		g.interrupt() // the source has lost its role, and may never answer again
	}
	// An agent that knows of no role is no answer to a primary.
	if !hub && (proof.GetRole() != nil || g.core.Mode() != agentv1.DatabaseMode_DATABASE_MODE_PRIMARY) {
		g.heard = g.cfg.Clock()
	}
	g.mu.Unlock()
	wake(g.rearm)
	if faster {
		g.notify()
	}
	if changed {
		g.enforce()
		err = errors.Join(err, g.save())
	}
	return err
}

// save makes the present memory durable.
func (g *Guard) save() error {
	g.saving.Lock()
	defer g.saving.Unlock()
	g.mu.Lock()
	memory := g.core.Memory()
	g.mu.Unlock()
	return g.parts.Store.Save(memory)
}

func (g *Guard) set(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
}

// holds is the last epoch at which this copy was the primary, the standbys that it
// surely waits for as that, and whether it runs.
func (g *Guard) holds() (epoch int64, waitsFor []string, running bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.core.snapshot()
	return m.Held, m.WaitsFor, g.core.Mode() == primary
}

func (g *Guard) mode() agentv1.DatabaseMode {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.core.Mode()
}

// notify asks the sessions to send the status now.
func (g *Guard) notify() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.changed)
	g.changed = make(chan struct{})
}

// changes returns a channel that is closed at the next change.
func (g *Guard) changes() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

// Status is what the guard tells an agent.
func (g *Guard) Status() *agentv1.GuardStatus {
	_, reason := g.parts.Waits.Enforced()
	awaits, settings, crashCheck := g.parts.Gate.Awaits(), g.parts.Tuner.SettingFacts(), g.parts.CrashCheck()
	unqueryable := g.parts.Unqueryable.State()
	certificate, peerCA := g.parts.Certificates.Report()
	staging := g.parts.Stager.Staged()
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.core.snapshot()
	status := &agentv1.GuardStatus{
		Driver: m.Driver, Mode: g.core.Mode(), Formed: m.Formed, Torn: m.Torn,
		Incarnation: m.Incarnation, Epoch: m.Epoch, HeldEpoch: m.Held, Fenced: m.Fenced,
		WaitsFor: m.WaitsFor, Follows: m.Follows, Busy: g.busy,
		Init: os.Getpid() == 1, Enforcing: g.enforcing, LastStop: g.lastStop,
		Known: &agentv1.KnownSyncSet{Epoch: m.Known.Epoch, Primary: m.Known.Primary,
			SyncSet: m.Known.SyncSet, Protection: m.Known.Protection, Version: m.Known.Version},
		Position: g.position, Timeline: g.branch, Standby: m.Standby, Closed: m.Closed != 0, Lineage: m.Lineage,
		Commits:      m.Commits.facts(reason),
		ClientsAwait: awaits, Progress: g.progress, Settings: settings, VolumeBytes: g.size, FreeBytes: g.free,
		CopyId: m.CopyID, CanVerify: g.parts.Verifier != nil, Verifying: g.cancelVerify != nil || crashCheck != nil && !crashCheck.GetReplayStopped(),
		Health: g.health.report(g.cfg.Clock(), g.cfg.Tick), SupportsQuorum: true, CanOwnSlots: g.parts.Cell != nil,
		SupportsSemisyncQuorum: g.parts.SemisyncQuorum, CrashCheck: crashCheck, UnqueryableStandby: unqueryable, ConfirmsPledges: true,
		Certificate: certificate, PeerCa: peerCA, Staging: withFreeSpace(staging, g.free), ClientAddresses: ptr.Deref(g.clients.Load(), nil),
		LastChange: g.lastChange,
	}
	if len(m.Alternates) > 0 {
		status.WaitsFor, status.Quorum = nil, slices.Concat(m.WaitsFor, m.Alternates)
	}
	if g.parts.ArchiverStatus != nil {
		status.Archiver = &agentv1.ArchiverReport{Status: g.archiver}
	}
	if g.cfg.KeyExposure != "" {
		status.Checks = append(status.Checks, &agentv1.CopyCheck{Name: "GuardKey", Problem: g.cfg.KeyExposure, Advisory: true})
	}
	g.parts.Dialect.Tell(status)
	return status
}

func (g worker) proveStopped(ctx context.Context) error {
	if left := g.kill("the database was fenced so that it cannot accept writes"); len(left) > 0 {
		return fmt.Errorf("the database processes %v survived SIGKILL. Power the node off so that the database cannot accept writes", left)
	}
	g.stopped(nil)
	if g.parts.Probe(ctx) {
		return errors.New("a process that tripod-guard did not start is still listening on the database's port")
	}
	return nil
}
