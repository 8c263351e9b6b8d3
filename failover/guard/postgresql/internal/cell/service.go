// Package cell executes the commands of internal/cells/slots/cellcommand in a PostgreSQL primary. DESIGN.md explains the
// ownership check and the steps of a move.
package cell

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/retry"
)

// Roles that the server's pg_hba.conf must admit.
const (
	// RowsUser reads, applies and deletes the rows of keyed tables. It connects only over the local socket.
	RowsUser = "tripod_cell"
	// MoveUser exists on the source during a move. The target connects as this role, with a password.
	MoveUser = "tripod_move"
	// ReferenceUser exists on the reference cell. The other cells connect as this role, with a password, to read the reference tables.
	ReferenceUser = "tripod_reference"
)

const (
	// longPoll is how long a command waits for its step before it answers Pending.
	longPoll         = 500 * time.Millisecond
	interruptTimeout = 200 * time.Millisecond
)

// Config describes the local server.
type Config struct {
	SocketDirectory string
	Port            int
	// Passfile holds the password of the current move. It must be outside the data directory, so that the subscription
	// cannot connect from a replica, a clone or a restored backup.
	Passfile string
	// WriteFile durably writes a file that only the server's user can read.
	WriteFile func(path string, content []byte) error
	FreeBytes func() int64
	// RunTool runs one of PostgreSQL's client binaries, and returns its output.
	RunTool func(ctx context.Context, name string, args ...string) ([]byte, error)
	// Log must receive the lines of the server log.
	Log *ServerLog
}

// Service executes commands. Its methods may be called concurrently.
type Service struct {
	cfg Config
	// idle holds the session while no command uses it. A command returns it whenever its step has to wait.
	idle chan *session
	// publishing is true while this server is the source of a move.
	publishing atomic.Bool
	pauser     pauser
}

// New returns a service that connects at its first command.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, idle: make(chan *session, 1), pauser: pauser{cfg: cfg}}
	s.idle <- &session{cfg: cfg}
	return s
}

// Close ends the service's connections and background tasks. A later command connects again.
func (s *Service) Close() {
	s.pauser.close()
	session := <-s.idle
	session.reset()
	s.idle <- session
}

// DisconnectTarget ends the walsenders of a move. A clean shutdown would otherwise wait until the target has caught up.
func (s *Service) DisconnectTarget(ctx context.Context) error {
	if !s.publishing.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, interruptTimeout)
	defer cancel()
	c, err := s.cfg.connect(ctx, superuser, "postgres")
	if err != nil {
		return err
	}
	defer c.close()
	return c.exec(ctx, terminateTarget)
}

// Do executes one command. After an error, the command may be repeated.
func (s *Service) Do(ctx context.Context, request cellcommand.Request) (cellcommand.Response, error) {
	if step := request.Step; step == cellcommand.PreparePause || step == cellcommand.Pause || step == cellcommand.Resume {
		return s.pauser.do(ctx, request)
	}
	c := &command{Request: request}
	defer func() { c.rows.close() }()
	for began := time.Now(); ; {
		select {
		case c.session = <-s.idle:
		case <-ctx.Done():
			return cellcommand.Response{}, fmt.Errorf("the database is still busy with an earlier KeySpace command, "+
				"whose commit may be waiting for a synchronous standby (%w)", ctx.Err())
		}
		err := c.conclude(c.attempt(ctx))
		s.publishing.Store(c.state.Replication != nil && c.state.Replication.Move.From == c.state.Cell)
		s.idle <- c.session
		waited := time.Since(began)
		if err != nil || c.response.Outcome != cellcommand.Pending || waited > longPoll {
			return c.response, err
		}
		if retry.Sleep(ctx, pollInterval(request.Step, waited)) != nil {
			return c.response, nil
		}
	}
}

// pollInterval is short for the steps during which writes are paused.
func pollInterval(step cellcommand.Step, waited time.Duration) time.Duration {
	switch step {
	case cellcommand.Close, cellcommand.Seal, cellcommand.Sync:
		return 3*time.Millisecond + waited/50
	case cellcommand.Subscribe:
		return 100 * time.Millisecond
	default:
		return 10*time.Millisecond + waited/4
	}
}

// command is one request in progress. It may use the session only during an attempt.
type command struct {
	cellcommand.Request
	*session
	response cellcommand.Response
	// loaded and merged are set once an attempt has read the state and has applied the request's ranges.
	loaded, merged bool
	// polling is set once Close has passed its checks and waits only for the replicas.
	polling bool
	// awaitingMarker is the answer of Seal until the final marker arrives.
	awaitingMarker error
	// rows is the connection of RowsUser, if the command has needed one.
	rows conn
	// hasOrigin is set once that connection's changes have the replication origin of a cleanup.
	hasOrigin bool
}

func (c *command) attempt(ctx context.Context) error {
	c.response.Problems, c.response.Findings = nil, nil
	step := map[cellcommand.Step]func(context.Context) error{
		cellcommand.Read: inspector{c}.read, cellcommand.Fence: inspector{c}.fence, cellcommand.Inspect: inspector{c}.inspect,
		cellcommand.Sync: c.sync, cellcommand.Delete: c.delete,
		cellcommand.Publish: source{c}.publish, cellcommand.Close: source{c}.close,
		cellcommand.Subscribe: target{c}.subscribe, cellcommand.Seal: target{c}.seal,
		cellcommand.Hold: comparer{c}.hold, cellcommand.Digest: comparer{c}.digest,
		cellcommand.Maintain: maintainer{c}.maintain, cellcommand.Remove: c.remove,
		cellcommand.Export: schemaCopier{c}.export, cellcommand.Import: schemaCopier{c}.load,
	}[c.Step]
	if step == nil {
		return refused("tripod-guard in the database pod is too old for the hub's KeySpace command %q. Update its image in the StatefulSet", c.Step)
	}
	if c.KeySpace == "" || c.Cell == "" || c.Database == "" || c.Scheme.Slots < 1 {
		return invalidCommand("lacks the KeySpace, the cell, the database or the number of key slots")
	}
	if !c.loaded || !c.connectedTo(c.Database) {
		if err := c.load(ctx, c.Database); err != nil {
			return err
		}
		c.loaded = true
	}
	if s := c.state; s.Epoch > 0 && (s.KeySpace != c.KeySpace || s.Cell != c.Cell) {
		return refused("database %s is already cell %s of KeySpace %s, so it cannot also be cell %s of KeySpace %s. Give each cell its own database",
			c.Database, s.Cell, s.KeySpace, c.Cell, c.KeySpace)
	}
	if c.Step.CarriesMap() {
		if err := c.applyMap(ctx); err != nil {
			return err
		}
	}
	return step(ctx)
}

// conclude turns the result of an attempt into the response, or returns it if it is a failure.
func (c *command) conclude(err error) error {
	c.response.Outcome, c.response.Epoch, c.response.Protocol = cellcommand.Done, c.state.Epoch, cellcommand.Protocol
	if isBusy(err) {
		err = pending("Tripod is waiting for a lock that another database session holds. Look for long transactions in pg_stat_activity")
	}
	if u, ok := errors.AsType[unfinished](err); ok {
		c.response.Outcome, c.response.Problems = u.outcome, u.problems
		return nil
	}
	return err
}

// unfinished ends an attempt with an outcome other than Done.
type unfinished struct {
	outcome  cellcommand.Outcome
	problems []string
}

func (u unfinished) Error() string { return string(u.outcome) + ": " + strings.Join(u.problems, "; ") }

// errWorking means that the step is making progress.
var errWorking = unfinished{outcome: cellcommand.Pending}

func pending(format string, args ...any) error {
	return unfinished{cellcommand.Pending, []string{fmt.Sprintf(format, args...)}}
}

func refused(format string, args ...any) error {
	return unfinished{cellcommand.Refused, []string{fmt.Sprintf(format, args...)}}
}

// invalidCommand refuses a command that a correct hub never sends. The format continues "a command that".
func invalidCommand(format string, args ...any) error {
	return refused("the hub sent the database a command that %s. This is a bug in Tripod, so please report it", fmt.Sprintf(format, args...))
}

// interrupted refuses to continue a copy that may have missed changes. The format gives the cause.
func interrupted(format string, args ...any) error {
	return refused("%s, so the rows must be copied again", fmt.Sprintf(format, args...))
}

func isBusy(err error) bool {
	const lockNotAvailable, objectInUse, deadlockDetected = "55P03", "55006", "40P01"
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (e.Code == lockNotAvailable || e.Code == objectInUse || e.Code == deadlockDetected)
}
