package mysql

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"tripod.dev/tripod/failover/guard/internal/binlogarchive"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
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
	root, err := os.OpenRoot(directory) // The server owns the directory, so no link in it may lead elsewhere.
	if err != nil {
		return err
	}
	defer root.Close()
	cloned, err := fs.Sub(root.FS(), clonedDirectory)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(output)
	return errors.Join(archive.AddFS(cloned), archive.Close())
}

func unpackDirectory(ctx context.Context, _ string, backup io.Reader, directory string) error {
	root, err := os.OpenRoot(directory)
	if err != nil {
		return err
	}
	defer root.Close()
	for archive := tar.NewReader(backup); ctx.Err() == nil; {
		entry, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case entry.Typeflag == tar.TypeDir:
			err = root.MkdirAll(filepath.Clean(entry.Name), 0o700)
		case entry.Typeflag == tar.TypeReg:
			err = unpackFile(root, entry.Name, archive)
		default:
			err = fmt.Errorf("%q is neither a file nor a directory", entry.Name)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func unpackFile(root *os.Root, name string, content io.Reader) error {
	file, err := root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}
