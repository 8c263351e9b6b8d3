package binlogarchive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

const (
	// adminOptions is an option file, relative to the volume, with which a person in the container logs in to the restored database.
	adminOptions = "run/admin.cnf"
)

// recovery is one call of Recover.
type recovery struct {
	*mysqlfamily.Place
	dialect Dialect
	plan    plan
}

func (d *Driver) newRecovery(at guard.Place) (*recovery, error) {
	fetched, err := readPlan(at.Volume.Path())
	if err != nil {
		return nil, fmt.Errorf("the volume holds no completely downloaded backup: %w", err)
	}
	if at.Apart, at.Listens = true, true; at.Programs == "" {
		at.Programs = d.place.Programs
	}
	place, err := mysqlfamily.NewRestorePlace(at, d.dialect.Product)
	return &recovery{Place: place, dialect: d.dialect, plan: fetched}, err
}

// Recover lets the server's replication SQL thread apply the relay log. It continues a replay that was stopped in order.
func (d *Driver) Recover(ctx context.Context, at guard.Place, report func(archive.Progress), ready func(lastCommit time.Time)) error {
	r, err := d.newRecovery(at)
	if err != nil {
		return err
	}
	if !r.plan.Replayed {
		if err := r.replay(ctx, report); err != nil {
			return fmt.Errorf("cannot replay the binlog up to the target: %w", err)
		}
	}
	return r.serve(ctx, ready)
}

// BeginHistory resets the GTIDs. The restored database has no binlog, so they do not describe what its clients have changed.
func (d *Driver) BeginHistory(ctx context.Context, at guard.Place) error {
	r, err := d.newRecovery(at)
	if err != nil {
		return err
	}
	return d.dialect.BeginHistory(ctx, r.Place, append(slices.Clone(r.plan.Arguments), "--skip-networking"))
}

// launch starts a server that runs no events, and writes no binlog.
func (r *recovery) launch(ctx context.Context, args ...string) (*mysqlfamily.Daemon, error) {
	// In a new PID namespace, the PID in the socket's lock file may belong to another process.
	if err := os.RemoveAll(r.Socket() + ".lock"); err != nil {
		return nil, err
	}
	spec := r.dialect.Server(r.Place)
	spec.Args = slices.Concat(spec.Args, r.plan.Arguments, args, []string{"--event-scheduler=OFF", "--skip-name-resolve", "--max-allowed-packet=1G",
		fmt.Sprint("--server-id=", 1+rand.Uint32N(math.MaxUint32)), "--socket=" + r.Socket(), "--pid-file=" + r.Volume.Path("run", "restore.pid"),
		"--relay-log=" + r.Volume.Path(relayDirectory, "relay"), "--relay-log-purge=OFF"})
	return mysqlfamily.Launch(ctx, r.Place, spec)
}

func (r *recovery) replay(ctx context.Context, report func(archive.Progress)) error {
	if r.plan.Failure != "" {
		return fmt.Errorf("%w: %s. Delete this restore, and start another", ErrUnreachable, r.plan.Failure)
	}
	report(archive.Progress{Step: archive.StepReplay})
	if err := r.prepareFiles(); err != nil {
		return err
	}
	d, err := r.launch(ctx, "--skip-networking", "--innodb-flush-log-at-trx-commit=0")
	if err != nil {
		return err
	}
	defer d.Kill()
	pending, err := r.findPending(ctx, d.Client)
	if err == nil && pending.last != (GTID{}) {
		err = r.apply(ctx, d.Client, pending, report)
	}
	if err != nil && ctx.Err() == nil {
		return err
	}
	if err := d.Terminate(ctx); err != nil {
		return err
	}
	r.plan.Replayed, r.plan.Failure = err == nil, ""
	return errors.Join(err, r.plan.save(r.Volume.Path()))
}

func (r *recovery) apply(ctx context.Context, db *server.Client, p pending, report func(archive.Progress)) error {
	if !r.dialect.AtomicReplay {
		r.plan.Failure = r.Product + " was killed during the replay, and may have applied a statement without recording it"
		if err := r.plan.save(r.Volume.Path()); err != nil {
			return err
		}
	}
	err := r.dialect.Replay(ctx, db, p.file, p.offset)
	if err == nil {
		err = r.awaitReplayed(ctx, db, p, report)
	}
	if err != nil && ctx.Err() == nil && !r.dialect.AtomicReplay {
		r.plan.Failure = "an earlier attempt has failed: " + err.Error()
		return errors.Join(err, r.plan.save(r.Volume.Path()))
	}
	return err
}

func (r *recovery) prepareFiles() error {
	index := r.Volume.Path(relayDirectory, "relay.index")
	// An earlier attempt has added files of its own, and the server may remember them.
	if !mysqlfamily.Exists(index) {
		var paths []byte
		for number := range r.plan.RelayFiles {
			paths = fmt.Appendln(paths, r.Volume.Path(relayDirectory, relayFileName(number+1)))
		}
		if err := durable.WriteFile(index, paths, 0o600); err != nil {
			return err
		}
	}
	if r.User == nil {
		return nil
	}
	own := func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, r.Own(path)) }
	return errors.Join(filepath.WalkDir(r.Data(), own), filepath.WalkDir(r.Volume.Path(restoreDirectory), own))
}

// pending is the part of the relay log that the server has not applied. Its last is zero if there is none.
type pending struct {
	// file and offset are its beginning.
	file   string
	offset int64
	last   GTID
	// bytesBefore has the size of the relay log before each file, and bytes is the whole size.
	bytesBefore map[string]int64
	bytes       int64
}

// findPending also proves that the relay log reaches the target.
func (r *recovery) findPending(ctx context.Context, db *server.Client) (p pending, _ error) {
	format := r.dialect.Format
	reached, backupErr := format.ParseSet(r.plan.Backup)
	end, endErr := format.ParseSet(r.plan.End)
	applied, err := r.dialect.Applied(ctx, db)
	if err := errors.Join(backupErr, endErr, err); err != nil {
		return p, err
	}
	p.bytesBefore = map[string]int64{}
	for number := range r.plan.RelayFiles {
		name := relayFileName(number + 1)
		size, err := scanRelayFile(format, r.Volume.Path(relayDirectory, name), func(t transaction) bool {
			if format.add(reached, t.GTID); !applied(t.GTID) {
				if p.last = t.GTID; p.file == "" {
					p.file, p.offset = name, t.start
				}
			}
			return ctx.Err() == nil
		})
		if err := errors.Join(err, ctx.Err()); err != nil {
			return p, fmt.Errorf("cannot read the relay log file %s: %w", name, err)
		}
		p.bytesBefore[name], p.bytes = p.bytes, p.bytes+size
	}
	if missing := end.Subtract(reached); len(missing) > 0 {
		return p, fmt.Errorf("%w: the relay log lacks the transactions up to GTID %.200s", ErrUnreachable, format.FormatSet(missing))
	}
	return p, nil
}

func scanRelayFile(format Format, path string, visit func(transaction) bool) (size int64, _ error) {
	file, err := nofollow.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	s := newScanner(format, file, 0)
	if _, err = s.preamble(); err == nil {
		err = s.each(visit)
	}
	return s.offset, err
}

func (r *recovery) awaitReplayed(ctx context.Context, db *server.Client, p pending, report func(archive.Progress)) error {
	return retry.Poll(ctx, mysqlfamily.PollInterval, func() (bool, error) {
		// The status comes first, so the applied transactions are final if the thread has stopped or is idle.
		status, statusErr := db.Row(ctx, "SHOW REPLICA STATUS")
		applied, err := r.dialect.Applied(ctx, db)
		if err := errors.Join(statusErr, err); err != nil {
			return false, err
		}
		thread := func(column string) string { return status["Slave_SQL_"+column] + status["Replica_SQL_"+column] }
		done := min(p.bytesBefore[filepath.Base(status["Relay_Log_File"])]+status.Int("Relay_Log_Pos"), p.bytes)
		switch {
		case applied(p.last): // The thread applies one transaction after the other.
			done = p.bytes
		case thread("Running") != "Yes":
			return false, fmt.Errorf("%w: the replication SQL thread has stopped: %s", ErrUnreachable, redact(status["Last_SQL_Error"]))
		case strings.Contains(thread("Running_State"), "has read all relay log"):
			return false, fmt.Errorf("%w: the server has not applied the transaction %s", ErrUnreachable, r.dialect.Format.formatGTID(p.last))
		}
		report(archive.Progress{Step: archive.StepReplay, Done: done, Total: p.bytes})
		return applied(p.last), nil
	})
}

func (r *recovery) serve(ctx context.Context, ready func(time.Time)) error {
	network, err := r.Network(nil)
	if err != nil {
		return err
	}
	d, err := r.launch(ctx, network...)
	if err != nil {
		return err
	}
	defer d.Kill()
	login := r.Local()
	options := fmt.Sprintf("[client]\nsocket=%s\nuser=%s\npassword=%s\n", login.Address, login.User, login.Password)
	if err := durable.WriteFile(r.Volume.Path(adminOptions), []byte(options), 0o600); err != nil {
		return err
	}
	if err := d.Exec(ctx, "RESET REPLICA ALL"); err != nil {
		return fmt.Errorf("cannot remove the relay log: %w", err)
	}
	ready(r.plan.LastCommit)
	select {
	case <-d.Child.Done():
		return errors.Join(fmt.Errorf("%s has exited; see the pod's log for the cause", r.Product), d.Child.Err())
	case <-ctx.Done():
	}
	return d.Terminate(ctx)
}
