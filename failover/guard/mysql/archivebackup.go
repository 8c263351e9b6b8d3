package mysql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"tripod.dev/tripod/failover/guard/internal/binlogarchive"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/tardir"
	"tripod.dev/tripod/internal/mysql/server"
)

// clonedDirectory is below the job's directory, because the clone plugin creates its target itself.
const clonedDirectory = "clone"

// cloneLocally copies the database to its own volume, because the clone plugin cannot write to a stream.
func cloneLocally(ctx context.Context, job binlogarchive.BackupJob) (position binlogarchive.BinlogPosition, _ error) {
	db := server.Open(job.Login)
	defer db.Close()
	size, err := db.Row(ctx, `SELECT CAST(ifnull(sum(file_size), 0) + @@innodb_redo_log_capacity AS SIGNED) AS bytes FROM information_schema.INNODB_TABLESPACES`)
	if err != nil {
		return position, fmt.Errorf("cannot read the size of the database: %w", err)
	}
	if needed := size.Int("bytes"); needed > job.FreeBytes {
		return position, fmt.Errorf("%w: MySQL writes a base backup there first, which needs %d MiB, and %d MiB are free beyond the reserve. Enlarge the volume",
			binlogarchive.ErrNoSpace, needed>>20, max(0, job.FreeBytes)>>20)
	}
	if err := refuseDuringDump(ctx, db); err != nil {
		return position, err
	}
	session, err := db.Session(ctx)
	if err != nil {
		return position, err
	}
	defer session.Close()
	var id int64
	if err := session.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&id); err != nil {
		return position, err
	}
	_, err = session.ExecContext(ctx, "CLONE LOCAL DATA DIRECTORY = ?", filepath.Join(job.Directory, clonedDirectory))
	if ctx.Err() != nil { // The server would continue without its client.
		killing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		err = errors.Join(err, mysqlfamily.EndSessions(killing, db, 0, "SELECT id AS id FROM performance_schema.processlist WHERE id = ?", id))
	}
	if err != nil {
		return position, fmt.Errorf("CLONE LOCAL failed: %w", err)
	}
	return position, refuseDuringDump(ctx, db)
}

// refuseDuringDump keeps a backup from having the GTIDs of a dump, but only a part of its rows.
func refuseDuringDump(ctx context.Context, db *server.Client) error {
	restoring, err := isRestoringDump(ctx, db)
	if restoring {
		return errors.New("a session is loading a dump outside the binlog. The base backup will be retried")
	}
	return err
}

// readBackupWaits gives way to a replica's clone, because a server serves one clone at a time, and to a shutdown, which begins with offline mode.
func readBackupWaits(ctx context.Context, db *server.Client) (binlogarchive.BackupWaits, error) {
	row, err := db.Row(ctx, `SELECT @@offline_mode OR EXISTS (SELECT 1 FROM performance_schema.metadata_locks
		WHERE object_type = 'USER LEVEL LOCK' AND LOCATE(?, object_name) = 1) AS guard`, mysqlfamily.CloningLock)
	return binlogarchive.BackupWaits{Guard: row.Int("guard") > 0}, err
}

func packDirectory(directory string, output io.Writer) error {
	return tardir.Pack(directory, clonedDirectory, output)
}

func unpackDirectory(ctx context.Context, _ string, backup io.Reader, directory string) error {
	return tardir.Unpack(ctx, backup, directory, nil)
}
