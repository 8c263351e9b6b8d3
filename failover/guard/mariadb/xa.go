package mariadb

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
)

// MariaDB writes XA PREPARE, XA COMMIT and XA ROLLBACK to the binlog before InnoDB executes them, and its crash
// recovery does not reconcile the two (MDEV-21469). After a crash, the guard makes InnoDB agree with the binlog.

// preparedXIDs returns the XA transactions that a server has prepared.
func preparedXIDs(ctx context.Context, db *server.Client) (map[string]bool, error) {
	rows, err := db.Rows(ctx, "XA RECOVER")
	prepared := map[string]bool{}
	for _, row := range rows {
		data := []byte(row["data"])
		length := min(int(row.Int("gtrid_length")), len(data))
		prepared[binlog.XID(data[:length], data[length:], row.Int("formatID"))] = true
	}
	return prepared, err
}

// xaLog is what some log files say about XA transactions.
type xaLog struct {
	format []byte
	// open holds the events of the transactions whose last step is XA PREPARE.
	open map[string][]byte
}

// readXALog reads the files, and skips the steps for which visit returns false.
func readXALog(ctx context.Context, files []string, visit func(id gtid.ID, step binlog.XAStep, xid string) bool) (xaLog, error) {
	open := map[string][]byte{}
	log := binlog.Log{Whole: func(id gtid.ID, events []byte) error {
		switch step, xid := binlog.ReadXA(events); {
		case step == binlog.NotXA || !visit(id, step, xid):
		case step == binlog.XAPrepare:
			open[xid] = bytes.Clone(events)
		default:
			delete(open, xid)
		}
		return nil
	}}
	for _, file := range files {
		if err := log.Read(ctx, file); err != nil {
			return xaLog{}, err
		}
	}
	return xaLog{format: log.Format, open: open}, nil
}

// prepareAll executes and prepares the open transactions outside the binlog, as mariadb-binlog would.
func (l xaLog) prepareAll(ctx context.Context, login server.Login) error {
	for _, xid := range slices.Sorted(maps.Keys(l.open)) {
		if err := l.prepare(ctx, login, xid); err != nil {
			return fmt.Errorf("cannot prepare the XA transaction %s again: %w", xid, err)
		}
		slog.Info("prepared an XA transaction from the binlog", "xid", xid)
	}
	return nil
}

func (l xaLog) prepare(ctx context.Context, login server.Login, xid string) error {
	changes, err := binlog.Changes(l.open[xid])
	if err != nil {
		return err
	}
	execute := func(events []byte) string { return "BINLOG '" + base64.StdEncoding.EncodeToString(events) + "'" }
	statements := []string{execute(l.format), "XA START " + xid}
	for _, change := range changes {
		if change.Rows == nil {
			statements = append(statements, change.Savepoint)
		} else {
			statements = append(statements, execute(change.Rows))
		}
	}
	return prepareDetached(ctx, login, xid, statements)
}

// prepareDetached runs statements that start the XA transaction, and prepares it.
func prepareDetached(ctx context.Context, login server.Login, xid string, statements []string) error {
	db := server.Open(login)
	defer db.Close()
	session, err := db.Session(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	// In pseudo_slave_mode, XA PREPARE detaches the transaction from the session, so that any session can complete it.
	for _, statement := range slices.Concat([]string{"SET pseudo_slave_mode = 1"}, statements, []string{"XA END " + xid, "XA PREPARE " + xid}) {
		if _, err := session.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// firstSuspectBinlog names the oldest file that may have a statement which a crash has interrupted. A statement rotates
// the binlog before InnoDB executes it, so that is the last file but one, unless an earlier recovery has covered that file.
func (p *place) firstSuspectBinlog(marker crashMarker) (string, error) {
	files, err := p.Series(binaryLogs)
	if err != nil || len(files) == 0 {
		return "", err
	}
	return filepath.Base(files[max(0, len(files)-2, slices.Index(files, p.Data(marker.ReconciledUpTo)))]), nil
}

// suspectBinlogs returns the marker's first file and all later ones.
func (p *place) suspectBinlogs(marker crashMarker) ([]string, error) {
	files, err := p.Series(binaryLogs)
	return files[max(0, slices.Index(files, p.Data(marker.XABinlog))):], err
}

// reconcileXA completes or prepares the transactions whose last logged step InnoDB has not executed.
func (p *place) reconcileXA(ctx context.Context, db *server.Client) error {
	marker, err := p.readCrashMarker()
	if err != nil || marker.XABinlog == "" {
		return err
	}
	prepared, err := preparedXIDs(ctx, db)
	if err != nil {
		return err
	}
	files, err := p.suspectBinlogs(marker)
	if err != nil {
		return err
	}
	last, gtids := map[string]binlog.XAStep{}, map[string]gtid.ID{}
	log, err := readXALog(ctx, files, func(id gtid.ID, step binlog.XAStep, xid string) bool {
		if gtids[xid] = id; prepared[xid] {
			last[xid] = step
		}
		return true
	})
	if err != nil {
		return err
	}
	for xid, step := range last {
		delete(log.open, xid)
		if err := completeXA(ctx, db, step, xid); err != nil {
			return err
		}
	}
	for xid := range log.open {
		if interrupted, err := p.prepareWasInterrupted(ctx, db, gtids[xid], xid); err != nil {
			return err
		} else if !interrupted {
			delete(log.open, xid)
		}
	}
	if err := log.prepareAll(ctx, p.Local()); err != nil {
		if ctx.Err() != nil {
			return err
		}
		// The crash check finds the missing transaction, and has the replica re-cloned.
		slog.Warn("a crash has rolled back a prepared XA transaction", "error", err)
		if err := p.blockPromotion("a crash has rolled back a prepared XA transaction (" + err.Error() + ")"); err != nil {
			return err
		}
	}
	marker.XABinlog, marker.ReconciledUpTo = "", filepath.Base(files[len(files)-1])
	return p.writeCrashMarker(marker)
}

// prepareWasInterrupted examines a transaction that InnoDB does not have as prepared, although its last logged step is the XA PREPARE
// with the given GTID. A replica may also have completed it: when an earlier transaction fails, a parallel SQL thread still executes
// XA COMMIT and XA ROLLBACK, but does not log them. Preparing that transaction again would apply it twice.
//
// The SQL thread adds a row to mysql.gtid_slave_pos after each XA PREPARE, and from time to time deletes all rows but the newest.
func (p *place) prepareWasInterrupted(ctx context.Context, db *server.Client, id gtid.ID, xid string) (bool, error) {
	if mysqlfamily.Exists(p.Data(writableFile)) {
		return true, nil
	}
	row, err := db.Row(ctx, "SELECT max(seq_no = ?) AS recorded, min(seq_no) > ? AS deleted FROM mysql.gtid_slave_pos WHERE domain_id = ?",
		id.Sequence, id.Sequence, id.Domain)
	if err == nil && row.Int("deleted") == 1 {
		return false, p.RecordUnflushedTransactions("it cannot tell after a crash whether it has committed the XA transaction " + xid)
	}
	return row.Int("recorded") == 0, err
}

// prepareCompletedXA prepares a placeholder for each XA COMMIT and XA ROLLBACK of the staged relay log that a failing
// SQL thread has executed without logging it. The statement then succeeds and is logged, so that other replicas receive it.
func (p *place) prepareCompletedXA(ctx context.Context, db *server.Client) error {
	prepared, err := preparedXIDs(ctx, db)
	if err != nil {
		return err
	}
	var completed []string
	_, err = readXALog(ctx, []string{p.Data(stagedRelayLog)}, func(_ gtid.ID, step binlog.XAStep, xid string) bool {
		if step != binlog.XAPrepare && !prepared[xid] {
			completed = append(completed, xid)
		}
		prepared[xid] = true
		return false
	})
	if err != nil {
		return err
	}
	for _, xid := range completed {
		slog.Info("preparing a placeholder for an XA transaction that the replica has completed without logging it", "xid", xid)
		// MariaDB refuses to commit a prepared transaction that has changed no row.
		id := "'" + rand.Text() + "'"
		if err := prepareDetached(ctx, p.Local(), xid, []string{createCrashTable, "XA START " + xid,
			"INSERT INTO tripod.crashes VALUES (" + id + ", 0, '')", "DELETE FROM tripod.crashes WHERE id = " + id}); err != nil {
			return fmt.Errorf("cannot prepare a placeholder for the XA transaction %s: %w", xid, err)
		}
	}
	return nil
}

// completeXA executes the last logged step of a transaction that InnoDB has only prepared.
func completeXA(ctx context.Context, db *server.Client, step binlog.XAStep, xid string) error {
	const rolledBack = 1402 // the answer for a transaction that has changed no InnoDB row
	statement, completes := map[binlog.XAStep]string{binlog.XACommit: "XA COMMIT ", binlog.XARollback: "XA ROLLBACK "}[step]
	if !completes {
		return nil
	}
	slog.Info("completing an XA transaction that a crash has interrupted", "statement", statement+xid)
	if err := db.Exec(ctx, statement+xid); err != nil && server.ErrorNumber(err) != rolledBack {
		return fmt.Errorf("%s%s: %w", statement, xid, err)
	}
	return nil
}
