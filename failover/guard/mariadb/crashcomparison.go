package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

const (
	// comparisonSettings keep a session open while the other server reads a large table.
	comparisonSettings = verifySettings + ", wait_timeout = 3600"
	catchUpPoll        = 50 * time.Millisecond
)

// comparison compares a replica with a primary that keeps writing. It runs in rounds, and each round repeats
// only the probes that are not settled. As in a verification, the replica pauses its SQL thread at a position
// of the primary, and keeps acknowledging commits.
type comparison struct {
	// replicaCrashes and primaryCrashes are the IDs in each server's tripod.crashes.
	replicaCrashes, primaryCrashes []string
	// probes is nil until the first round has listed the tables.
	probes  []probe
	results results
}

func (c *comparison) passed() bool {
	return c.probes != nil && !slices.ContainsFunc(c.probes, func(p probe) bool { return !c.results.settled(p) })
}

func (c *comparison) unsettled(kind probeKind) []probe {
	return slices.DeleteFunc(slices.Clone(c.probes), func(p probe) bool { return p.kind != kind || c.results.settled(p) })
}

// sessions are the connections of one round to one server.
type sessions struct {
	// snapshot runs the transaction, and controls the SQL thread of a replica.
	*snapshot
	// autocommit reads what no snapshot covers, and holds no lock between statements.
	autocommit *mysqlfamily.Reader
}

func openSessions(ctx context.Context, login server.Login) (sessions, error) {
	scanner := mysqlfamily.Scanner{Settings: comparisonSettings}
	transaction, err := scanner.NewReaderAt(ctx, login)
	if err != nil {
		return sessions{}, err
	}
	autocommit, err := scanner.NewReaderAt(ctx, login)
	if err != nil {
		transaction.Close()
		return sessions{}, err
	}
	s := sessions{&snapshot{Reader: transaction}, autocommit}
	// MariaDB repairs a MyISAM table that was open during a crash at its first use, but not for a read-only session.
	if _, err := autocommit.Query(ctx, "SET SESSION TRANSACTION READ WRITE"); err != nil {
		s.close()
		return sessions{}, err
	}
	return s, nil
}

// close also resumes the SQL thread.
func (s sessions) close() {
	s.snapshot.Close()
	s.autocommit.Close()
}

// round is one pass over the unsettled probes.
type round struct {
	*comparison
	primary, replica sessions
	// pause stops the replica's SQL thread.
	pause func() error
	// skipped is the error of the first probe that could not be read. The round continues with the others.
	skipped error
}

// runRound ends early when the guard needs the replication threads, for example for a promotion.
func (c *comparison) runRound(ctx context.Context, p *place, login server.Login) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := round{comparison: c}
	if r.primary, err = openSessions(ctx, login); err != nil {
		return err
	}
	defer r.primary.close()
	if r.replica, err = openSessions(ctx, p.Local()); err != nil {
		return err
	}
	defer r.replica.close()
	r.pause = func() error { return r.replica.pause(ctx, &p.Replay, cancel) }

	for _, step := range []func(context.Context) error{r.catchUp, r.listProbes, r.compareSnapshots, r.compareLockedTables} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return r.skipped
}

// catchUp waits for the replica's backlog, so that the primary's snapshot need not stay open for that long.
func (r *round) catchUp(ctx context.Context) error {
	state, err := r.primary.Admin.State(ctx)
	if err != nil {
		return err
	}
	return retry.Poll(ctx, catchUpPoll, func() (bool, error) {
		switch replication, err := r.replica.Admin.Replication(ctx); {
		case err != nil:
			return false, err
		case !replication.Applies:
			return false, errApplierStopped
		case !replication.Receives:
			return false, errors.New("the replica is not receiving the binlog")
		}
		own, err := r.replica.Admin.State(ctx)
		return own.History.Contains(state.History), err
	})
}

func (r *round) listProbes(ctx context.Context) error {
	if r.probes != nil {
		return nil
	}
	primary, err := readInventory(ctx, r.primary, without(r.primaryCrashes, r.replicaCrashes))
	if err != nil {
		return fmt.Errorf("cannot list the primary's tables: %w", err)
	}
	replica, err := readInventory(ctx, r.replica, without(r.replicaCrashes, r.primaryCrashes))
	if err != nil {
		return fmt.Errorf("cannot list the replica's tables: %w", err)
	}
	locking, err := lockingProbes(ctx, r.primary.autocommit)
	if err != nil {
		return fmt.Errorf("cannot list the primary's non-transactional tables: %w", err)
	}
	r.probes = slices.Concat(catalogProbes(usersInRotation(primary, replica)), snapshotProbes(primary, replica), locking)
	return nil
}

func (r *round) add(p probe, primary, replica reading) {
	r.skipped = cmp.Or(r.skipped, r.results.add(p, primary, replica))
}

// compareSnapshots reads the catalog probes and the snapshot probes.
func (r *round) compareSnapshots(ctx context.Context) error {
	catalog, tables := r.unsettled(catalogProbe), r.unsettled(snapshotProbe)
	if len(catalog)+len(tables) == 0 {
		return nil
	}
	if err := r.pause(); err != nil {
		return err
	}
	if err := r.primary.export(ctx); err != nil {
		return err
	}
	theirs := make([]reading, len(catalog))
	for i, p := range catalog {
		theirs[i], _ = p.read(ctx, r.primary.autocommit)
	}
	if err := r.replica.stopAt(ctx, r.primary.position); err != nil {
		return err
	}
	for i, p := range catalog {
		own, _ := p.read(ctx, r.replica.autocommit)
		r.add(p, theirs[i], own)
	}
	if err := errors.Join(r.replica.begin(ctx), r.replica.resume()); err != nil {
		return err
	}
	for _, p := range tables {
		primary, _ := p.read(ctx, r.primary.Reader)
		if err := r.primary.ReleaseLocks(ctx); err != nil {
			return err
		}
		own, _ := p.read(ctx, r.replica.Reader)
		if err := r.replica.ReleaseLocks(ctx); err != nil {
			return err
		}
		r.add(p, primary, own)
	}
	_, err := r.primary.Query(ctx, "COMMIT")
	return err
}

// compareLockedTables reads each non-transactional table at a position of its own.
func (r *round) compareLockedTables(ctx context.Context) error {
	for _, p := range r.unsettled(lockingProbe) {
		if err := r.pause(); err != nil {
			return err
		}
		primary, position := p.read(ctx, r.primary.autocommit)
		if primary.err == nil {
			if err := r.stopReplicaAt(ctx, position); err != nil {
				return err
			}
		}
		own, _ := p.read(ctx, r.replica.autocommit)
		if err := r.replica.resume(); err != nil {
			return err
		}
		r.add(p, primary, own)
	}
	return nil
}

// stopReplicaAt takes a value of lockedPosition.
func (r *round) stopReplicaAt(ctx context.Context, text string) error {
	file, offset, _ := strings.Cut(text, "/")
	position := binlogPosition{File: file}
	position.Offset, _ = strconv.ParseInt(offset, 10, 64) // MariaDB has printed a number
	if err := position.findGTID(ctx, r.primary.Admin); err != nil {
		return err
	}
	return r.replica.stopAt(ctx, position)
}
