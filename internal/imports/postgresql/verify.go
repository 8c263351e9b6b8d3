package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
)

const (
	beginSnapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ"
	// lockTimeout exceeds the default deadlock_timeout, after which autovacuum gives up its lock.
	lockTimeout    = "SET LOCAL lock_timeout = '1500ms'"
	lockAttempts   = 5
	lockRetryDelay = 2 * time.Second
)

// verifier compares tables while clients write. Its two sessions hold the snapshots.
type verifier struct {
	*operation
	sourceReader, targetReader *psql.Session
}

// serverStarts changes with every restart or failover of either server, which is when the stream of changes can get a gap.
func (o *operation) serverStarts(ctx context.Context) (string, error) {
	source, sourceErr := o.source.db.Text(ctx, "SELECT pg_postmaster_start_time()")
	target, targetErr := o.target.db.Text(ctx, "SELECT pg_postmaster_start_time()")
	return source + " " + target, cmp.Or(sourceErr, targetErr)
}

// errColumnsAltered refuses a cutover whose comparison is older than a change that the schema's hashes cannot show.
var errColumnsAltered = errors.New("a column of the source may have been altered since the last comparison, and PostgreSQL does not replicate " +
	"the rows that ALTER COLUMN rewrites. Repeat the command without --skip-verify")

func (o *operation) columnVersions(ctx context.Context) (string, error) {
	return o.source.db.Text(ctx, sql("relations", "column_versions"))
}

func (o *operation) checkColumnsUnchanged(ctx context.Context) error {
	columns, err := o.columnVersions(ctx)
	if err == nil && columns != o.VerifiedColumns {
		return errColumnsAltered
	}
	return err
}

// verify compares every replicated table, and records the result.
func (o *operation) verify(ctx context.Context) error {
	columns, columnsErr := o.columnVersions(ctx)
	tables, err := o.source.tables(ctx, o.SkipRows)
	if err := cmp.Or(columnsErr, err); err != nil {
		return err
	}
	o.printf("Comparing the rows of %d tables.", len(tables))
	v := verifier{operation: o, targetReader: o.session(ctx, "the Dataset's primary", conninfo(map[string]string{"dbname": o.database}))}
	defer v.targetReader.Close()
	v.sourceReader, err = o.sourceSession(ctx, o.database)
	defer v.sourceReader.Close()
	if err := cmp.Or(err, configure(ctx, v.targetReader, sql("target_session"))); err != nil {
		return err
	}
	for _, t := range tables {
		if err := v.openSnapshots(ctx, t); err != nil {
			return fmt.Errorf("cannot compare table %s: %w", t.Name, err)
		}
		if err := v.compare(ctx, t); err != nil {
			return err
		}
	}
	if o.VerifiedServers, err = o.serverStarts(ctx); err != nil {
		return err
	}
	o.VerifiedColumns, o.DifferentTable = columns, ""
	o.printf("All tables are equal.")
	return o.save(ctx, workflow.Following)
}

// openSnapshots gives both readers a snapshot with exactly those changes of the table that precede a new marker.
func (v verifier) openSnapshots(ctx context.Context, t table) error {
	// No older marker may be on its way, because the lock stops the apply worker at the next one. LOCK takes no snapshot.
	if err := v.catchUp(ctx); err != nil {
		return err
	}
	pid, err := v.targetReader.Text(ctx, "SELECT pg_backend_pid()")
	if err != nil {
		return err
	}
	if err := v.targetReader.Exec(ctx, beginSnapshot, "SAVEPOINT hold", `LOCK :"import".marker IN SHARE MODE`); err != nil {
		return err
	}
	attempts := 0
	if err := workflow.Poll(ctx, lockRetryDelay, "the table is locked", func() (bool, error) {
		if err := v.markSource(ctx, t); sqlState(err) != lockNotAvailable {
			return true, err
		}
		if attempts++; attempts == lockAttempts {
			return false, errors.New("a long transaction or VACUUM holds a lock on it in the source. Repeat the command when that has ended")
		}
		return false, cmp.Or(v.source.db.Exec(ctx, "ROLLBACK"), v.sourceReader.Exec(ctx, "ROLLBACK"))
	}); err != nil {
		return err
	}
	if err := v.awaitReplication(ctx, fastPoll, "the Dataset has caught up with the source", func() (bool, error) {
		return psql.Value[bool](ctx, v.target.db, "SELECT true FROM pg_stat_subscription WHERE subname = :'import' AND "+pid+" = ANY (pg_blocking_pids(pid))")
	}); err != nil {
		return err
	}
	return v.targetReader.Exec(ctx, "SELECT 1", "ROLLBACK TO hold")
}

// markSource takes the source's snapshot and commits a marker while no transaction writes to the table. The reader's
// lock keeps out TRUNCATE, which ignores snapshots. The idle timeout releases the writers if this command hangs.
func (v verifier) markSource(ctx context.Context, t table) error {
	if err := v.sourceReader.Exec(ctx, beginSnapshot, lockTimeout, "LOCK ONLY "+t.Name+" IN ACCESS SHARE MODE"); err != nil {
		return err
	}
	if err := v.source.db.Exec(ctx, "BEGIN", lockTimeout, "SET LOCAL idle_in_transaction_session_timeout = '10s'",
		"LOCK ONLY "+t.Name+" IN SHARE MODE"); err != nil {
		return err
	}
	if err := v.sourceReader.Exec(ctx, "SELECT 1"); err != nil {
		return err
	}
	return v.source.db.Exec(ctx, advanceMarker, "COMMIT")
}

// compare ends both snapshots. The checksum depends neither on the order of rows nor on that of columns.
func (v verifier) compare(ctx context.Context, t table) error {
	query := fmt.Sprintf(`SELECT count(*), sum(hashtextextended(ROW(%s)::text COLLATE "C", 0)) FROM ONLY %s`, t.Columns, t.Name)
	var source, target string
	reads, readCtx := errgroup.WithContext(ctx)
	reads.Go(func() (err error) { source, err = v.sourceReader.Text(readCtx, query); return err })
	reads.Go(func() (err error) { target, err = v.targetReader.Text(readCtx, query, "COMMIT"); return err })
	if err := reads.Wait(); err != nil {
		return fmt.Errorf("cannot read table %s: %w", t.Name, err)
	}
	if source == target {
		return v.sourceReader.Exec(ctx, "COMMIT")
	}
	v.VerifiedServers, v.DifferentTable = "", t.Name
	sourceRows, _, _ := strings.Cut(source, "|")
	targetRows, _, _ := strings.Cut(target, "|")
	return errors.Join(fmt.Errorf("the contents of table %s differ between the source (%s rows) and the Dataset (%s rows). %s",
		t.Name, sourceRows, targetRows, startOver), v.save(ctx, workflow.Following))
}
