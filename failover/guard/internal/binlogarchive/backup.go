package binlogarchive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

const (
	backupPoll = 100 * time.Millisecond
	// maxGuardWait is shorter than the two seconds for which a stopping guard waits for the backup lock.
	maxGuardWait = 500 * time.Millisecond
	// maxClientWait is how long a backup may delay the statements of clients.
	maxClientWait = 10 * time.Second
)

// ErrBackupYields means that a base backup was canceled to release its locks.
var ErrBackupYields = errors.New("the base backup was canceled, because it delayed a clone, a role change or the statements of clients; it will be retried")

// ErrNoSpace means that a base backup would leave the database too little free space.
var ErrNoSpace = errors.New("the database's volume has too little free space")

func (d *Driver) backupDirectory(names ...string) string {
	return filepath.Join(append([]string{d.place.Volume, mysqlfamily.ArchiverBackups}, names...)...)
}

func (d *Driver) workDirectory(store string) string {
	return filepath.Join(d.place.Volume, mysqlfamily.ArchiverWorkPrefix+store)
}

// removeStaleBackupFiles deletes what a killed archiver has left.
func (d *Driver) removeStaleBackupFiles() error {
	entries, _ := os.ReadDir(d.backupDirectory()) // It exists only after a backup.
	var errs []error
	d.mu.Lock()
	for name, state := range d.stores {
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.Name() == name && state.backingUp.Load() })
	}
	d.mu.Unlock()
	for _, entry := range entries {
		errs = append(errs, os.RemoveAll(d.workDirectory(entry.Name())), os.RemoveAll(d.backupDirectory(entry.Name())))
	}
	return errors.Join(errs...)
}

// Backup returns when the store has the backup, and the binlog up to its end.
func (d *Driver) Backup(ctx context.Context, config archive.Config, store bucket.Bucket) error {
	// The chain must begin before the backup does.
	if shipment, err := d.Ship(ctx, config, store); err != nil || !shipment.Primary {
		return errors.Join(errors.New("a base backup requires a primary that archives its binlog"), err)
	}
	if err := d.deleteIncompleteBackups(ctx, store); err != nil {
		return err
	}
	state, directory := d.state(store), d.backupDirectory(store.Store.Name)
	state.backingUp.Store(true)
	defer state.backingUp.Store(false)
	defer os.RemoveAll(directory)
	m := manifest{Product: d.dialect.Product}
	m.StartedAt = time.Now().UTC()
	m.Name = m.StartedAt.Format("20060102T150405.000000Z")
	parts := &spool{directory: directory}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return parts.upload(groupCtx, store, m.Name) })
	group.Go(func() error { return d.takeBackup(groupCtx, parts, &m) })
	if err := group.Wait(); err != nil {
		return err
	}
	// Without this, List would show no interval until the next Ship, and the caller would start another backup.
	_, shipErr := d.Ship(ctx, config, store)
	return errors.Join(store.PutJSON(ctx, path.Join(backupPrefix, m.Name, manifestFile), m), shipErr)
}

func (d *Driver) deleteIncompleteBackups(ctx context.Context, store bucket.Bucket) error {
	objects, err := store.List(ctx, backupPrefix)
	finished := map[string]bool{}
	for _, object := range slices.Backward(objects) { // A manifest sorts after its parts.
		directory := path.Dir(object.Name)
		if finished[directory] = finished[directory] || path.Base(object.Name) == manifestFile; !finished[directory] {
			_ = store.Delete(ctx, object.Name) // A store that forbids deletions still gets backups.
		}
	}
	return err
}

// takeBackup fills the spool and the manifest.
func (d *Driver) takeBackup(ctx context.Context, parts *spool, m *manifest) error {
	job := BackupJob{Programs: d.place.Programs, Directory: d.workDirectory(filepath.Base(parts.directory))}
	err := errors.Join(os.RemoveAll(parts.directory), os.MkdirAll(parts.directory, 0o700), d.makeWorkDirectory(job.Directory))
	if err != nil {
		return err
	}
	defer os.RemoveAll(job.Directory)
	if m.Arguments, err = d.restoreArguments(ctx); err != nil {
		return fmt.Errorf("cannot read the server's options: %w", err)
	}
	m.Parts, m.Bytes, err = parts.fill(ctx, func(output io.Writer) error {
		job.Output = output
		if err := d.copyDatabase(ctx, job, parts, m); err != nil || d.dialect.Pack == nil {
			return err
		}
		return d.dialect.Pack(job.Directory, output)
	})
	return err
}

// restoreArguments returns the options that the data directory requires, and those that decide how statements and logins behave.
// It leaves out all others, because a restore may have less memory, and lacks the files that they can name.
func (d *Driver) restoreArguments(ctx context.Context) ([]string, error) {
	args, fixedErr := mysqlfamily.FixedArgumentsOf(d.place.Volume)
	db, _, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	options, err := db.Row(ctx, `SELECT @@GLOBAL.character_set_server AS character_set_server, @@GLOBAL.collation_server AS collation_server,
		@@GLOBAL.sql_mode AS sql_mode, @@GLOBAL.time_zone AS default_time_zone, @@GLOBAL.innodb_strict_mode AS innodb_strict_mode,
		@@GLOBAL.innodb_default_row_format AS innodb_default_row_format /*!80400 , (SELECT if(plugin_status = 'ACTIVE', 'ON', 'OFF')
		FROM information_schema.PLUGINS WHERE plugin_name = 'mysql_native_password') AS mysql_native_password */`)
	for _, name := range slices.Sorted(maps.Keys(options)) {
		args = append(args, "--"+name+"="+options[name])
	}
	return args, errors.Join(fixedErr, err)
}

// makeWorkDirectory creates a directory in which the server may write.
func (d *Driver) makeWorkDirectory(directory string) error {
	data, statErr := os.Stat(d.data())
	if err := errors.Join(statErr, os.RemoveAll(directory), os.Mkdir(directory, 0o700)); err != nil || os.Geteuid() != 0 {
		return err
	}
	owner := data.Sys().(*syscall.Stat_t)
	return os.Lchown(directory, int(owner.Uid), int(owner.Gid))
}

// copyDatabase is the part of a backup that involves the server. It records the backup's GTIDs and its end.
func (d *Driver) copyDatabase(ctx context.Context, job BackupJob, parts *spool, m *manifest) error {
	d.queuedBackups.Add(1)
	err := d.backupSlot.Acquire(ctx, 1)
	if d.queuedBackups.Add(-1); err != nil {
		return err
	}
	defer d.backupSlot.Release(1)
	before, err := d.observe(ctx)
	if err != nil {
		return err
	}
	position, err := d.runSupervised(ctx, job, parts)
	if err != nil {
		return err
	}
	after, err := d.observe(ctx)
	if err != nil || after.term != before.term {
		return cmp.Or(err, errNotPrimary)
	}
	if position.File != "" {
		exact, err := tail{}.advance(d.dialect.Format, after.files, Committed{BinlogPosition: position})
		if err != nil {
			return err
		}
		before.history, after.history = exact.logged, exact.logged
	}
	m.AtLeast, m.AtMost, m.FinishedAt = d.dialect.Format.FormatSet(before.history), d.dialect.Format.FormatSet(after.history), after.at.UTC()
	return nil
}

// runSupervised cancels the backup when its locks are in the way.
func (d *Driver) runSupervised(ctx context.Context, job BackupJob, parts *spool) (position BinlogPosition, err error) {
	db, login, err := d.connect(ctx)
	if err != nil {
		return position, err
	}
	defer db.Close()
	job.Login = login
	if job.FreeBytes, err = spareBytes(d.place.Volume); err != nil {
		return position, err
	}
	group, ctx := errgroup.WithContext(ctx)
	watching, stopWatching := context.WithCancel(ctx)
	defer parts.urgent.Store(false)
	group.Go(func() error {
		err := d.watchBackup(watching, db, parts)
		if watching.Err() != nil {
			return nil
		}
		parts.canceled.Store(true)
		return err
	})
	group.Go(func() (err error) {
		defer stopWatching()
		position, err = d.dialect.Backup(ctx, job)
		return err
	})
	err = group.Wait()
	return position, err
}

func (d *Driver) watchBackup(ctx context.Context, db *server.Client, parts *spool) error {
	guardRan, clientsRan := time.Now(), time.Now()
	return retry.Poll(ctx, backupPoll, func() (bool, error) {
		waits, err := d.dialect.BackupWaits(ctx, db)
		if err != nil {
			return false, fmt.Errorf("cannot supervise the base backup: %w", err)
		}
		if !waits.Guard {
			guardRan = time.Now()
		}
		if !waits.Clients {
			clientsRan = time.Now()
		}
		if time.Since(guardRan) > maxGuardWait || time.Since(clientsRan) > maxClientWait {
			return false, ErrBackupYields
		}
		parts.urgent.Store(waits.Clients || waits.Guard || d.queuedBackups.Load() > 0)
		spare, err := spareBytes(d.place.Volume)
		if err == nil && spare < 0 {
			err = fmt.Errorf("%w: the base backup was canceled. Enlarge the volume", ErrNoSpace)
		}
		return false, err
	})
}
