package effector_test

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestMariaDBRestartsAStandbyThatABackupLocks(t *testing.T) { testLockedStart(t, server.Name) }
func TestMySQLRestartsAStandbyThatABackupLocks(t *testing.T)   { testLockedStart(t, "mysql") }

// testLockedStart lets a backup job reconnect to a crashed standby, and take its lock again before the relay log is applied.
func testLockedStart(t *testing.T, driver string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	lock := func() {
		wait(t, time.Minute, "the backup has its lock", func() bool { return f.root("north-2").Exec(ctx, "FLUSH TABLES WITH READ LOCK") == nil })
	}
	client := f.client("north-1")
	must(t, client.All(ctx, "CREATE TABLE ledger.backlog (id int PRIMARY KEY)", "INSERT INTO ledger.backlog VALUES (1)"))
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.backlog", "1")
	lock()
	for range 17 {
		must(t, client.Exec(ctx, "INSERT INTO ledger.backlog SELECT id + (SELECT max(id) FROM ledger.backlog) FROM ledger.backlog"))
	}

	f.crashServer("north-2")
	lock()
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.backlog", "131072")
	f.until("north-2", "it replicates again", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
	f.transfers("north-1", 1)
}

func TestMySQLStopsAStandbyThatABackupLocks(t *testing.T) {
	f := newAdministeredPair(t, "mysql")
	must(t, f.root("north-2").Exec(t.Context(), "FLUSH TABLES WITH READ LOCK"))
	must(t, f.root("north-1").Exec(t.Context(), "CREATE USER reports"))
	f.awaitValue("north-2", "SELECT count(*) FROM performance_schema.processlist WHERE state = 'Waiting for global read lock'", "1")
	f.must("north-2", agentv1.Verb_VERB_RESTART, nil)
	f.awaitCommit("north-1")
}

// An account statement that waits for the standby blocks every login, also that of the standby.
func TestMySQLRestartsAPrimaryWhileAnAdministratorCreatesAccounts(t *testing.T) {
	f := newAdministeredPair(t, "mysql")
	ctx, stop := context.WithCancel(t.Context())
	var administrator sync.WaitGroup
	defer func() { stop(); administrator.Wait() }()
	root := f.root("north-1")
	administrator.Go(func() {
		_ = retry.Poll(ctx, 5*time.Millisecond, func() (bool, error) {
			_ = root.Exec(ctx, "CREATE USER IF NOT EXISTS reports") // It fails while the server restarts.
			return false, nil
		})
	})
	f.crashServer("north-1")
	f.awaitCommit("north-1")
}

func (f *mariadbs) awaitCommit(name string) {
	f.t.Helper()
	client := f.client(name)
	wait(f.t, time.Minute, "a client commits", func() bool {
		ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
		defer cancel()
		return f.transfer(ctx, client, "") == nil
	})
}

// crashServer returns when the database's process has exited. The guard then restarts it.
func (f *mariadbs) crashServer(name string) {
	crashed := f.process(name, f.driver+"d")
	must(f.t, syscall.Kill(crashed, syscall.SIGKILL))
	wait(f.t, time.Minute, "the server has exited", func() bool { return f.process(name, f.driver+"d") != crashed })
}

func TestMariaDBReplicasReadPastAnEventThatACrashHasTorn(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t, "south-1")
	f.powerOff("south-1")
	f.transfers("north-1", 2)
	f.cutPower("north-1")
	binlogs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
	content, err := os.ReadFile(binlogs[len(binlogs)-1])
	must(t, err)
	const magic, partOfFirstEvent = 4, 40
	must(t, os.WriteFile(binlogs[len(binlogs)-1], append(content, content[magic:magic+partOfFirstEvent]...), 0))
	f.comeBack("north-1")
	f.comeBack("south-1")
	f.awaitCommit("north-1")
	f.agree("north-1", "south-1")
	if clones := f.clones("south-1"); clones != 1 {
		t.Errorf("south-1 was cloned %d times, want only its first clone", clones)
	}
}

func TestMySQLAppliesATransactionThatSpansRelayLogFilesAfterACrash(t *testing.T) {
	f := newAdministeredPair(t, "mysql")
	client, standby := f.client("north-1"), f.root("north-2")
	must(t, client.Exec(t.Context(), "CREATE TABLE ledger.large (filler text)"))
	must(t, standby.Exec(t.Context(), "STOP REPLICA SQL_THREAD"))
	ctx, stop := context.WithCancel(t.Context())
	var rotations sync.WaitGroup
	rotations.Go(func() {
		for ctx.Err() == nil {
			_ = standby.Exec(ctx, "FLUSH LOCAL RELAY LOGS") // The last one is cancelled.
		}
	})
	err := client.Exec(t.Context(), "INSERT INTO ledger.large WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 900) "+
		"SELECT repeat('x', 30000) FROM s")
	stop()
	rotations.Wait()
	must(t, err)
	f.cutPower("north-2")
	f.powerOff("north-1")
	relay, _ := filepath.Glob(f.volume("north-2", "data", "relay.0*"))
	if parts := slices.DeleteFunc(relay, func(path string) bool { info, _ := os.Stat(path); return info.Size() < 30000 }); len(parts) < 2 {
		t.Fatalf("the transaction is in the files %v, want several", parts)
	}
	f.comeBack("north-2")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.large", "900")
}

func TestMariaDBAcknowledgesNoAdministratorsWriteWhileItsPrimaryStarts(t *testing.T) {
	testWritesDuringAStart(t, server.Name, "")
}
func TestMariaDBAcknowledgesNoWriteOfAReadWriteSessionWhileItsPrimaryStarts(t *testing.T) {
	testWritesDuringAStart(t, server.Name, "SET SESSION TRANSACTION READ WRITE; ")
}
func TestMySQLAcknowledgesNoAdministratorsWriteWhileItsPrimaryStarts(t *testing.T) {
	testWritesDuringAStart(t, "mysql", "SET SESSION TRANSACTION READ WRITE; ")
}

func testWritesDuringAStart(t *testing.T, driver, preamble string) {
	f := newAdministeredPair(t, driver)
	f.transfers("north-1", 1)
	f.powerOff("north-2")
	f.powerOff("north-1")
	config := mysql.NewConfig() // f.root would add the session settings of Tripod
	config.User, config.Net, config.Addr, config.Logger = "root", "unix", f.volume("north-1", "run", f.driver+".sock"), &mysql.NopLogger{}
	config.MultiStatements = true
	connector, err := mysql.NewConnector(config)
	must(t, err)
	root, acknowledged := sql.OpenDB(connector), make(chan struct{})
	defer root.Close()
	go func() {
		if retry.Poll(t.Context(), time.Millisecond, func() (bool, error) {
			_, err := root.ExecContext(t.Context(), preamble+"CREATE TABLE IF NOT EXISTS ledger.early (id int PRIMARY KEY)")
			return err == nil, nil
		}) == nil {
			close(acknowledged)
		}
	}()
	isAcknowledged := func() bool {
		select {
		case <-acknowledged:
			return true
		default:
			return false
		}
	}
	f.comeBack("north-1")
	watcher := f.root("north-1")
	wait(t, time.Minute, "a commit waits for the standby", func() bool {
		row, _ := watcher.Row(t.Context(), "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'")
		return row.Int("Value") > 0
	})
	if isAcknowledged() {
		t.Fatal("the statement was acknowledged while the standby was down")
	}
	f.comeBack("north-2")
	wait(t, 2*time.Minute, "the statement is acknowledged", isAcknowledged)
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.early", "0")
}
