// Package postgresql runs PostgreSQL 15 or newer as the guard's child.
package postgresql

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/servertls"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/netprobe"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Config of an engine.
type Config struct {
	// Programs is the folder of postgres, initdb, pg_rewind and the others. Without
	// programs of the copy's version there, they are looked for.
	Programs string
	// TLS is a folder with the tls.crt and tls.key that clients are shown. It may be missing.
	TLS string
	// IssuedTLS is that of guard.Place.
	IssuedTLS string
	// Adopt is the folder on the volume in which the first primary has a database already, or is empty.
	Adopt string
	// Secrets is a folder with the files of the credentials Secret:
	// monitor-password and replication-password, and for a database that the
	// guard makes database, client-user and client-password.
	Secrets string
	Port    int
	// Cluster names this copy towards the source of a base copy.
	Cluster string
	// Apart: a drill's copy, which nobody may notice.
	Apart bool
	// Listens makes a drill's copy accept clients from the network.
	Listens bool
	// User runs the database; nil when the guard has no privileges to drop.
	User *syscall.Credential
}

// place is one replica: its volume, the programs that work on it, and its configuration.
type place struct {
	*volumeFiles
	*programs
	*configFiles
	// transferred is the progress of the copy or rewind under way, or nil.
	transferred atomic.Pointer[agentv1.WorkProgress]
	// lackingSource is the address of a primary that could not supply WAL that this replica needs; see missingwal.go.
	lackingSource string
}

// volumeFiles knows the paths and the owner of the replica's files.
type volumeFiles struct {
	cfg    Config
	volume *volume.Volume
}

// programs runs PostgreSQL's binaries on the replica, and reads its control file and WAL with them.
type programs struct {
	*volumeFiles
	processes *process.Supervisor
	installed []installation
}

// configFiles writes the server's configuration, access rules and certificates.
type configFiles struct {
	*volumeFiles
	gate         gate
	certificates *servertls.Keeper
	serverConfig serverConfig
	// follows is the primary's address in the configuration that was written last.
	follows atomic.Pointer[string]
}

func newPlace(cfg Config, v *volume.Volume, p *process.Supervisor) *place {
	files := &volumeFiles{cfg: cfg, volume: v}
	return &place{volumeFiles: files, programs: &programs{files, p, installed(cfg.Programs)}, configFiles: &configFiles{volumeFiles: files}}
}

// Engine runs the copy. Its methods are called one at a time, except Writable
// and Listening.
type Engine struct {
	*place
	*waits

	settings *agentv1.DatabaseSettings
	tuning
	facts atomic.Pointer[agentv1.SettingFacts]
	// module is the file that the next start loads; empty without the module.
	module string
	// overrides are further arguments of postgres.
	overrides []string
	child     *process.Process
	waiting   sync.WaitGroup
	// recovering is true once the running replica was seen in recovery.
	recovering atomic.Bool
	cells      cellService
	// unqueryable reports a standby that accepts no connections.
	unqueryable unqueryable
	unblocker   replayUnblocker
}

// Copies makes, measures and replaces the copy while it is stopped. Its methods
// are called one at a time, and never beside the engine's.
type Copies struct{ *place }

// New finishes a swap of copies that a crash interrupted.
func New(cfg Config, v *volume.Volume, p *process.Supervisor) (*Engine, *Copies, error) {
	at := newPlace(cfg, v, p)
	at.certificates = at.newCertificateKeeper()
	copies := &Copies{at}
	if err := errors.Join(at.claim(), copies.recoverSwap()); err != nil {
		return nil, nil, fmt.Errorf("cannot prepare the database volume at startup: %w", err)
	}
	e := &Engine{place: at, waits: newWaits(), settings: &agentv1.DatabaseSettings{}, cells: newCellService(at)}
	e.unqueryable.place, e.unblocker.engine = at, e
	return e, copies, nil
}

// Wait returns when no callback of a database's end is under way.
func (e *Engine) Wait() { e.waiting.Wait() }

func (p *volumeFiles) data(names ...string) string {
	return p.volume.Path(append([]string{"data"}, names...)...)
}

// Start runs the copy as mode and returns when it accepts connections. It also returns for a standby
// that has replayed the WAL on its volume and still accepts none; see unqueryable.go.
func (e *Engine) Start(ctx context.Context, mode agentv1.DatabaseMode, s *agentv1.DatabaseSettings, exited func(error)) error {
	replica := mode == agentv1.DatabaseMode_DATABASE_MODE_REPLICA
	args, err := e.arrange(ctx, s, replica)
	if err != nil {
		return err
	}
	recovery := &recoveryLog{}
	e.unblocker.recovery = recovery
	log, err := e.log(recovery)
	if err != nil {
		return err
	}
	defer log.Close()
	child, err := e.processes.Start(ctx, process.Spec{
		Path: e.program("postgres"),
		Args: args,
		Env:  e.environment(), Dir: e.data(), User: e.cfg.User,
		Files: [3]*os.File{nil, log, log},
	})
	if err != nil {
		return err
	}
	e.child = child
	e.waiting.Go(func() {
		<-child.Done()
		exited(child.Err())
		e.cells.Close()
	})
	var ready bool
	if err := e.await(ctx, "accept connections", func() (_ bool, err error) {
		if missing, stalled := recovery.stalled(); stalled {
			return false, e.reportMissingWAL(missing, s.GetPrimaryAddress())
		}
		ready, err = e.acceptsConnections(child.Pid)
		return ready || replica && recovery.waitsForSnapshot(time.Now()), err
	}); err != nil {
		return err
	}
	if !ready {
		watch, err := e.unqueryable.begin(ctx, child, recovery)
		if err != nil {
			return err
		}
		e.alongside(watch)
	}
	if !e.cfg.Apart {
		e.alongside((&upkeep{Engine: e, database: child}).run)
	}
	if replica {
		e.unblocker.start(s.GetPrimaryAddress())
	} else {
		e.opened()
	}
	return nil
}

// arrange puts the files of a start in place, and returns the arguments of postgres.
func (e *Engine) arrange(ctx context.Context, s *agentv1.DatabaseSettings, replica bool) ([]string, error) {
	if _, err := choose(e.installed, e.data()); err != nil {
		return nil, err
	}
	Tuner{e}.take(ctx, s, true)
	e.recovering.Store(false)
	altered, _, err := e.altered()
	if err != nil {
		return nil, err
	}
	args := append([]string{"-D", e.data(), "--config-file=" + e.configuration()}, e.preload(altered)...)
	if replica && !exists(e.data("standby.signal")) {
		if err := errors.Join(e.dropLogicalSlots(), unarchivedWAL{e.place}.save(ctx, nil)); err != nil {
			return nil, err
		}
	}
	if replica {
		c, err := e.control(ctx)
		if err != nil {
			return nil, err
		}
		if err := e.dropUnwritten(ctx, c); err != nil {
			return nil, fmt.Errorf("cannot look for timelines that have no WAL record: %w", err)
		}
		args = append(args, Tuner{e}.raisedLimits(c, altered)...)
		args = append(args, "-c", "update_process_title=on") // see recoveryLog.receiver
	}
	if err := e.setStandbySignal(replica); err != nil {
		return nil, err
	}
	e.gate.halt()
	e.gate.await(nil)
	if !replica {
		e.gate.await(awaited(s))
	}
	if err := e.writeConfiguration(e.settings, replica); err != nil {
		return nil, err
	}
	if err := e.removeLockFile(); err != nil {
		return nil, err
	}
	return append(args, e.overrides...), passwords{e.place}.follow(ctx, s.GetPrimaryAddress())
}

// await looks at a condition of the running child until it is met. PostgreSQL
// tells of it by files only, as it does to pg_ctl.
func (e *Engine) await(ctx context.Context, what string, met func() (bool, error)) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		ok, err := met()
		if ok || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-e.child.Done():
			if why := e.fatal.Load(); why != nil {
				return fmt.Errorf("postgres did not %s. The last error in the pod's log is: %s", what, *why)
			}
			if err := e.child.Err(); err != nil {
				return fmt.Errorf("postgres did not %s (%w). See the pod's log for the cause", what, err)
			}
			return fmt.Errorf("postgres did not %s, because its process exited. See the pod's log for the cause", what)
		case <-ctx.Done():
			return fmt.Errorf("gave up waiting for postgres to %s: %w", what, ctx.Err())
		}
	}
}

// removeLockFile is for a copy that does not run. The volume's lock and a kill of all processes say
// that no postmaster is left; its file may name a pid that is somebody else's by now.
func (p *volumeFiles) removeLockFile() error {
	if err := os.Remove(p.data("postmaster.pid")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// acceptsConnections reads the status in the eighth line of postmaster.pid.
func (p *volumeFiles) acceptsConnections(pid int) (bool, error) {
	b, err := nofollow.ReadFile(p.data("postmaster.pid"))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	lines := strings.Split(string(b), "\n")
	return len(lines) >= 8 && strings.TrimSpace(lines[0]) == strconv.Itoa(pid) && strings.TrimSpace(lines[7]) == "ready", nil
}

// Promote makes the running replica writable. What it waits for is written
// first: until that is in force it waits for a standby that does not exist, so
// no write is acknowledged too early.
func (e *Engine) Promote(ctx context.Context, s *agentv1.DatabaseSettings) error {
	Tuner{e}.take(ctx, s, false)
	if err := e.writeConfiguration(e.settings, false); err != nil {
		return err
	}
	e.child.Signal(syscall.SIGHUP)
	if err := e.requestPromotion(); err != nil {
		return err
	}
	e.child.Signal(syscall.SIGUSR1)
	e.unblocker.start("")
	defer e.unblocker.stop()
	if err := e.await(ctx, "accept writes", func() (bool, error) {
		if state, err := e.state(); err != nil || state != inProduction {
			return false, err
		}
		return e.acceptsConnections(e.child.Pid)
	}); err != nil {
		return err
	}
	e.opened()
	return nil
}

// Configure reloads whom a primary waits for, or whom a replica follows.
func (e *Engine) Configure(_ context.Context, s *agentv1.DatabaseSettings) error {
	next := proto.CloneOf(e.settings)
	next.WaitFor, next.Alternates, next.PrimaryAddress = s.GetWaitFor(), s.GetAlternates(), s.GetPrimaryAddress()
	_, err := os.Stat(e.data("standby.signal"))
	repointed := next.GetPrimaryAddress() != e.settings.GetPrimaryAddress()
	e.settings = next
	e.gate.halt()
	if len(e.Awaits()) > 0 {
		e.gate.await(awaited(next))
	}
	if err := e.writeConfiguration(e.settings, err == nil); err != nil {
		return err
	}
	e.child.Signal(syscall.SIGHUP)
	if repointed {
		e.unblocker.start(next.GetPrimaryAddress())
	}
	e.admit()
	return nil
}

// Stop is a fast shutdown: sessions end, and the log up to the last record goes
// to the standbys that receive it. It does not wait for a slow archive command or consumer.
func (e *Engine) Stop(ctx context.Context) error {
	if e.child != nil {
		if err := e.cells.DisconnectTarget(ctx); err != nil {
			fmt.Fprintln(os.Stderr, "tripod-guard: the shutdown may be slow, "+
				"because a logical replication client that is moving data to another shard could not be disconnected:", err)
		}
		stopConsumers := e.consumerStopper(ctx)
		e.stopping.Store(true)
		e.child.Signal(syscall.SIGINT)
		defer e.alongside(stopConsumers)()
		defer e.alongside(archiverStopper{e.place, e.child.Pid}.run)()
		select {
		case <-e.child.Done():
		case <-ctx.Done():
			return fmt.Errorf("gave up waiting for postgres to stop: %w", ctx.Err())
		}
	}
	state, err := e.state()
	if err == nil && state != shutDown && state != shutDownInRecovery {
		err = errors.New("postgres has exited, but pg_control does not record a clean shutdown. See the pod's log for the cause")
	}
	return err
}

// States of pg_control that matter here.
const (
	shutDown           = 1
	shutDownInRecovery = 2
	inRecovery         = 5
	inProduction       = 6
)

// state reads the copy's own word from pg_control: after the system identifier
// and two version numbers.
func (p *volumeFiles) state() (uint32, error) {
	file, err := nofollow.Open(p.data("global", "pg_control"))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	var b [20]byte
	if n, err := file.ReadAt(b[:], 0); errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("the file pg_control is damaged (truncated to %d bytes)", n)
	} else if err != nil {
		return 0, err
	}
	return binary.LittleEndian.Uint32(b[16:20]), nil
}

// Writable reports whether a running replica left recovery.
func (e *Engine) Writable() (bool, error) {
	state, err := e.state()
	if err != nil {
		return false, err
	}
	if state == inRecovery {
		e.recovering.Store(true)
	}
	// A base copy carries the source's state until recovery has begun.
	return state == inProduction && e.recovering.Load(), nil
}

// Listening says whether anything accepts connections on the database's port.
func (e *Engine) Listening(ctx context.Context) bool {
	err := netprobe.TCP(ctx, net.JoinHostPort("127.0.0.1", strconv.Itoa(e.cfg.Port)), time.Second)
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// tool runs one of PostgreSQL's programs as the database's user.
func (p *programs) tool(ctx context.Context, stdin, name string, args ...string) ([]byte, error) {
	return p.processes.Output(ctx, p.toolSpec(name, args...), stdin)
}

func (p *programs) toolSpec(name string, args ...string) process.Spec {
	return process.Spec{Path: p.program(name), Args: args, Env: p.environment(), Dir: p.volume.Path("run"), User: p.cfg.User}
}
