package mariadb

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
)

// If an administrator lowers innodb_flush_log_at_trx_commit, and the server crashes before the guard has restored that
// setting, InnoDB loses transactions that the binlog has. MariaDB's recovery does not notice, and the GTID position hides the loss.

// checkFlushed records such a loss. It must run after a crashed server's recovery, and before reconcileXA and recordCrash.
func (p *place) checkFlushed(ctx context.Context, d *daemon) error {
	marker, err := p.readCrashMarker()
	if err != nil || marker.XABinlog == "" {
		return err
	}
	files, err := p.suspectBinlogs(marker)
	if err != nil {
		return err
	}
	var lost int
	if files = files[:max(0, len(files)-1)]; mysqlfamily.Exists(p.Data(writableFile)) { // the running server has begun the last file
		if err := p.checkSequences(ctx, d.Client); err != nil {
			return err
		}
		lost, err = lostByPrimary(ctx, d, files)
	} else {
		lost, err = lostByReplica(ctx, d.Client, files)
	}
	if err != nil || lost == 0 {
		return err
	}
	return p.RecordUnflushedTransactions(fmt.Sprintf("InnoDB has lost at least %d transactions of the binlog in a crash, "+
		"probably because an administrator had changed innodb_flush_log_at_trx_commit", lost))
}

// lostByReplica counts the replicated commits beyond gtid_slave_pos. The SQL thread updates that position inside each
// InnoDB transaction, and for an XA transaction before it logs the XA COMMIT. The crash check covers DDL.
func lostByReplica(ctx context.Context, db *server.Client, files []string) (lost int, err error) {
	row, err := db.Row(ctx, "SELECT @@gtid_slave_pos AS completed")
	if err != nil {
		return 0, err
	}
	completed, err := gtid.Parse(row["completed"])
	if err != nil {
		return 0, err
	}
	lostPrepares := map[string]bool{}
	for _, file := range files {
		var log binlog.Log
		log.Whole = func(id gtid.ID, events []byte) error {
			if id.Server == log.Server() || id == log.LastDDL || id.Sequence <= completed.In(id.Domain).End().Sequence {
				return nil
			}
			step, xid := binlog.ReadXA(events)
			if binlog.CommitEnd(events) > 0 || step == binlog.XACommit && lostPrepares[xid] {
				lost++
			}
			lostPrepares[xid] = step == binlog.XAPrepare
			return nil
		}
		if err := log.Read(ctx, file); err != nil {
			return 0, err
		}
	}
	return lost, nil
}

// lostByPrimary counts the commits that the crashed server has logged after InnoDB's last one, less those that InnoDB had prepared.
// InnoDB stores no position for an XA transaction, for CREATE TABLE ... SELECT, or for a statement that has changed no row. So only
// other transactions with row events are counted. A clone inherits its source's position, which can only lower the count.
func lostByPrimary(ctx context.Context, d *daemon, files []string) (int, error) {
	if d.recovery.file == "" {
		return 0, nil
	}
	var later int
	var crashed uint32
	for _, file := range slices.Backward(files) {
		order, commits := mysqlfamily.CompareInSeries(filepath.Base(file), d.recovery.file), 0
		var log binlog.Log
		log.Whole = func(id gtid.ID, events []byte) error {
			end := binlog.CommitEnd(events)
			isLater := end > 0 && (order > 0 || order == 0 && end > d.recovery.offset)
			if isLater && id != log.LastDDL && slices.Contains(binlog.Statements(events), "") {
				commits++
			}
			return nil
		}
		if err := log.Read(ctx, file); err != nil {
			return 0, err
		}
		if !log.Begun {
			continue
		}
		if crashed != 0 && log.Server() != crashed { // an earlier recovery has committed transactions without storing their position
			break
		}
		crashed, later = log.Server(), later+commits
	}
	xa, err := preparedXIDs(ctx, d.Client)
	return max(0, later-(d.recovery.prepared-len(xa))), err
}

// checkSequences records a sequence that has lost its only row. A primary acknowledges CREATE SEQUENCE before InnoDB has flushed
// that row, whatever the settings are. On a replica, the update of gtid_slave_pos flushes it.
func (p *place) checkSequences(ctx context.Context, db *server.Client) error {
	const errKeyNotFound = 1032
	sequences, err := db.Rows(ctx, "SELECT table_schema AS db, table_name AS name FROM information_schema.TABLES WHERE table_type = 'SEQUENCE'")
	if err != nil {
		return err
	}
	for _, sequence := range sequences {
		name := tableReference(sequence["db"], sequence["name"], "")
		switch _, err := db.Row(ctx, "SELECT 1 FROM "+name); {
		case server.ErrorNumber(err) == errKeyNotFound:
			return p.RecordUnflushedTransactions("InnoDB has lost the new sequence " + name + " in a crash")
		case err != nil && server.ErrorNumber(err) == 0:
			return err
		}
	}
	return nil
}
