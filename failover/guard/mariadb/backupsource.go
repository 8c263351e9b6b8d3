package mariadb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/sqlquote"
)

// mariadb-backup ends with BACKUP STAGE BLOCK_COMMIT, which waits for every running commit. It would never end while commits wait
// for a standby, which may be the very replica that needs the backup. But such a primary commits nothing, so the guard then takes
// the backup without that lock. It blocks DDL and account statements instead, and checks that the position of the last commit stays the same.

const (
	// backupComment begins the guard's statements for a backup that a waiting commit can block.
	backupComment = "/* tripod backup */ "
	// stallThreshold is how long commits must have waited without progress to count as stalled.
	stallThreshold = time.Second
	// longStall makes a locking backup start over early. Its last step would be blocked anyway, unless the standby returns.
	longStall = 30 * time.Second
)

// errBlocksGuard keeps a backup from delaying a change of the synchronous standby, which changes accounts.
var errBlocksGuard = errors.New("the backup must start over, because its locks blocked a statement of the source's tripod-guard")

func (p *place) hasBackupTools() bool {
	return mysqlfamily.Exists(filepath.Join(p.Programs, "bin/mariadb-backup")) && mysqlfamily.Exists(filepath.Join(p.Programs, "bin/mbstream"))
}

// offerBackups serves the requests of other replicas until the server ends, or until stop is called.
func (p *place) offerBackups(ctx context.Context, l *instance) (stop func()) {
	if !p.hasBackupTools() {
		slog.Warn("the image lacks mariadb-backup or mbstream, so replicas are cloned with a slower logical dump")
		return func() {}
	}
	setup := server.Open(p.Local()) // its session changes sql_mode
	defer setup.Close()
	if err := errors.Join(os.RemoveAll(p.spoolDirectory()), p.createBackupFunction(ctx, setup)); err != nil {
		slog.Warn("cannot offer backups, so replicas are cloned with a slower logical dump", "error", err)
		return func() {}
	}
	return l.Run(func(ctx context.Context) {
		mysqlfamily.KeepUp(ctx, mysqlfamily.PollInterval, "send a backup to a replica", func() error {
			request, err := l.Row(ctx, "SELECT IS_USED_LOCK(?) AS id", backupRequestLock)
			if request.Int("id") == 0 {
				return err
			}
			// Any client can take a named lock.
			session, err := l.Row(ctx, "SELECT host FROM information_schema.PROCESSLIST WHERE id = ? AND user = ?", request.Int("id"), server.ReplicationUser)
			if session == nil {
				return err
			}
			slog.Info("sending a backup to a replica", "client", session["host"])
			return (&backup{spool: &spool{place: p, db: l.Client, recipient: request.Int("id"), progressed: time.Now()}}).serve(ctx)
		})
	})
}

// backup is the source's work for one request.
type backup struct {
	*spool
	commits commitProgress
}

// serve returns when the recipient's session has ended, and the spool is deleted.
func (b *backup) serve(ctx context.Context) error {
	defer os.RemoveAll(b.spoolDirectory())
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = b.db.Exec(ctx, "KILL CONNECTION ?", b.recipient) // it has usually ended already
	}()
	if err := b.MakeDirectory(b.spoolDirectory()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var pruning sync.WaitGroup
	var pruneErr error
	pruning.Go(func() {
		defer cancel()
		pruneErr = retry.Poll(ctx, chunkPoll, func() (bool, error) { return b.prune(ctx) })
	})
	result, err := b.take(ctx)
	if err != nil {
		slog.Warn("the backup for a replica has failed", "error", err)
		result = backupResult{Error: err.Error()}
	}
	if err = b.writeResult(result); err != nil {
		cancel()
	}
	pruning.Wait()
	return errors.Join(err, pruneErr)
}

// errSelectLimit would otherwise show as a segmentation fault. mariadb-backup cannot set that variable for its own session.
var errSelectLimit = fmt.Errorf("mariadb-backup cannot read the server's variables while the global sql_select_limit is below %d", minSelectLimit)

// minSelectLimit exceeds the number of rows of SHOW VARIABLES.
const minSelectLimit = 1000

func checkSelectLimit(ctx context.Context, db *server.Client) error {
	row, err := db.Row(ctx, "SELECT 1 FROM DUAL WHERE @@GLOBAL.sql_select_limit < ?", minSelectLimit)
	if row != nil {
		return errSelectLimit
	}
	return err
}

func (b *backup) take(ctx context.Context) (result backupResult, err error) {
	if err := checkSelectLimit(ctx, b.db); errors.Is(err, errSelectLimit) {
		return backupResult{NeedsDump: err.Error()}, nil
	} else if err != nil {
		return result, err
	}
	err = retry.Poll(ctx, mysqlfamily.PollInterval, func() (bool, error) {
		err := b.commits.poll(ctx, b.db)
		return !b.commits.waiting || b.commits.stalledFor() >= stallThreshold, err
	})
	if err != nil {
		return result, err
	}
	result.Unlocked = b.commits.waiting
	// A backup lacks the rows of MEMORY tables. Other engines than InnoDB cannot roll back the write of a waiting commit.
	table, err := b.db.Row(ctx, backupComment+"SELECT table_schema AS db, table_name AS name, engine"+server.UserTables+
		" AND (engine = 'MEMORY' OR ? AND engine <> 'InnoDB') LIMIT 1", result.Unlocked)
	if err != nil {
		return result, err
	}
	if table != nil {
		return backupResult{NeedsDump: fmt.Sprintf("table %s uses the engine %s", sqlquote.MySQLIdentifier(table["db"], table["name"]), table["engine"])}, nil
	}
	take, check := b.takeLocked, b.checkLocked
	if result.Unlocked {
		take, check = b.takeUnlocked, b.checkUnlocked
	}
	var position binlogPosition
	if err := supervise(ctx, check, func(ctx context.Context) (err error) { position, err = take(ctx); return err }); err != nil {
		return result, err
	}
	// The GTID that mariadb-backup reports is gtid_current_pos, which omits the transactions of the primary's earlier starts.
	err = position.findGTID(ctx, b.db)
	result.Position = position.GTID
	return result, err
}

// supervise runs work, and cancels it when check fails.
func supervise(ctx context.Context, check, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var checking sync.WaitGroup
	defer checking.Wait()
	defer cancel(nil)
	checking.Go(func() {
		cancel(retry.Poll(ctx, mysqlfamily.PollInterval, func() (bool, error) { return false, check(ctx) }))
	})
	err := work(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// readLockWaits counts the backups and the other sessions that wait for a backup lock, and the guard's writes that wait for any lock of a backup.
func (b *backup) readLockWaits(ctx context.Context) (server.Row, error) {
	return b.db.Row(ctx, `SELECT sum(staged AND backup) AS backups, sum(staged AND NOT backup) AS others,
		sum(NOT backup AND info NOT LIKE 'SELECT%' AND IS_USED_LOCK(concat(?, id)) IS NOT NULL) AS guard
		FROM (SELECT id, info, state = 'Waiting for backup lock' AS staged, ifnull(info LIKE 'BACKUP STAGE%' OR LOCATE(?, info) = 1, 0) AS backup
		FROM information_schema.PROCESSLIST WHERE state IN ('Waiting for backup lock', 'Waiting for table metadata lock')) AS waiting`,
		server.GuardSessionLock, backupComment)
}

var reportedPosition = regexp.MustCompile(`binlog position: filename '([^']+)', position '(\d+)'`)

// takeLocked lets mariadb-backup block commits for its last step.
func (b *backup) takeLocked(ctx context.Context) (position binlogPosition, err error) {
	err = b.stream(ctx, func(line string) {
		if found := reportedPosition.FindStringSubmatch(line); found != nil {
			position.File = found[1]
			position.Offset, _ = strconv.ParseInt(found[2], 10, 64) // digits
		}
	})
	if err == nil && position.File == "" {
		err = errors.New("mariadb-backup did not report a binlog position")
	}
	return position, err
}

func (b *backup) checkLocked(ctx context.Context) error {
	waits, err := b.readLockWaits(ctx)
	if err := errors.Join(err, b.commits.poll(ctx, b.db)); err != nil {
		return err
	}
	b.urgent.Store(waits.Int("others") > 0)
	if stalled := b.commits.stalledFor(); stalled >= longStall || stalled >= stallThreshold && waits.Int("backups") > 0 {
		return errors.New("the backup must start over, because commits have begun to wait for an absent standby")
	}
	if waits.Int("backups") > 0 && waits.Int("guard") > 0 { // the backup may be waiting for a long ALTER TABLE
		return errBlocksGuard
	}
	return nil
}

// takeUnlocked copies a primary whose commits are stalled.
func (b *backup) takeUnlocked(ctx context.Context) (binlogPosition, error) {
	position := b.commits.position
	if exact, err := b.commits.isExact(ctx, b.db); err != nil || !exact {
		return position, errors.Join(errors.New("the backup must start over, because the binlog was rotated while a commit waited"), err)
	}
	// BLOCK_DDL does not block account statements, which change the system tables before they wait for the standby.
	tables, err := b.db.Rows(ctx, backupComment+`SELECT table_name AS name FROM information_schema.TABLES
		WHERE table_schema = 'mysql' AND engine IN ('Aria', 'MyISAM')`)
	if err != nil {
		return position, err
	}
	var names []string
	for _, table := range tables {
		names = append(names, sqlquote.MySQLIdentifier("mysql", table["name"]))
	}
	err = b.withLock(ctx, []string{"FLUSH TABLES " + strings.Join(names, ", ") + " WITH READ LOCK"}, "UNLOCK TABLES", func() error {
		return b.withLock(ctx, []string{"BACKUP STAGE START", "BACKUP STAGE BLOCK_DDL"}, "BACKUP STAGE END", func() error {
			return b.stream(ctx, func(string) {}, "--no-lock", "--binlog-info=OFF")
		})
	})
	if err != nil {
		return position, err
	}
	return position, b.checkUnlocked(ctx)
}

// withLock runs work while a new session holds a lock. It fails if that session has ended early.
func (b *backup) withLock(ctx context.Context, lock []string, unlock string, work func() error) error {
	client := server.Open(b.Local())
	defer client.Close()
	session, err := client.Session(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	for _, statement := range append([]string{"SET wait_timeout = 31536000, lock_wait_timeout = 31536000, max_statement_time = 0"}, lock...) {
		if _, err := session.ExecContext(ctx, backupComment+statement); err != nil {
			return err
		}
	}
	if err := work(); err != nil {
		return err
	}
	_, err = session.ExecContext(ctx, unlock)
	return err
}

func (b *backup) checkUnlocked(ctx context.Context) error {
	var now commitProgress
	waits, err := b.readLockWaits(ctx)
	switch err = errors.Join(err, now.poll(ctx, b.db)); {
	case err != nil:
		return err
	case now.position != b.commits.position:
		return errors.New("the backup must start over, because the primary has resumed committing")
	case waits.Int("guard") > 0:
		return errBlocksGuard
	}
	return nil
}

// stream runs mariadb-backup into the spool, and shows each line of its log to observe.
func (b *backup) stream(ctx context.Context, observe func(line string), options ...string) error {
	// By default the redo log is copied once a second, and a busy server overwrites a small one sooner.
	tool := b.adminTool("bin/mariadb-backup", append(options, "--backup", "--stream=mbstream", "--log-copy-interval=50", "--target-dir="+b.spoolDirectory())...)
	tool.Progress = func(line string) bool {
		observe(line)
		return strings.Contains(line, "log scanned up to")
	}
	return b.Processes.Read(ctx, tool, func(output io.Reader) error { return b.fill(ctx, output) })
}
