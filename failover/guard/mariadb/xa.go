package mariadb

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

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
	// In pseudo_slave_mode, XA PREPARE detaches the transaction from the session, so that any session can complete it.
	statements := []string{"SET pseudo_slave_mode = 1", execute(l.format), "XA START " + xid}
	for _, change := range changes {
		if change.Rows == nil {
			statements = append(statements, change.Savepoint)
		} else {
			statements = append(statements, execute(change.Rows))
		}
	}
	db := server.Open(login)
	defer db.Close()
	session, err := db.Session(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	for _, statement := range append(statements, "XA END "+xid, "XA PREPARE "+xid) {
		if _, err := session.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// firstSuspectBinlog names the oldest file that may have an XA statement which a crash has interrupted.
// A statement rotates the binlog before InnoDB executes it, so that is the last file but one.
func (p *place) firstSuspectBinlog() (string, error) {
	files, err := p.Series(binaryLogs)
	if err != nil || len(files) == 0 {
		return "", err
	}
	return filepath.Base(files[max(0, len(files)-2)]), nil
}

// reconcileXA must run before a server that has crashed applies or accepts any write, and may be repeated.
func (p *place) reconcileXA(ctx context.Context, db *server.Client) error {
	marker, err := p.readCrashMarker()
	if err != nil || marker.XABinlog == "" {
		return err
	}
	prepared, err := preparedXIDs(ctx, db)
	if err != nil {
		return err
	}
	files, err := p.Series(binaryLogs)
	if err != nil {
		return err
	}
	last := map[string]binlog.XAStep{}
	log, err := readXALog(ctx, files[max(0, slices.Index(files, p.Data(marker.XABinlog))):], func(_ gtid.ID, step binlog.XAStep, xid string) bool {
		if prepared[xid] {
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
	marker.XABinlog = ""
	return p.writeCrashMarker(marker)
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
