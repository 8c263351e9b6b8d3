package mariadb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
)

// A replica that follows by GTID deletes its relay log when replication starts, although it has
// acknowledged the transactions in it. So the guard rewrites the relay log of the stopped copy into
// one file of the unapplied transactions, and has MariaDB's own applier read that file by position.
// A SQL client must never replay it: a client commits CREATE TABLE ... SELECT as two transactions,
// and the second takes the GTID of the next one.

// Names in the data directory.
const (
	// salvaged holds the unapplied transactions while the old relay log is removed.
	salvaged = "tripod.salvaged"
	// stagedRelayLog is the name under which MariaDB finds them.
	stagedRelayLog = relayLogs + ".000001"
)

// relayLog is what the relay log of a stopped copy adds to its binlog.
type relayLog struct {
	// history is all that the copy holds, applied or not.
	history gtid.History
	// defect says why the relay log cannot be applied, or is nil.
	defect error
	// conflict is the first transaction whose sequence number a local transaction has taken, or zero.
	conflict gtid.ID
	// conflictStatements are the statements of that transaction.
	conflictStatements []string
}

// readUnapplied shows each transaction of the relay log that continues applied, in order.
func (p *place) readUnapplied(ctx context.Context, applied gtid.History, show func(format, events []byte) error) (relayLog, error) {
	files, err := p.Series(relayLogs)
	if mysqlfamily.Exists(p.Data(salvaged)) {
		files = slices.Insert(files, 0, p.Data(salvaged))
	}
	found := relayLog{history: applied}
	var log binlog.Log
	log.Whole = func(id gtid.ID, events []byte) error {
		end := found.history.In(id.Domain).End()
		switch {
		case found.conflict != gtid.ID{} || found.history.Holds(id):
			return nil
		case id.Sequence <= end.Sequence:
			// The history keeps its own end, so that a measurement finds the divergence.
			found.defect, found.conflict = fmt.Errorf("the replica has diverged and has a local transaction in place of the primary's GTID %s", id), id
			found.conflictStatements = binlog.Statements(events)
			return nil
		case id.Sequence > end.Sequence+1 && found.defect == nil:
			found.defect = fmt.Errorf("the relay log is damaged and lacks the transactions between GTID %s and GTID %s", end, id)
		}
		found.history = found.history.With(id)
		return show(log.Format, events)
	}
	for _, file := range files {
		if err == nil {
			err = log.Read(ctx, file)
		}
	}
	return found, err
}

// stageRelayLog leaves the stopped copy with a relay log of exactly its unapplied transactions, or
// with none. It returns the history of the binlog and that with the relay log, which are
// equal if nothing is unapplied. A crash at any step loses nothing.
func (p *place) stageRelayLog(ctx context.Context, own ownLog) (applied, received gtid.History, err error) {
	applied = own.history
	if received, err = p.salvage(ctx, own.history); err != nil {
		return applied, received, fmt.Errorf("cannot recover the transactions in the relay log: %w", err)
	}
	index := p.Data(relayLogs + ".index")
	old, err := p.Series(relayLogs)
	for _, path := range append(old, index, p.Data("relay-log.info"), p.Data("master.info")) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	// No old file may return after a power loss, behind the staged one.
	if err := errors.Join(err, durable.SyncDir(p.Data())); err != nil {
		return applied, received, err
	}
	if applied.Contains(received) {
		return applied, received, os.Remove(p.Data(salvaged))
	}
	return applied, received, errors.Join(durable.Rename(p.Data(salvaged), p.Data(stagedRelayLog)),
		durable.WriteFile(index, []byte("./"+stagedRelayLog+"\n"), 0o600), p.Own(index))
}

// salvage writes the unapplied transactions into the file salvaged, and returns the history that includes them.
func (p *place) salvage(ctx context.Context, applied gtid.History) (gtid.History, error) {
	file, err := nofollow.Create(p.Data(salvaged + ".new"))
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	begun := false
	found, err := p.readUnapplied(ctx, applied, func(format, events []byte) error {
		if !begun {
			begun, events = true, slices.Concat([]byte(binlog.Magic), format, events)
		}
		_, err := file.Write(events)
		return err
	})
	if err := errors.Join(err, file.Sync(), file.Close(), p.Own(file.Name())); err != nil {
		return nil, err
	}
	if found.defect != nil {
		return nil, p.RememberApplyFailure(found.defect)
	}
	return found.history, durable.Rename(file.Name(), p.Data(salvaged))
}

// applyRelayLog has the running copy apply the staged relay log, which ends with last. Only the
// applier is started, so the host that MariaDB demands is never contacted. It applies serially: the
// parallel applier needs the events between transactions, which the staged log does not have.
//
// The restart has emptied every MEMORY table, and a crash can damage the tables of every other engine
// than InnoDB, so the applier can fail on a change to their rows. A replica is then cloned again.
// One that is about to be promoted has no source, and skips such rows. It also passes the XA statements that it has already executed.
func (p *place) applyRelayLog(ctx context.Context, d *server.Client, last gtid.History, promoting bool) error {
	before, err := d.Row(ctx, "SELECT @@slave_parallel_threads AS threads, EXISTS (SELECT 1"+server.UserTables+" AND engine <> 'InnoDB') AS unprotected")
	if err == nil && promoting && before.Int("unprotected") == 1 {
		err = d.Exec(ctx, "SET GLOBAL slave_exec_mode = IDEMPOTENT")
	}
	if err == nil && promoting && p.checkPromotable() == nil { // otherwise a crash may have rolled the transaction back
		err = p.prepareCompletedXA(ctx, d)
	}
	if err == nil {
		err = d.All(ctx, "SET GLOBAL slave_parallel_threads = 0", "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos", fmt.Sprintf(
			"CHANGE MASTER TO MASTER_HOST = 'none.invalid', MASTER_USE_GTID = no, RELAY_LOG_FILE = '%s', RELAY_LOG_POS = %d", stagedRelayLog, len(binlog.Magic)),
			"START SLAVE SQL_THREAD")
	}
	if err == nil {
		err = awaitApplied(ctx, d, last)
	}
	if errors.Is(err, errApplierStopped) {
		err = p.RememberApplyFailure(err)
	}
	if err != nil {
		return fmt.Errorf("cannot apply the transactions that the replica received before it stopped: %w", err)
	}
	if err := resetReplication(ctx, d); err != nil {
		return err
	}
	return d.Exec(ctx, "SET GLOBAL slave_exec_mode = STRICT, slave_parallel_threads = ?", before.Int("threads"))
}
