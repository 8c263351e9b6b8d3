package mariadb

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/internal/binlogarchive"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
)

// NewArchiveDriver archives and restores a MariaDB. The place's Programs is the directory above bin and sbin.
func NewArchiveDriver(at archiver.Place) archiver.Driver {
	at.Programs = cmp.Or(at.Programs, installation())
	return binlogarchive.New(binlogarchive.Dialect{
		Product: "MariaDB", Format: archiveFormat, Committed: readCommitted,
		Backup: streamBaseBackup, BackupWaits: readBackupWaits, Extract: extractBaseBackup,
		Server: restoredServer, Applied: readReplayed, Replay: startReplay, BeginHistory: beginHistory,
	}, at)
}

// Event types, and a flag of the GTID event.
const gtidEvent, gtidListEvent, standaloneFlag = 162, 163, 1

var archiveFormat = binlogarchive.Format{
	Separator: "-", Cumulative: true, FormatSet: formatHistory, PreviousEvent: gtidListEvent, Begin: decodeGTIDEvent,
	ParseSet: func(text string) (gtidset.Set, error) {
		history, err := gtid.Parse(text)
		return historySet(history), err
	},
	Previous: func(body []byte) (gtidset.Set, error) { return historySet(binlog.DecodeGTIDList(body)), nil },
}

// archiveGTID includes the server in the source, because a new primary reuses the sequence numbers of discarded transactions.
func archiveGTID(id gtid.ID) binlogarchive.GTID {
	return binlogarchive.GTID{Source: fmt.Sprintf("%d-%d", id.Domain, id.Server), Number: id.Sequence}
}

func historySet(history gtid.History) gtidset.Set {
	set := gtidset.Set{}
	for _, id := range history {
		if id.Sequence > 0 {
			set.Add(archiveGTID(id).Source, 1, id.Sequence)
		}
	}
	return set
}

func formatHistory(set gtidset.Set) string {
	var ids []string
	for _, source := range slices.Sorted(maps.Keys(set)) {
		ids = append(ids, fmt.Sprint(source, "-", set.Last(source)))
	}
	return strings.Join(ids, ",")
}

func decodeGTIDEvent(event binlogarchive.Event) (binlogarchive.Begin, bool, error) {
	const flagsOffset = 12
	if event.Type != gtidEvent {
		return binlogarchive.Begin{}, false, nil
	}
	if len(event.Body) <= flagsOffset {
		return binlogarchive.Begin{}, false, errors.New("the GTID event is too short")
	}
	id := gtid.ID{Sequence: int64(binary.LittleEndian.Uint64(event.Body)), Domain: binary.LittleEndian.Uint32(event.Body[8:]), Server: event.ServerID}
	// The timestamp is rounded down to a second.
	return binlogarchive.Begin{GTID: archiveGTID(id), Time: event.Time.Add(time.Second), Standalone: event.Body[flagsOffset]&standaloneFlag != 0}, true, nil
}

func readCommitted(ctx context.Context, db *server.Client) (binlogarchive.Committed, error) {
	var commits commitProgress
	err := commits.poll(ctx, db)
	if err == nil && (commits.position.File == "" || commits.position.Offset == 0) {
		err = errors.New("the server reports no binlog position")
	}
	return binlogarchive.Committed{BinlogPosition: binlogarchive.BinlogPosition{File: commits.position.File, Offset: commits.position.Offset}}, err
}

func streamBaseBackup(ctx context.Context, job binlogarchive.BackupJob) (position binlogarchive.BinlogPosition, _ error) {
	for _, name := range []string{"bin/mariadb-backup", "bin/mbstream"} {
		if path := filepath.Join(job.Programs, name); !mysqlfamily.Exists(path) {
			return position, fmt.Errorf("the database's image lacks %s. Use an image with the package mariadb-backup", path)
		}
	}
	db := server.Open(job.Login)
	defer db.Close()
	if err := checkSelectLimit(ctx, db); err != nil {
		return position, err
	}
	// By default the redo log is copied once a second, and a busy server overwrites a small one sooner.
	tool := binlogarchive.Tool(ctx, job.Programs, "bin/mariadb-backup", "--no-defaults", "--backup", "--stream=mbstream", "--log-copy-interval=50",
		"--target-dir="+job.Directory, "--socket="+job.Login.Address, "--user="+job.Login.User, "--skip-ssl")
	tool.Dir, tool.Stdout, tool.Env = job.Directory, job.Output, append(tool.Env, "MYSQL_PWD="+job.Login.Password, "TMPDIR="+job.Directory)
	log, err := binlogarchive.Run(tool)
	found := reportedPosition.FindStringSubmatch(log)
	if found == nil {
		return position, cmp.Or(err, errors.New("mariadb-backup did not report a binlog position"))
	}
	position.File = found[1]
	position.Offset, err = strconv.ParseInt(found[2], 10, 64)
	return position, err
}

// readBackupWaits counts a second BACKUP STAGE START as the guard's, which uses it for a clone and for a shutdown.
func readBackupWaits(ctx context.Context, db *server.Client) (binlogarchive.BackupWaits, error) {
	row, err := db.Row(ctx, `SELECT sum(info LIKE '%BACKUP STAGE START' OR IS_USED_LOCK(concat(?, id)) IS NOT NULL) AS guard,
		sum(NOT ifnull(info, '') LIKE 'BACKUP STAGE%') AS clients FROM information_schema.PROCESSLIST WHERE state = 'Waiting for backup lock'`,
		server.GuardSessionLock)
	return binlogarchive.BackupWaits{Guard: row.Int("guard") > 0, Clients: row.Int("clients") > 0}, err
}

func extractBaseBackup(ctx context.Context, programs string, backup io.Reader, directory string) error {
	extract := binlogarchive.Tool(ctx, programs, "bin/mbstream", "--extract", "--directory="+directory)
	extract.Stdin = backup
	if _, err := binlogarchive.Run(extract); err != nil {
		return err
	}
	prepare := binlogarchive.Tool(ctx, programs, "bin/mariadb-backup",
		"--defaults-file="+filepath.Join(directory, "backup-my.cnf"), "--prepare", "--target-dir="+directory)
	prepare.Env = append(prepare.Env, "TMPDIR="+directory)
	_, err := binlogarchive.Run(prepare)
	return err
}

// restoredServer applies serially, because the parallel applier needs the events between transactions.
func restoredServer(p *mysqlfamily.Place) process.Spec {
	return p.Tool("sbin/mariadbd", slices.Concat(defaults, []string{"--skip-slave-start", "--slave-parallel-threads=0", "--log-warnings=1",
		"--basedir=" + p.Programs, "--datadir=" + p.Data()})...)
}

// readReplayed compares only sequence numbers, because the relay log has one history. What the backup's own gtid_slave_pos says is older.
func readReplayed(ctx context.Context, db *server.Client) (func(binlogarchive.GTID) bool, error) {
	row, err := db.Row(ctx, "SELECT @@gtid_slave_pos AS position")
	if err != nil {
		return nil, err
	}
	position, err := gtid.Parse(row["position"])
	last := map[string]int64{}
	for _, id := range position {
		last[fmt.Sprint(id.Domain)] = id.Sequence
	}
	return func(id binlogarchive.GTID) bool {
		domain, _, _ := strings.Cut(id.Source, "-")
		return id.Number <= last[domain]
	}, err
}

// startReplay skips changes to missing rows if there is a MEMORY table, because a base backup lacks its rows.
func startReplay(ctx context.Context, db *server.Client, file string, offset int64) error {
	memory, err := db.Row(ctx, "SELECT 1"+server.UserTables+" AND engine = 'MEMORY' LIMIT 1")
	if memory != nil {
		err = db.Exec(ctx, "SET GLOBAL slave_exec_mode = IDEMPOTENT")
	}
	if err == nil {
		err = db.Exec(ctx, "CHANGE MASTER TO MASTER_HOST = 'none.invalid', MASTER_USE_GTID = no, RELAY_LOG_FILE = ?, RELAY_LOG_POS = ?", file, offset)
	}
	if err != nil {
		return err
	}
	return db.Exec(ctx, "START SLAVE SQL_THREAD")
}

// beginHistory uses a new GTID domain, as a takeover does.
func beginHistory(ctx context.Context, shared *mysqlfamily.Place, arguments []string) error {
	p := &place{Place: shared}
	args, err := p.arguments(p.Data(), freshID(), nil)
	if err != nil {
		return err
	}
	d, err := p.launch(ctx, append(args, arguments...))
	if err != nil {
		return err
	}
	defer d.Kill()
	if err := d.All(ctx, "RESET MASTER", "SET GLOBAL gtid_slave_pos = ''"); err != nil {
		return err
	}
	return errors.Join(p.LogFirstTransaction(ctx), d.Retire(ctx))
}
