package mysql

import (
	"cmp"
	"context"
	"errors"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/internal/binlogarchive"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mysql/internal/binlog"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
)

// NewArchiveDriver archives and restores a MySQL. The place's Programs is the directory above bin and sbin.
func NewArchiveDriver(at archiver.Place) archiver.Driver {
	at.Programs = cmp.Or(at.Programs, mysqlfamily.Installation("mysqld"))
	return binlogarchive.New(binlogarchive.Dialect{
		Product: "MySQL", Format: archiveFormat, Committed: readCommitted,
		Backup: cloneLocally, Pack: packDirectory, BackupWaits: readBackupWaits, Extract: unpackDirectory,
		Server: restoredServer, Applied: readReplayed, Replay: startReplay, BeginHistory: beginHistory, AtomicReplay: true,
	}, at)
}

var archiveFormat = binlogarchive.Format{
	Separator: ":", StampsCommits: true, ParseSet: gtidset.Parse, FormatSet: gtidset.Set.String,
	PreviousEvent: binlog.PreviousEvent, Previous: binlog.DecodePrevious, RelayLogPrevious: make([]byte, 8), // It counts zero sources.
	Begin: func(event binlogarchive.Event) (binlogarchive.Begin, bool, error) {
		t, begins, err := binlog.DecodeGTID(event.Type, event.Body)
		return binlogarchive.Begin{GTID: binlogarchive.GTID{Source: t.Source, Number: t.Number}, Time: time.UnixMicro(t.CommitMicros), Bytes: t.Bytes}, begins, err
	},
}

// readCommitted relies on gtid_executed, which lacks the commits that wait for the standby.
func readCommitted(ctx context.Context, db *server.Client) (committed binlogarchive.Committed, _ error) {
	row, err := db.Row(ctx, "SELECT @@GLOBAL.gtid_executed AS executed")
	if err == nil {
		committed.Executed, err = gtidset.Parse(row["executed"])
	}
	return committed, err
}

// restoredServer applies without workers, so that its last transaction proves that it has applied all others.
func restoredServer(p *mysqlfamily.Place) process.Spec {
	return place{p}.mysqld(p.Data(), "--plugin-load-add=auth_socket.so;mysql_clone.so", "--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--skip-log-bin",
		"--skip-replica-start", "--replica-parallel-workers=0", "--loose-mysqlx=OFF", "--secure-file-priv=NULL")
}

func readReplayed(ctx context.Context, db *server.Client) (func(binlogarchive.GTID) bool, error) {
	committed, err := readCommitted(ctx, db)
	return func(id binlogarchive.GTID) bool { return committed.Executed.Has(id.Source, id.Number) }, err
}

func startReplay(ctx context.Context, db *server.Client, file string, offset int64) error {
	if err := db.Exec(ctx, "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'none.invalid', RELAY_LOG_FILE = ?, RELAY_LOG_POS = ?", file, offset); err != nil {
		return err
	}
	return db.Exec(ctx, "START REPLICA SQL_THREAD")
}

func beginHistory(ctx context.Context, shared *mysqlfamily.Place, arguments []string) error {
	d, err := place{shared}.launch(ctx, shared.Data(), nil, append(arguments, "--super-read-only=OFF"))
	if err != nil {
		return err
	}
	defer d.Kill()
	if err := resetGTIDs(ctx, d.Client); err != nil {
		return err
	}
	return errors.Join(shared.LogFirstTransaction(ctx), d.Retire(ctx), durable.WriteFile(shared.Data(initialGTIDs), nil, 0o600))
}
