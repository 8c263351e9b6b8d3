package workload

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
)

// Config describes a workload.
type Config struct {
	Dialect *Dialect
	Seed    uint64
	Clients int
	// NonTransactional adds writes to MariaDB's MEMORY, MyISAM and Aria tables.
	NonTransactional bool
	// ComplexTransactions adds two-phase commits, and transactions with more than 64 savepoints.
	// PostgreSQL then needs a max_prepared_transactions of at least twice the number of clients.
	ComplexTransactions bool
}

// Workload is a set of clients with the record of what they were acknowledged. Its methods must
// not be called concurrently, and Verify must not be called during a [Run].
type Workload struct {
	clients []*client
}

type client struct {
	generator
	// unanswered is the operation that was interrupted, and may or may not have taken effect.
	unanswered *operation
	// verified is the model as of the last verification, and acknowledged lists the operations since then.
	verified     *model
	acknowledged []*operation
}

func (c *client) record(op *operation) {
	op.apply(c.model)
	c.acknowledged = append(c.acknowledged, op)
}

// New returns a workload that has not written anything yet.
func New(cfg Config) *Workload {
	w := &Workload{}
	for i := range cfg.Clients {
		g := generator{dialect: cfg.Dialect, prefix: fmt.Sprintf("c%d_", i), random: rand.New(rand.NewPCG(cfg.Seed, uint64(i))), model: newModel(), n: firstNumber}
		g.complexTransactions = cfg.ComplexTransactions
		if cfg.NonTransactional {
			g.engines = cfg.Dialect.storageEngines
		}
		w.clients = append(w.clients, &client{generator: g, verified: newModel()})
	}
	return w
}

// Cycle is the number of operations in which each client sends every kind of operation once.
func (w *Workload) Cycle() int { return len(w.clients) * len(w.clients[0].cycle()) }

// CreateSchema creates the objects that the clients start with.
func (w *Workload) CreateSchema(ctx context.Context, db *sql.DB) error {
	for _, c := range w.clients {
		if err := c.executeAll(ctx, db, c.schema()); err != nil {
			return err
		}
	}
	return nil
}

// executeAll runs operations in one session, up to the first error.
func (c *client) executeAll(ctx context.Context, db *sql.DB, operations []*operation) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, op := range operations {
		if err := op.execute(ctx, conn); err != nil {
			return err
		}
		c.record(op)
	}
	return nil
}

func (op *operation) execute(ctx context.Context, conn *sql.Conn) error {
	for _, statement := range op.statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// Run is one period of load on one primary. A client whose session is interrupted does not
// reconnect during the run.
type Run struct {
	acknowledged, running atomic.Int64
	stopping              atomic.Bool
	clients               sync.WaitGroup
	errs                  []error
}

// Start opens a session for each client and starts the clients. On an error none has started.
// The caller must call [Run.Wait], and then Verify before it starts another run.
func (w *Workload) Start(ctx context.Context, db *sql.DB) (*Run, error) {
	var conns []*sql.Conn
	for range w.clients {
		conn, err := db.Conn(ctx)
		if err == nil {
			conns = append(conns, conn)
			_, err = conn.ExecContext(ctx, "SELECT 1")
		}
		if err != nil {
			for _, conn := range conns {
				conn.Close()
			}
			return nil, fmt.Errorf("open a session: %w", err)
		}
	}
	r := &Run{errs: make([]error, len(conns))}
	r.running.Store(int64(len(conns)))
	for i, c := range w.clients {
		r.clients.Go(func() {
			defer r.running.Add(-1)
			defer conns[i].Close()
			r.errs[i] = c.run(ctx, conns[i], r)
		})
	}
	return r, nil
}

func (c *client) run(ctx context.Context, conn *sql.Conn, r *Run) error {
	for !r.stopping.Load() {
		op := c.next()
		switch err := op.execute(ctx, conn); {
		case err == nil:
			c.record(op)
			r.acknowledged.Add(1)
		case c.dialect.interrupted(err):
			c.unanswered = op
			return nil
		case !op.mayFail:
			return err
		}
	}
	return nil
}

// Acknowledged is the number of operations that succeeded in this run.
func (r *Run) Acknowledged() int { return int(r.acknowledged.Load()) }

// Ended reports whether every client has stopped or was interrupted.
func (r *Run) Ended() bool { return r.running.Load() == 0 }

// Stop asks the clients to stop after their current operation, and does not wait for them.
func (r *Run) Stop() { r.stopping.Store(true) }

// Wait returns when the run has ended. It reports the statements that the server rejected: each
// statement is valid as long as the database holds what was acknowledged.
func (r *Run) Wait() error {
	r.clients.Wait()
	return errors.Join(r.errs...)
}

// Verify fails unless the primary's contents are the result of every acknowledged operation, with
// each interrupted operation applied either completely or not at all. It records which of the two
// happened, so a later call requires the same outcome.
func (w *Workload) Verify(primary *Contents) error {
	var errs []error
	for _, c := range w.clients {
		errs = append(errs, c.verify(primary))
	}
	return errors.Join(errs...)
}

func (c *client) verify(primary *Contents) error {
	differences := c.model.diff(c.prefix, primary)
	if len(differences) == 0 {
		c.continueFrom(c.model)
		return nil
	}
	problem := "the database differs from what was acknowledged: " + strings.Join(differences, "; ")
	if c.unanswered == nil {
		return errors.New(problem)
	}
	applied := c.model.clone()
	c.unanswered.apply(applied)
	if differences := applied.diff(c.prefix, primary); len(differences) > 0 {
		return fmt.Errorf("%s\nif the interrupted operation %q took effect: %s", problem, c.unanswered.statements, strings.Join(differences, "; "))
	}
	c.continueFrom(applied)
	return nil
}

func (c *client) continueFrom(verified *model) {
	c.model, c.verified, c.acknowledged, c.unanswered = verified, verified.clone(), nil, nil
}

// VerifyAfterLoss replaces [Workload.Verify] after an operator has approved a data loss. Each client may have lost
// its latest operations, but none that an earlier call has verified. It returns the number of lost operations.
func (w *Workload) VerifyAfterLoss(primary *Contents) (lost int, err error) {
	for _, c := range w.clients {
		acknowledged, problem := c.acknowledged, c.verify(primary)
		for kept := len(acknowledged) - 1; problem != nil && kept >= 0; kept-- {
			earlier := c.verified.clone()
			for _, op := range acknowledged[:kept] {
				op.apply(earlier)
			}
			if len(earlier.diff(c.prefix, primary)) == 0 {
				c.continueFrom(earlier)
				lost, problem = lost+len(acknowledged)-kept, nil
			}
		}
		err = errors.Join(err, problem)
	}
	return lost, err
}
