package mariadb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/retry"
)

// A dump lacks the XA transactions that were prepared at its snapshot, although its GTID position includes them.
// So the clone fetches them from the source's binlog, and prepares them again.

// logOffset is a position in a server's binlog, with the number of the file.
type logOffset struct{ file, offset int64 }

func binlogName(number int64) string { return fmt.Sprintf("%s.%06d", binaryLogs, number) }

func binlogNumber(name string) int64 {
	number, _ := strconv.ParseInt(strings.TrimPrefix(name, binaryLogs+"."), 10, 64) // 0 precedes every file
	return number
}

// xaState is the state of the source at one moment.
type xaState struct {
	committed logOffset
	history   gtid.History
	prepared  map[string]bool
}

// readXAState takes no lock that a waiting commit holds. It reads the history before the prepared transactions,
// so a transaction whose XA COMMIT is in the history is either committed in InnoDB or listed as prepared.
func (c clone) readXAState(ctx context.Context) (xaState, error) {
	file, fileErr := c.source.Status(ctx, "Binlog_snapshot_file")
	offset, offsetErr := c.source.Status(ctx, "Binlog_snapshot_position")
	state, stateErr := c.source.State(ctx)
	prepared, err := preparedXIDs(ctx, c.source)
	if err := errors.Join(fileErr, offsetErr, stateErr, err); err != nil {
		return xaState{}, fmt.Errorf("cannot list the source's XA transactions: %w", err)
	}
	return xaState{logOffset{binlogNumber(file["Value"]), offset.Int("Value")}, state.History, prepared}, nil
}

// copyPreparedXA needs the source's state from just before the dump.
func (c clone) copyPreparedXA(ctx context.Context, before xaState) error {
	// A replica's applier counts XA END, too.
	used, err := c.source.Status(ctx, "Com_xa_end")
	if err != nil || used.Int("Value") == 0 && len(before.prepared) == 0 {
		return err
	}
	now, stateErr := c.readXAState(ctx)
	dumped, err := c.position(ctx)
	if err := errors.Join(stateErr, err); err != nil {
		return err
	}
	snapshot := now.history.Common(dumped)
	end, err := c.firstOffsetAfter(ctx, snapshot, before.committed.file, now.committed)
	if err != nil {
		return err
	}
	for back := int64(1); ; back *= 2 {
		first, err := c.oldestBinlog(ctx, before.committed.file-back, before.committed.file)
		if err != nil {
			return err
		}
		log, unseen, err := c.fetchXALog(ctx, first, end, before, snapshot)
		if err != nil {
			return err
		}
		// A read-only transaction is not logged, so only those count that are still prepared.
		maps.DeleteFunc(unseen, func(xid string, _ bool) bool { return !now.prepared[xid] })
		if len(unseen) == 0 {
			return log.prepareAll(ctx, c.Local())
		}
		if first > before.committed.file-back {
			return fmt.Errorf("cannot clone the prepared XA transaction %s, because the source's binlog does not have it. "+
				"Run XA COMMIT or XA ROLLBACK for it on the primary. If writes are blocked, first run the command in the Dataset's condition Available",
				slices.Min(slices.Collect(maps.Keys(unseen))))
		}
	}
}

// historyBefore returns the source's position at the beginning of a binlog file. exists is false if there is no such file.
func (c clone) historyBefore(ctx context.Context, file int64) (position gtid.History, exists bool, err error) {
	row, err := c.source.Row(ctx, "SELECT gtids, gtids IS NOT NULL AS found FROM (SELECT BINLOG_GTID_POS(?, 4) AS gtids) AS file", binlogName(file))
	if err != nil {
		return nil, false, err
	}
	position, err = gtid.Parse(row["gtids"])
	return position, row.Int("found") == 1, err
}

// firstOffsetAfter returns the beginning of the first file that follows the snapshot, or else last.
func (c clone) firstOffsetAfter(ctx context.Context, snapshot gtid.History, from int64, last logOffset) (logOffset, error) {
	for file := from + 1; file <= last.file; file++ {
		if position, _, err := c.historyBefore(ctx, file); err != nil || position.Count() >= snapshot.Count() {
			return logOffset{file, int64(len(binlog.Magic))}, err
		}
	}
	return last, nil
}

// oldestBinlog returns the first file in a range that the source still has, or else last.
func (c clone) oldestBinlog(ctx context.Context, first, last int64) (int64, error) {
	for file := max(1, first); file < last; file++ {
		if _, exists, err := c.historyBefore(ctx, file); err != nil || exists {
			return file, err
		}
	}
	return last, nil
}

// fetchXALog returns the transactions that were prepared at the snapshot, and those of before that the files do not mention.
func (c clone) fetchXALog(ctx context.Context, first int64, end logOffset, before xaState, snapshot gtid.History) (xaLog, map[string]bool, error) {
	files, err := c.fetchBinlog(ctx, first, end)
	if err != nil {
		return xaLog{}, nil, fmt.Errorf("cannot fetch the source's binlog for its XA transactions: %w", err)
	}
	unseen, racing := maps.Clone(before.prepared), map[string]bool{}
	log, err := readXALog(ctx, files, func(id gtid.ID, step binlog.XAStep, xid string) bool {
		delete(unseen, xid)
		if !snapshot.Holds(id) {
			return false
		}
		// InnoDB may have committed such a transaction before or after the snapshot. Applications may reuse an XID.
		if step == binlog.XACommit && (before.prepared[xid] || !before.history.Holds(id)) {
			racing[xid] = true
		} else if step == binlog.XAPrepare {
			delete(racing, xid)
		}
		return true
	})
	if err == nil && len(racing) > 0 {
		err = errors.New("cloning must start over, because an XA transaction was committed just as the dump took its snapshot")
	}
	// An IO thread that connects by file and offset overwrites gtid_slave_pos with the GTIDs at that offset.
	return log, unseen, errors.Join(err, resetReplication(ctx, c.fresh), c.fresh.Exec(ctx, "SET GLOBAL gtid_slave_pos = ?", snapshot.Position().String()))
}

// fetchBinlog has the new server's IO thread copy a part of the source's binlog, and returns the files of the relay log.
func (c clone) fetchBinlog(ctx context.Context, first int64, end logOffset) ([]string, error) {
	err := changeSource(ctx, c.fresh, c.login)
	if err == nil {
		err = c.fresh.All(ctx, "SET GLOBAL sync_relay_log = 0",
			fmt.Sprintf("CHANGE MASTER TO MASTER_USE_GTID = no, MASTER_LOG_FILE = '%s', MASTER_LOG_POS = 4", binlogName(first)), "START SLAVE IO_THREAD")
	}
	if err != nil {
		return nil, err
	}
	const relayLogWriteFailure = 1595
	startedIn := first
	err = retry.Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		row, err := c.fresh.Row(ctx, "SHOW SLAVE STATUS")
		file := binlogNumber(row["Master_Log_File"])
		switch failure := row.Int("Last_IO_Errno"); {
		case failure == relayLogWriteFailure && file > startedIn:
			// The thread stops after a file that a crash has cut off inside a transaction. A new thread continues with the next file.
			startedIn = file
			return false, c.fresh.All(ctx, "STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD")
		case failure != 0:
			return false, errors.New(row["Last_IO_Error"])
		}
		return file > end.file || file == end.file && row.Int("Read_Master_Log_Pos") >= end.offset, err
	})
	if err := errors.Join(err, c.fresh.Exec(ctx, "STOP SLAVE IO_THREAD")); err != nil {
		return nil, err
	}
	return mysqlfamily.SeriesIn(c.Volume.Path(mysqlfamily.NewData), relayLogs)
}
