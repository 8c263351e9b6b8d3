package effector_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// withoutMariaDBBackup returns the guard's flags for an image that lacks mariadb-backup.
func (f *mariadbs) withoutMariaDBBackup() []string {
	image := filepath.Join(f.dir, "image")
	must(f.t, os.MkdirAll(filepath.Join(image, "bin"), 0o755))
	for _, pattern := range []string{"bin/*", "lib", "sbin", "share"} {
		paths, err := filepath.Glob(filepath.Join(f.programs, pattern))
		must(f.t, err)
		for _, path := range paths {
			if filepath.Base(path) != "mariadb-backup" {
				must(f.t, os.Symlink(path, filepath.Join(image, strings.TrimPrefix(path, f.programs))))
			}
		}
	}
	return []string{"--programs=" + image}
}

// isPhysicalClone tells by a file that only mariadb-backup writes.
func (f *mariadbs) isPhysicalClone(name string) bool {
	_, err := os.Stat(f.volume(name, "data", "backup-my.cnf"))
	return err == nil
}

// forEachCloneMethod runs a test on a primary with mariadb-backup, and on one that can only be dumped.
func forEachCloneMethod(t *testing.T, test func(t *testing.T, f *mariadbs, physical bool)) {
	for _, method := range []string{"physical", "logical"} {
		t.Run(method, func(t *testing.T) {
			physical := method == "physical"
			if !physical {
				beyondCI(t)
			}
			f := newMariaDBs(t, "north-1", "north-2")
			if !physical {
				f.cutPower("north-1")
				f.centers["north-1"].flags = f.withoutMariaDBBackup()
				f.comeBack("north-1")
			}
			test(t, f.form(), physical)
			if got := f.isPhysicalClone("north-2"); got != physical {
				t.Errorf("the clone is physical: %v, want %v", got, physical)
			}
		})
	}
}

// ballast makes a backup larger than the window of the source's spool.
const ballast = "CREATE TABLE ballast SELECT seq AS id, repeat(md5(seq), 30000) AS text FROM seq_1_to_100"

// xaLoad keeps committing transfers as XA transactions, until stop is called.
func (f *mariadbs) xaLoad(name string) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var clients sync.WaitGroup
	for client := range 2 {
		c := f.client(name)
		clients.Go(func() {
			for xid := fmt.Sprintf("'load%d'", client); ctx.Err() == nil; {
				err := c.Exec(f.t.Context(), "XA START "+xid)
				if err == nil {
					err = f.transfer(f.t.Context(), c, "")
				}
				if err == nil {
					err = c.All(f.t.Context(), "XA END "+xid, "XA PREPARE "+xid, "XA COMMIT "+xid)
				}
				if err != nil {
					f.t.Error(err)
					return
				}
			}
		})
	}
	return func() { cancel(); clients.Wait() }
}

func (f *mariadbs) awaitSpool(name string, filled bool) {
	f.t.Helper()
	wait(f.t, 2*time.Minute, fmt.Sprintf("the spool of %s has chunks: %v", name, filled), func() bool {
		chunks, _ := filepath.Glob(f.volume(name, "run", "backup", "*.*"))
		return len(chunks) > 0 == filled
	})
}

func TestMariaDBRepeatsAnInterruptedPhysicalCloneUnderLoad(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.awaits()
	f.emptyVolume("north-2")
	must(t, f.client("north-1").All(t.Context(), "USE ledger", ballast))
	f.prepareXA("north-1", 1)

	t.Log("the source loses power")
	f.comeBack("north-2")
	f.awaitSpool("north-1", true)
	f.cutPower("north-1")
	f.comeBack("north-1")
	f.awaitWrites("north-1")

	t.Log("the recipient loses power")
	stop := f.xaLoad("north-1")
	f.emptyVolume("north-2")
	f.awaitSpool("north-1", false)
	f.comeBack("north-2")
	wait(t, 2*time.Minute, "north-2 has a part of the backup", func() bool {
		_, err := os.Stat(f.volume("north-2", "data.new", "ledger", "ballast.ibd"))
		return err == nil
	})
	f.cutPower("north-2")
	f.awaitSpool("north-1", false)
	if _, err := f.client("north-1").Row(t.Context(), "SELECT mysql.tripod_backup_chunk(0)"); server.ErrorNumber(err) != 1370 {
		t.Errorf("the application's user called the backup function, and got %v", err)
	}

	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	stop()
	f.agree("north-1", "north-2")
	f.requirePrepared("north-2", "x1")
	const checksum = "SELECT sum(crc32(text)) FROM ledger.ballast"
	f.awaitValue("north-2", checksum, f.value("north-1", checksum))
	if !f.isPhysicalClone("north-2") || f.clones("north-2") != 2 {
		t.Errorf("north-2 was cloned %d times, want 2, and the last clone is physical: %v", f.clones("north-2"), f.isPhysicalClone("north-2"))
	}
}

// Two groups of commits are in the binlog, and a third one waits for its turn. The backup cannot block commits.
func TestMariaDBClonesPhysicallyWhileCommitsWaitForTheClone(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.transfers("north-1", 3)
	f.prepareXA("north-1", 1)
	f.emptyVolume("north-2")
	var answers []chan error
	for n := range 3 {
		answers = append(answers, f.stuck("north-1", ""))
		f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info LIKE 'INSERT INTO ledger%' AND time_ms > 200", fmt.Sprint(n+1))
	}
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	for _, answer := range answers {
		must(t, <-answer)
	}
	f.agree("north-1", "north-2")
	f.requirePrepared("north-2", "x1")
	if !f.isPhysicalClone("north-2") || f.clones("north-2") != 2 {
		t.Errorf("north-2 was cloned %d times, want 2, and the last clone is physical: %v", f.clones("north-2"), f.isPhysicalClone("north-2"))
	}
}

// The primary must not copy an account that it has created but not committed, and its guard must be able to stop waiting for the standby.
func TestMariaDBBackupOfAStalledPrimaryBlocksAccountStatementsButNotTheGuard(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.emptyVolume("north-2")
	answer := f.stuck("north-1", "")
	// This session requests a backup and never reads it, so mariadb-backup stops at the spool's window.
	must(t, f.root("north-1").All(t.Context(), setUnlogged, "USE tripod", ballast))
	recipient := f.open(server.Login{Address: f.centers["north-1"].address, User: server.ReplicationUser, Password: passwords["replication-password"]})
	must(t, recipient.Exec(t.Context(), "DO GET_LOCK(concat('tripod.backup.', CONNECTION_ID(), '.0'), 0), GET_LOCK('tripod.backup', 0)"))
	f.awaitSpool("north-1", true)
	created, root := make(chan error, 1), f.root("north-1")
	go func() { created <- root.Exec(t.Context(), "CREATE USER auditor") }()
	f.awaitValue("north-1", "SELECT state FROM information_schema.PROCESSLIST WHERE info = 'CREATE USER auditor'", "Waiting for table metadata lock")
	f.awaits()
	must(t, <-answer)
	must(t, <-created)
	recipient.Close()
	f.awaitSpool("north-1", false)
}

// After the rotation, MariaDB's position of the last commit includes the commit that still waits.
func TestMariaDBCloneKeepsAWaitingCommitThatRotatedTheBinlog(t *testing.T) {
	beyondCI(t)
	forEachCloneMethod(t, func(t *testing.T, f *mariadbs, _ bool) {
		must(t, f.root("north-1").Exec(t.Context(), "SET GLOBAL max_binlog_size = 4096"))
		f.transfers("north-1", 1)
		f.emptyVolume("north-2")
		c := f.client("north-1")
		answer := make(chan error, 1)
		go func() {
			answer <- c.Exec(t.Context(), "INSERT INTO ledger.transfer SELECT -seq FROM ledger.seq_1_to_2000")
		}()
		f.awaitValue("north-1", awaitingAck, "1")
		f.comeBack("north-2")
		f.until("north-2", "its clone streams", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
		<-answer
		f.awaitWrites("north-1")
		f.awaitValue("north-2", "SELECT count(*) FROM ledger.transfer WHERE id < 0", "2000")
	})
}

// The guard starts the server twice in that case, and the second binlog must not look like a rotation.
func TestMariaDBClonesItsStandbyAfterARecoveryThatLoggedASchemaChange(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.crashInsideASchemaChange()
	f.eraseVolume("north-2")
	f.comeBack("north-1")
	f.waitState("north-1", "Running")
	f.awaitValue("north-1", awaitingAck, "1")
	started := f.value("north-1", "SELECT @@server_id")
	f.comeBack("north-2")
	f.awaitWrites("north-1")
	f.awaitValue("north-2", lateIndexes, "1")
	if f.value("north-1", "SELECT @@server_id") != started {
		t.Error("the primary was restarted for the clone")
	}
}

// An administrator can log in while clients are refused. The MyISAM table makes the clone a logical one.
func TestMariaDBClonesItsStandbyWhileAnAdministratorsStatementWaits(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	must(t, f.client("north-1").Exec(t.Context(), "CREATE TABLE ledger.plain (id int) ENGINE = MyISAM"))
	f.emptyVolume("north-2")
	f.powerOff("north-1")
	f.comeBack("north-1")
	f.waitState("north-1", "Running")
	f.awaitValue("north-1", awaitingAck, "1")
	const statement = "ALTER TABLE ledger.transfer ADD INDEX late (id)"
	root := f.root("north-1")
	go func() { _ = root.Exec(t.Context(), statement) }() // It waits until the server restarts.
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info = '"+statement+"' AND time_ms > 1000", "1")
	f.comeBack("north-2")
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2")
}

// The waiting commit is the guard's own, which keeps clients out until the standby has caught up.
func TestMariaDBClonesItsStandbyAfterARotationWhileClientsAreRefused(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.emptyVolume("north-2")
	f.powerOff("north-1")
	f.comeBack("north-1")
	f.waitState("north-1", "Running")
	f.awaitValue("north-1", awaitingAck, "1")
	before := f.value("north-1", "SELECT variable_value FROM information_schema.GLOBAL_STATUS WHERE variable_name = 'binlog_snapshot_file'")
	root := f.root("north-1")
	go func() { _ = root.Exec(t.Context(), "FLUSH LOCAL BINARY LOGS") }() // It may wait for the commit, until the server restarts.
	f.awaitValue("north-1", "SELECT variable_value <> '"+before+"' FROM information_schema.GLOBAL_STATUS WHERE variable_name = 'binlog_snapshot_file'", "1")
	f.comeBack("north-2")
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2")
}
