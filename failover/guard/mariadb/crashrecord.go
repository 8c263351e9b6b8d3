package mariadb

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Some changes are not atomic with the binlog, so after a crash equal GTID positions do not prove equal
// contents. This file records each crash, and crashcheck.go compares the servers afterwards.
//
// Every server has its own table tripod.crashes, which is written outside the binlog. A replica must be
// compared with its primary whenever their tables list different crashes. It copies the primary's rows
// when the comparison has passed, and a clone inherits them.

// Names in the data directory. A clone replaces the directory, and these files with it.
const (
	// crashedFile holds a crashMarker, until the server has passed its comparison or has become the primary.
	crashedFile = "tripod.crashed"
	// writableFile exists if the server last ran as the primary.
	writableFile = "tripod.writable"
	// promotionBlockedFile says why the replica must not be promoted before it has passed its comparison.
	promotionBlockedFile = "tripod.promotion-blocked"
)

const createCrashTable = `CREATE TABLE IF NOT EXISTS tripod.crashes (id varbinary(32) PRIMARY KEY, recovered_at bigint NOT NULL,
	empty_tables longblob NOT NULL) ENGINE = InnoDB`

// crashMarker holds what MariaDB's crash recovery erases from the binlog.
type crashMarker struct {
	// ID names the crash in tripod.crashes.
	ID string `json:"id"`
	// LastDDL is the sequence number of ownLog.lastDDL in the main domain, and OtherDDL has those in the other domains.
	LastDDL  int64            `json:"lastDDL"`
	OtherDDL map[uint32]int64 `json:"otherDDL,omitempty"`
	// XABinlog names the first binlog file that reconcileWithBinlog must read. It is empty once that is done.
	XABinlog string `json:"xaBinlog,omitempty"`
	// ReconciledUpTo names the file that the server was writing then. Another crash does not concern the files before it.
	ReconciledUpTo string `json:"reconciledUpTo,omitempty"`
}

// readCrashMarker returns a marker without an ID if the file does not exist.
func (p *place) readCrashMarker() (marker crashMarker, err error) {
	marker.OtherDDL = map[uint32]int64{}
	content, err := nofollow.ReadFile(p.Data(crashedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return marker, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &marker)
	}
	return marker, err
}

// checkLastStop reads the binlog of the stopped server, and marks a crash durably. It must precede every
// start, because the recovery makes the binlog look cleanly closed.
func (p *place) checkLastStop(ctx context.Context, promoting bool) (own ownLog, err error) {
	defer p.publishCrashCheck(nil)
	p.releaseRecloneLock()
	if promoting {
		if err := p.checkPromotable(); err != nil {
			return own, err
		}
	}
	if own, err = p.readLog(ctx); err != nil || !own.unclean {
		return own, err
	}
	if own.tornFile != "" { // MariaDB's recovery ignores a torn event, but sends error 1236 to every replica that reads up to it.
		if err := nofollow.Truncate(own.tornFile, own.tornAt); err != nil {
			return own, err
		}
	}
	marker, err := p.readCrashMarker() // an earlier crash may not have been checked yet
	if err == nil && marker.XABinlog == "" {
		marker.XABinlog, err = p.firstSuspectBinlog(marker)
	}
	if err != nil {
		return own, err
	}
	marker.ID = rand.Text()
	for _, id := range own.lastDDL {
		if id.Domain == own.history.MainDomain() {
			marker.LastDDL = max(marker.LastDDL, id.Sequence)
		} else {
			marker.OtherDDL[id.Domain] = max(marker.OtherDDL[id.Domain], id.Sequence)
		}
	}
	return own, p.writeCrashMarker(marker)
}

func (p *place) writeCrashMarker(marker crashMarker) error {
	content, _ := json.Marshal(marker) // strings and numbers
	return durable.WriteFile(p.Data(crashedFile), content, 0o600)
}

// recordCrash adds a marked crash to tripod.crashes. It must run before the started server applies or
// accepts any write, and may be repeated. replicated is the part of the binlog that the applier has written.
func (p *place) recordCrash(ctx context.Context, db *server.Client, primary bool, replicated gtid.History) error {
	defer p.publishCrashCheck(nil)
	marker, err := p.readCrashMarker()
	if err == nil && marker.ID != "" {
		err = insertCrash(ctx, db, marker.ID)
	}
	if err != nil || primary {
		return err
	}
	row, err := db.Row(ctx, "SELECT @@gtid_slave_pos AS completed, @@gtid_binlog_pos AS logged")
	if err != nil {
		return err
	}
	completed, err := gtid.Parse(row["completed"])
	logged, unparsed := gtid.Parse(row["logged"])
	if err := errors.Join(err, unparsed); err != nil {
		return err
	}
	marker.OtherDDL[logged.MainDomain()] = max(marker.LastDDL, marker.OtherDDL[logged.MainDomain()])
	for _, end := range logged {
		// A rewind may have shortened the binlog.
		marker.LastDDL = min(marker.OtherDDL[end.Domain], end.Sequence, replicated.In(end.Domain).End().Sequence)
		if reason := whyPromotionIsUnsafe(marker, mysqlfamily.Exists(p.Data(writableFile)), completed.In(end.Domain).End()); reason != "" {
			if err := p.blockPromotion(reason); err != nil {
				return err
			}
		}
	}
	// Both signs are cleared, so that they do not count against the server after a later crash.
	if !slices.Equal(completed, logged) {
		err = db.Exec(ctx, "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	}
	return errors.Join(err, os.RemoveAll(p.Data(writableFile)))
}

// whyPromotionIsUnsafe decides whether a replica may be promoted although no primary is left to compare it
// with. The SQL thread adds a DDL statement to gtid_slave_pos only after the statement has committed
// (Relay_log_info::stmt_done), and a statement that is not in the binlog yet is applied again. So a replica
// has lost no statement if that position, completed, covers the DDL in its binlog. A primary has no such record.
func whyPromotionIsUnsafe(marker crashMarker, wasPrimary bool, completed gtid.ID) string {
	switch {
	case marker.ID == "":
		return ""
	case wasPrimary:
		return "it crashed as the primary, possibly during a statement that is not atomic with the binlog"
	case marker.LastDDL > completed.Sequence:
		return fmt.Sprintf("it crashed while it applied the DDL or account statement with GTID sequence number %d, and may lack that change", marker.LastDDL)
	}
	return ""
}

// insertCrash also stores which tables are empty. An interrupted TRUNCATE can have affected no others.
func insertCrash(ctx context.Context, db *server.Client, id string) error {
	if err := db.Exec(ctx, createCrashTable); err != nil {
		return err
	}
	if known, err := db.Row(ctx, "SELECT 1 FROM tripod.crashes WHERE id = ?", id); err != nil || known != nil {
		return err
	}
	empty, err := emptyTables(ctx, db)
	if err != nil {
		return err
	}
	names, _ := json.Marshal(empty) // strings
	return db.Exec(ctx, "INSERT INTO tripod.crashes VALUES (?, UNIX_TIMESTAMP(), ?)", id, names)
}

// emptyTables lists the InnoDB tables and partitions that have no rows or cannot be read. It opens no other
// tables, because that would repair a MyISAM table, or skip the TRUNCATE that a primary logs for a MEMORY table.
func emptyTables(ctx context.Context, db *server.Client) (empty []string, err error) {
	tables, err := db.Rows(ctx, "SELECT table_schema AS db, table_name AS name"+server.UserTables+" AND engine = 'InnoDB' AND "+comparedSchema)
	if err != nil {
		return nil, err
	}
	for _, table := range tables {
		parts, err := db.Rows(ctx, "SELECT "+partitionName+" AS part FROM information_schema.PARTITIONS WHERE table_schema = ? AND table_name = ?",
			table["db"], table["name"])
		if err != nil {
			return nil, err
		}
		for _, part := range parts {
			name := tableReference(table["db"], table["name"], part["part"])
			row, err := db.Row(ctx, "SELECT 1 FROM "+name+" LIMIT 1")
			if err != nil && server.ErrorNumber(err) == 0 {
				return nil, err
			}
			if row == nil {
				empty = append(empty, name)
			}
		}
	}
	return empty, nil
}

// crash is a row of tripod.crashes.
type crash struct {
	id string
	// recoveredAt is a Unix time on the clock of the server that crashed.
	recoveredAt int64
	// emptyTables is a JSON array of table references.
	emptyTables string
}

// crashIDs returns the sorted IDs of a server's crashes.
func crashIDs(ctx context.Context, db *server.Client) (ids []string, err error) {
	rows, err := db.Rows(ctx, "SELECT id FROM tripod.crashes ORDER BY id")
	for _, row := range rows {
		ids = append(ids, row["id"])
	}
	if server.ErrorNumber(err) == errNoSuchTable {
		return nil, nil
	}
	return ids, err
}

// readCrashes returns the crashes with the given IDs.
func readCrashes(ctx context.Context, db *server.Client, ids []string) (crashes []crash, err error) {
	for _, id := range ids {
		row, err := db.Row(ctx, "SELECT recovered_at, empty_tables FROM tripod.crashes WHERE id = ?", id)
		if err != nil {
			return nil, err
		}
		crashes = append(crashes, crash{id: id, recoveredAt: row.Int("recovered_at"), emptyTables: row["empty_tables"]})
	}
	return crashes, nil
}

func (p *place) blockPromotion(reason string) error {
	return durable.WriteFile(p.Data(promotionBlockedFile), []byte(reason), 0o600)
}

func (p *place) checkPromotable() error {
	reason, err := nofollow.ReadFile(p.Data(promotionBlockedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(fmt.Errorf("the replica cannot be promoted until it has been compared with a running primary, because %s. "+
		"If the primary is lost and no other replica can take over, accept the possible difference: delete the file %s in the replica's pod, "+
		"and then delete the pod", reason, p.Data(promotionBlockedFile)), err)
}

// markWritable precedes a primary's first write. The primary is the reference from then on. Its rows
// in tripod.crashes stay, so that the replicas compare themselves with it.
func (p *place) markWritable() error {
	return errors.Join(p.clearCrashFiles(), durable.WriteFile(p.Data(writableFile), nil, 0o600))
}

// clearCrashFiles ends a server's outstanding comparison, and withdraws a difference that was found before.
func (p *place) clearCrashFiles() error {
	defer p.publishCrashCheck(nil)
	p.releaseRecloneLock()
	if err := p.checkTrusted(); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(p.Data(mysqlfamily.ApplyFailureFile)), os.RemoveAll(p.Data(promotionBlockedFile)), os.RemoveAll(p.Data(crashedFile)))
}

// publishCrashCheck adds what the files say to the state of a running comparison, which may be nil, and
// makes the result the guard's status.
func (p *place) publishCrashCheck(running *agentv1.CrashCheck) {
	check := &agentv1.CrashCheck{Crashed: mysqlfamily.Exists(p.Data(crashedFile)),
		Difference: running.GetDifference(), Error: running.GetError(), ReplayStopped: running.GetReplayStopped()}
	if err := p.checkPromotable(); err != nil {
		check.PromotionRefusal = err.Error()
	}
	if running == nil && !check.GetCrashed() && check.GetPromotionRefusal() == "" {
		check = nil
	}
	p.crashCheck.Store(check)
}
