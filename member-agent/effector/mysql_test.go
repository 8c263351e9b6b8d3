package effector_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/workload"
)

var mysqlPrograms = flag.String("mysql-programs", "", "the directory above bin of the MySQL under test, as test/mysql/programs.sh prints it")

// newMySQLs is newMariaDBs for MySQL. Creating and cloning a MySQL is slow, so each test has several steps.
func newMySQLs(t *testing.T, names ...string) *mariadbs {
	requireMySQL(t)
	return newSemisyncFleet(t, "mysql", *mysqlPrograms, names)
}

func requireMySQL(t *testing.T) {
	if *mysqlPrograms == "" {
		t.Skip("`make test-mysql` runs it")
	}
	inParallel(t)
}

// tagTransactions returns a statement that tags a session's GTIDs. It has no effect on MySQL 8.0.
func tagTransactions(tag string) string {
	return "SET gtid_next = 'AUTOMATIC' /*!80400 ':" + tag + "' */"
}

// awaitWrites returns when a client's transfer is acknowledged.
func (f *mariadbs) awaitWrites(name string) {
	f.t.Helper()
	wait(f.t, 3*time.Minute, name+" admits clients", func() bool { _, err := f.shown(name); return err == nil })
	f.transfers(name, 1)
}

func (f *mariadbs) requireApproval(name string, transactions int) {
	f.t.Helper()
	f.waitState(name, "Diverged")
	r := f.direct(name, agentv1.Verb_VERB_FOLLOW, time.Minute, nil)
	if r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE || !strings.Contains(r.GetMessage(), fmt.Sprintf("holds %d transactions", transactions)) {
		f.t.Fatalf("the result without an approval is %v", r)
	}
}

func TestWorkloadOnMySQL(t *testing.T) {
	testWorkload(t, func(t *testing.T) databaseFamily {
		return newSemisyncFamily(newMySQLs(t, "north-1", "north-2", asynchronousReplica).form(asynchronousReplica), workload.MySQL)
	})
}

func TestMySQLFailsOverAndKeepsErrantTransactions(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2").form()
	t.Log("commits have not always waited, so nothing proves that the primary's last transactions were never acknowledged")
	must(t, f.root("north-1").Exec(t.Context(), setAsGuard+"rpl_semi_sync_source_enabled = OFF"))
	f.awaitValue("north-1", "@@rpl_semi_sync_source_enabled", "1")
	f.until("north-1", "early acknowledgements", func(o *agentv1.DatasetObservation) bool { return o.GetAnswers().GetEarly() > 0 })
	t.Log("the standby acknowledges transfers without applying them, and its relay log ends inside a transaction")
	must(t, f.root("north-2").Exec(t.Context(), "FLUSH TABLES WITH READ LOCK"))
	f.transfers("north-1", 20)
	must(t, f.client("north-1").Exec(t.Context(), "INSERT INTO ledger.transfer VALUES (-1)"))
	f.powerOff("north-2")
	relayLogs, _ := filepath.Glob(f.volume("north-2", "data", "relay.0*"))
	info, err := os.Stat(slices.Max(relayLogs))
	must(t, err)
	must(t, os.Truncate(slices.Max(relayLogs), info.Size()-5))

	t.Log("KILL does not end a commit's wait")
	answer, client := f.stuck("north-1", ""), f.client("north-1")
	id := f.value("north-1", "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'INSERT%'")
	must(t, client.All(t.Context(), "KILL QUERY "+id, "KILL "+id))
	if <-answer == nil {
		t.Fatal("a commit was acknowledged without its standby")
	}
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state LIKE '%semi-sync%' AND time > 1", "1")
	if ids, err := f.shown("north-1"); err != nil || len(ids) != 21 {
		t.Fatalf("while the commit waits, clients read %v (%v)", ids, err)
	}
	f.powerOff("north-1")
	f.comeBack("north-2")
	t.Logf("promoted in %d ms", f.failOver("north-2").GetElapsedMillis())
	f.transfers("north-2", 5)
	f.agree("north-2")
	f.comeBack("north-1")
	f.requireApproval("north-1", 2)

	t.Log("a crash during the approved clone leaves the errant transactions in place")
	f.crashDuringClone("north-1")
	f.requireApproval("north-1", 2)
	binlogs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
	f.direct("north-1", agentv1.Verb_VERB_DISCARD, 3*time.Minute, nil)
	f.waitState("north-1", "Streaming")
	f.agree("north-2", "north-1")
	f.keptAside("north-1", "data-*/"+filepath.Base(slices.Max(binlogs)))
	f.keptAside("north-1", "data-*/ledger/transfer.ibd")

	t.Log("an administrator's write on a replica is errant, too")
	must(t, f.root("north-1").All(t.Context(), "SET GLOBAL super_read_only = OFF", "INSERT INTO ledger.transfer VALUES (-2)"))
	f.requireApproval("north-1", 1)
}

// crashDuringClone approves a clone, and cuts the power when its first file arrives.
func (f *mariadbs) crashDuringClone(name string) {
	var directive sync.WaitGroup
	directive.Go(func() { f.direct(name, agentv1.Verb_VERB_DISCARD, time.Minute, nil) })
	wait(f.t, 2*time.Minute, "the clone writes files", func() bool {
		files, _ := filepath.Glob(f.volume(name, "tripod", "clone-recipient", "cloned", "ibdata1*"))
		return len(files) > 0
	})
	f.powerOff(name)
	directive.Wait()
	f.comeBack(name)
}

func TestMySQLWaitsForItsStandbyAlone(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2", "south-1").form("south-1")
	t.Log("the asynchronous replica acknowledges nothing until it replaces the standby")
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	f.awaitValue("south-1", "SELECT count(*) FROM ledger.transfer", "1")
	if got := f.value("north-1", "SELECT count(*) FROM ledger.transfer"); got != "0" || len(answer) > 0 {
		t.Fatalf("the commit has ended, and the primary shows %s transfers", got)
	}
	rotated := make(chan error, 1)
	go func() { rotated <- f.root("north-1").Exec(t.Context(), "FLUSH BINARY LOGS") }() // it waits for the commit, and locks the binlog
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info LIKE 'FLUSH%'", "1")
	f.awaits("south-1")
	must(t, errors.Join(<-answer, <-rotated))

	t.Log("a waiting account statement blocks logins, so the primary restarts and refuses clients")
	f.powerOff("south-1")
	root := f.root("north-1")
	go func() { answer <- root.Exec(t.Context(), "CREATE USER blocker") }()
	wait(t, 2*time.Minute, "the primary has restarted", func() bool {
		_ = f.value("north-1", "1") // a login, as the standby would attempt it
		return slices.Equal(f.observed("north-1").GetClientsAwait(), []string{"south-1"})
	})
	if _, err := f.shown("north-1"); err == nil || <-answer == nil {
		t.Fatal("a client was served before the standby had the binlog")
	}
	f.comeBack("south-1")
	f.awaitWrites("north-1")

	t.Log("a replica whose binlog was purged is cloned without an approval")
	f.agree("north-1", "south-1")
	binlogs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
	must(t, root.Exec(t.Context(), "PURGE BINARY LOGS TO ?", filepath.Base(slices.Max(binlogs))))
	f.comeBack("north-2")
	wait(t, 3*time.Minute, "north-2 has the transfers", func() bool { ids, _ := f.shown("north-2"); return len(ids) == 2 })

	t.Log("the primary is killed when its lease expires")
	ended := f.busy("north-1")
	f.silence("north-1", true)
	ended()
	t.Logf("promoted in %d ms", f.failOver("south-1").GetElapsedMillis())
	f.agree("south-1")
}

// writeAsAdministrator runs one endless write statement, and makes transfers over sessions that reconnect.
func (f *mariadbs) writeAsAdministrator(name string) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var sessions sync.WaitGroup
	root := f.root(name)
	sessions.Go(func() { _ = root.Exec(ctx, "INSERT INTO ledger.transfer SELECT -1 - SLEEP(3600)") })
	sessions.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-tick {
			_ = f.transfer(ctx, root, "")
		}
	})
	f.awaitValue(name, "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state = 'User sleep'", "1")
	return func() { cancel(); sessions.Wait() }
}

func TestMySQLPlannedOperations(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2").form()
	client := f.client("north-1")
	if err := client.Exec(t.Context(), "CREATE TABLE ledger.legacy (id int) ENGINE = MyISAM"); !strings.Contains(fmt.Sprint(err), "disabled") {
		t.Errorf("creating a MyISAM table returned %v", err)
	}
	must(t, client.All(t.Context(), "CREATE TABLE ledger.runs (event varchar(9), server bigint)",
		"CREATE EVENT ledger.active ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ledger.runs VALUES ('on', @@GLOBAL.server_id)",
		"CREATE EVENT ledger.retired ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO ledger.runs VALUES ('off', @@GLOBAL.server_id)"))
	must(t, client.Exec(t.Context(), "CREATE EVENT ledger.unknown ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DO 1"))
	f.awaitValue("north-1", "SELECT count(*) FROM tripod.events", "3")
	must(t, client.Exec(t.Context(), "DROP EVENT ledger.unknown"))
	t.Log("a rollout validates parameters and restarts the standby")
	f.setParameters(map[string]string{"collation_server": "utf8mb4_nope", "max_connections": "50"})
	f.awaitCheck("north-2", "Settings", "Unknown collation")
	f.setParameters(map[string]string{"collation_server": "utf8mb4_0900_ai_ci"})
	f.must("north-2", agentv1.Verb_VERB_RESTART, nil)
	f.awaitValue("north-2", "@@max_connections", "50")
	for _, move := range [][2]string{{"north-1", "north-2"}, {"north-2", "north-1"}} {
		t.Log("switchover to", move[1])
		ended, stop := f.busy(move[0]), f.writeAsAdministrator(move[0])
		f.switchOver(move[0], move[1])
		ended()
		stop()
		f.agree(move[1], move[0])
		f.awaitValue(move[0], "SELECT count(*) FROM tripod.awaited", "0")
		f.awaitValue(move[1], "SELECT group_concat(DISTINCT event) FROM ledger.runs WHERE server = @@GLOBAL.server_id", "on")
	}
	t.Log("preflight checks and password rotation")
	for _, check := range []string{"Settings", "Guard", "Room", "Credentials", "Connections", "Version", "TimeZones", "Engines", "DefaultCollation", "Events"} {
		f.awaitCheck("north-1", check, "")
	}
	f.rotatesPasswords()
	f.awaitValue("north-2", "@@super_read_only", "1")

	t.Log("a session that gets past the module and switches off semi-synchronous replication is reported")
	if answers := f.observed("north-1").GetAnswers(); answers.GetEarly() > 0 {
		t.Errorf("planned operations were reported as %v", answers)
	}
	must(t, f.root("north-1").Exec(t.Context(), setAsGuard+"rpl_semi_sync_source_enabled = OFF"))
	f.until("north-1", "early acknowledgements", func(o *agentv1.DatasetObservation) bool { return o.GetAnswers().GetEarly() > 0 })
}

func TestMySQLIsVerifiedDrilledAndDiagnosed(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2")
	f.setParameters(map[string]string{"replica_parallel_workers": "16", "max_connections": "80"}) // the workload also logs in as root
	f.form()
	must(t, f.root("north-1").All(t.Context(), tagTransactions("verified"), server.Mark))
	admin := newSemisyncFamily(f, workload.MySQL).admin
	r := &verifyRig{fleet: f.fleet, mariadb: true, db: admin("north-1")}
	defer r.db.Close()
	r.run(r.db, "CREATE TABLE keyed (id int PRIMARY KEY, n int, note json)", "CREATE TABLE hot SELECT 1 AS id, 0 AS n",
		"INSERT INTO keyed WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 900) SELECT i, 0, '[1]' FROM s",
		"CREATE TABLE keyless SELECT * FROM keyed")
	t.Log("verification of a busy primary, with and without a synchronous standby")
	r.db.SetMaxIdleConns(16)
	stop := r.startWorkload(slices.Repeat([]string{"UPDATE keyed SET n = n + 1 WHERE id = $n"}, 10)...)
	for _, standbys := range [][]string{{"north-2"}, nil} {
		f.awaits(standbys...)
		// The replica reconnects with another account, and its guard refuses a verification until then.
		f.awaitValue("north-2", "@@rpl_semi_sync_replica_enabled", fmt.Sprint(len(standbys)))
		reconnected := f.value("north-1", "UTC_TIMESTAMP(6)")
		f.awaitValue("north-1", "(SELECT max(at) > '"+reconnected+"' FROM tripod.standbys)", "1")
		for range 2 {
			r.requireEqual()
		}
		f.awaitValue("north-1", "@@rpl_semi_sync_source_enabled", fmt.Sprint(len(standbys)))
	}
	stop()
	unlogged := f.open(server.Login{Address: f.volume("north-2", "run", "mysql.sock"), Local: true, User: "root"})
	must(t, unlogged.All(t.Context(), "SET GLOBAL super_read_only = OFF", "UPDATE ledger.keyed SET note = '[2]' WHERE id = 800",
		"DELETE FROM ledger.keyless WHERE id = 800"))
	r.requireDifferences(r.compare(), map[string]string{"keyed": "id = 800", "keyless": ""})

	t.Log("drill")
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	if got := f.drill("north-2"); got.Tables != 4 || got.Rows != 900+899+1+1 {
		t.Errorf("the drill measured %+v", got)
	}
	f.checkServedClone("north-2")
	t.Log("hanging processes and a storage error")
	f.findsFaultsOfProcesses("north-1")
}
