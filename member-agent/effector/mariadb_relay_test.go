package effector_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// unapplied has the standby acknowledge statements that it cannot apply yet, and cuts its power.
func (f *mariadbs) unapplied(statements ...string) {
	f.t.Helper()
	f.agree("north-1", "north-2")
	must(f.t, f.root("north-2").Exec(f.t.Context(), "FLUSH TABLES WITH READ LOCK"))
	must(f.t, f.client("north-1").All(f.t.Context(), statements...))
	f.powerOff("north-2")
}

// A SQL client commits CREATE TABLE ... SELECT as two transactions, and the first session that opens
// a MEMORY table logs a TRUNCATE. Either would use up the GTID of the next transaction. The row that
// is deleted from the MEMORY table is gone after the restart.
func TestMariaDBAppliesEveryTransactionOfItsRelayLogAfterARestart(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	must(t, f.client("north-1").All(t.Context(), "CREATE TABLE ledger.cache (id int PRIMARY KEY) ENGINE = MEMORY", "INSERT INTO ledger.cache VALUES (0)"))
	f.transfers("north-1", 2)
	f.unapplied("CREATE TABLE ledger.report AS SELECT * FROM ledger.transfer", "INSERT INTO ledger.transfer VALUES (-1)",
		"INSERT INTO ledger.cache VALUES (1)", "DELETE FROM ledger.cache WHERE id = 0", "INSERT INTO ledger.transfer VALUES (-2)",
		"CREATE TABLE ledger.last AS SELECT * FROM ledger.transfer")
	history := f.value("north-1", "@@gtid_binlog_state")
	f.powerOff("north-1") // so nothing can come from anywhere but the relay log

	f.comeBack("north-2")
	f.failOver("north-2")
	for query, want := range map[string]string{
		"@@gtid_binlog_state": history, "SELECT group_concat(id ORDER BY id) FROM ledger.transfer": "-2,-1,1,2",
		"SELECT count(*) FROM ledger.report": "2", "SELECT count(*) FROM ledger.last": "4",
	} {
		if got := f.value("north-2", query); got != want {
			t.Errorf("%s is %s, want %s", query, got, want)
		}
	}
}

// A crash can take rows out of a MyISAM table. The InnoDB commit behind the change of such a row was acknowledged.
func TestMariaDBPromotesAStandbyThatLacksAMyISAMRow(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	primary, standby := f.client("north-1"), f.root("north-2")
	must(t, primary.All(t.Context(), "CREATE TABLE ledger.visits (id int PRIMARY KEY, n int) ENGINE = MyISAM", "INSERT INTO ledger.visits VALUES (1, 0), (2, 0)"))
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.visits", "2")
	f.commit(func() { f.mayReturnTo = "nobody" }) // the agent does not restart a replica that has no primary
	must(t, standby.All(t.Context(), setUnlogged, "DELETE FROM ledger.visits WHERE id = 2", "FLUSH TABLES WITH READ LOCK"))
	must(t, primary.Exec(t.Context(), "UPDATE ledger.visits SET n = 1"))
	f.transfers("north-1", 3)
	f.powerOff("north-1")

	f.failOver("north-2")
	f.transfers("north-2", 1)
	f.agree("north-2")
	if mode := f.value("north-2", "@@slave_exec_mode"); mode != "STRICT" {
		t.Errorf("slave_exec_mode stays %s", mode)
	}
}

func (f *mariadbs) awaitClone(name string) {
	f.t.Helper()
	wait(f.t, 2*time.Minute, name+" was cloned again and streams", func() bool {
		o := f.observed(name)
		return o.GetState() == "Streaming" && strings.Contains(o.GetMessage(), "cloned again to repair a replication error")
	})
}

// The clone is made while commits wait for this standby, from a primary with views that
// mariadb-dump fails on, and with FLOAT values that it rounds.
func TestMariaDBClonesAStandbyThatCannotApplyATransaction(t *testing.T) {
	beyondCI(t)
	forEachCloneMethod(t, testCloneAfterApplyFailure)
}

func testCloneAfterApplyFailure(t *testing.T, f *mariadbs, _ bool) {
	must(t, f.client("north-1").All(t.Context(), "CREATE TABLE ledger.c (a int PRIMARY KEY, b int)", "INSERT INTO ledger.c VALUES (20, 0)",
		"CREATE ALGORITHM = MERGE VIEW ledger.`stale ü.v` AS SELECT a, b, 'it''s \\\\ 账\\n' AS text FROM ledger.c WHERE a > 0 WITH CHECK OPTION",
		"ALTER TABLE ledger.c DROP b",
		"CREATE FUNCTION ledger.twice (n int) RETURNS int DETERMINISTIC RETURN 2 * n",
		"CREATE SQL SECURITY INVOKER VIEW ledger.calls AS SELECT ledger.twice(a) AS n FROM ledger.c",
		"CREATE VIEW ledger.above AS SELECT n + 2 AS n FROM ledger.calls",
		"CREATE SEQUENCE ledger.numbers", "CREATE TABLE ledger.numbered (id int DEFAULT nextval(ledger.numbers))", "INSERT INTO ledger.numbered VALUES ()",
		"CREATE TABLE ledger.`rates ü` (rate float, twice float AS (2 * rate / 4), fixed float(12, 2)) WITH SYSTEM VERSIONING",
		"INSERT INTO ledger.`rates ü` (rate, fixed) VALUES (16777215, 1234567.89), (1234567.9, 0.1), (-3.40282346e38, NULL), (1.2345678e-30, 0)",
		"CREATE VIEW ledger.rates AS SELECT rate FROM ledger.`rates ü`"))
	must(t, f.root("north-1").All(t.Context(), setUnlogged, "CREATE USER local_only", "SET sql_log_bin = 1", "ALTER USER local_only IDENTIFIED BY 'x'"))
	f.waitState("north-2", "Copying")
	answer := f.stuck("north-1", "")
	f.awaitClone("north-2")
	must(t, <-answer)

	must(t, f.client("north-1").Exec(t.Context(), "ALTER TABLE ledger.c ADD b int"))
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	for _, query := range []string{"SELECT count(*) FROM mysql.user WHERE user = 'local_only'", "SELECT n FROM ledger.above",
		"SELECT group_concat(concat_ws(' ', CAST(rate AS DOUBLE), CAST(fixed AS DOUBLE)) ORDER BY rate) FROM ledger.`rates ü`",
		"SELECT hex(text) FROM ledger.`stale ü.v`",
		`SELECT group_concat(concat_ws('|', table_name, view_definition, check_option, is_updatable, definer, security_type, collation_connection, algorithm)
			ORDER BY table_name) FROM information_schema.VIEWS WHERE table_schema = 'ledger'`} {
		if want, got := f.value("north-1", query), f.value("north-2", query); got != want || strings.HasPrefix(want, "Error") {
			t.Errorf("%s\nthe primary answers %s\nthe clone answers   %s", query, want, got)
		}
	}
	if _, err := os.Stat(filepath.Join(f.centers["north-2"].dir, "volume", "tripod", "aside", "apply-failure", "ledger", "c.ibd")); err != nil {
		t.Errorf("the former data is not kept: %v", err)
	}
	if *wholeMariaDB {
		f.drill("north-2")
	}
}

// Each of these tables would make the applier of every new clone fail again.
func TestMariaDBClonesTablesWithoutTransactionsThatAreWrittenTo(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.awaits()
	c := f.client("north-1")
	must(t, c.All(t.Context(), "CREATE TABLE ledger.visits (id int AUTO_INCREMENT PRIMARY KEY) ENGINE = MyISAM",
		"CREATE TABLE ledger.cache (id int PRIMARY KEY, n int) ENGINE = MEMORY", "INSERT INTO ledger.cache VALUES (1, 0)"))
	f.awaitCheck("north-1", "Engines", "ledger.cache, ledger.visits")
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.cache", "1")
	f.restart("north-2")
	must(t, c.Exec(t.Context(), "UPDATE ledger.cache SET n = n + 1"))
	cloned := make(chan struct{})
	stop := sync.OnceFunc(func() { close(cloned) })
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for c.Exec(t.Context(), "INSERT INTO ledger.visits VALUES ()") == nil {
			select {
			case <-cloned:
				return
			case <-tick.C:
			}
		}
	})
	f.awaitClone("north-2")
	stop()
	writer.Wait()
	must(t, c.Exec(t.Context(), "UPDATE ledger.cache SET n = n + 1"))
	f.awaitValue("north-2", "SELECT n FROM ledger.cache", "2")
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.visits", f.value("north-1", "SELECT count(*) FROM ledger.visits"))
	if clones := strings.Count(f.guardLog("north-2"), "Copy"); clones != 2 {
		t.Errorf("north-2 was cloned %d times, want once at first and once again", clones)
	}
}

// The standby's own transaction has the sequence number of one that it has acknowledged.
func TestMariaDBNeitherPromotesNorDiscardsAStandbyWithATransactionOfItsOwn(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.agree("north-1", "north-2")
	must(t, f.root("north-2").All(t.Context(), inMainDomain, "INSERT INTO ledger.transfer VALUES (-1)"))
	f.transfers("north-1", 1)
	f.waitState("north-2", "Diverged")
	f.powerOff("north-1")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	if r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, time.Minute, nil); !strings.Contains(r.GetMessage(), "has a local transaction") &&
		!strings.Contains(r.GetMessage(), "out-of-order") {
		t.Fatalf("the promotion would lose an acknowledged transfer: %v", r)
	}
}

// The standby has two groups of commits, and its acknowledgements were lost. MariaDB does not send
// it those again, and writes no third group.
func TestMariaDBGoesOnWhenItsStandbyHasWhatItNeverAcknowledged(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.agree("north-1", "north-2")
	standby := f.root("north-2")
	reconnect := func(acknowledges string) {
		must(t, standby.All(t.Context(), "STOP SLAVE IO_THREAD", "SET GLOBAL rpl_semi_sync_slave_enabled = "+acknowledges, "START SLAVE IO_THREAD"))
	}
	// The guard learns of the standby's position by its reports, which this lock holds up.
	reports := f.root("north-1")
	must(t, reports.Exec(t.Context(), "LOCK TABLES tripod.standbys READ"))
	reconnect("OFF")
	first, second := f.stuck("north-1", ""), f.stuck("north-1", "")
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.transfer", "2")
	reconnect("ON")
	if len(first)+len(second) > 0 {
		t.Fatal("a commit was answered without an acknowledgement or a report")
	}
	reports.Close()
	wait(t, 30*time.Second, "both commits are answered", func() bool { return len(first)+len(second) == 2 })
	must(t, <-first)
	must(t, <-second)
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
}

// waitsWithLocks sends a statement, and returns when it has waited for the standby for some seconds.
func (f *mariadbs) waitsWithLocks(statement string) (answer chan error) {
	answer = make(chan error, 1)
	c := f.root("north-1")
	go func() { answer <- c.Exec(f.t.Context(), statement) }()
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for semi-sync%' AND time >= 5", "1")
	return answer
}

func TestMariaDBClonesItsStandbyAlthoughAStatementWithLocksWaitsForIt(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	must(t, f.client("north-1").Exec(t.Context(), "CREATE VIEW ledger.transfers AS SELECT id FROM ledger.transfer"))
	for _, statement := range []string{"ALTER TABLE ledger.transfer ADD INDEX again (id)", "CREATE USER auditor"} {
		f.powerOff("north-2")
		volume := filepath.Join(f.centers["north-2"].dir, "volume")
		must(t, errors.Join(os.RemoveAll(volume), os.Mkdir(volume, 0o755)))
		answer := f.waitsWithLocks(statement)
		f.comeBack("north-2")
		f.waitState("north-2", "Streaming")
		if <-answer == nil {
			t.Errorf("%s was answered before a standby had it", statement)
		}
		wait(t, time.Minute, "clients are let in", func() bool { _, err := f.shown("north-1"); return err == nil })
		f.transfers("north-1", 1)
		f.agree("north-1", "north-2")
	}
}

// Tripod's sessions would pile up behind the statement, until the standby found no free connection.
func TestMariaDBIsObservedWhileAnAccountStatementWaits(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t, "south-1")
	f.powerOff("north-2")
	answer := f.waitsWithLocks("CREATE USER auditor")
	f.until("north-1", "the primary runs, and south-1 reports to it", func(o *agentv1.DatasetObservation) bool {
		return o.GetState() == "Running" && slices.Equal(o.GetStreaming(), []string{"south-1"})
	})
	if blocked := f.value("north-1",
		"SELECT group_concat(info) FROM information_schema.PROCESSLIST WHERE user LIKE 'tripod%' AND command = 'Query' AND time >= 4"); blocked != "" {
		t.Errorf("these statements are blocked: %s", blocked)
	}
	f.comeBack("north-2")
	must(t, <-answer)
}

// crashInsideASchemaChange kills the primary when InnoDB has committed a new index that the binlog lacks.
func (f *mariadbs) crashInsideASchemaChange() {
	f.t.Helper()
	must(f.t, f.client("north-1").Exec(f.t.Context(), "CREATE TABLE ledger.altered (id int PRIMARY KEY, n int)"))
	f.crashBeforeTheBinlogHas("ALTER TABLE ledger.altered ADD INDEX late (n)")
}

// crashBeforeTheBinlogHas powers off the standby, and then the primary when a statement has taken effect.
// Two waiting groups of commits keep the statement out of the binlog.
func (f *mariadbs) crashBeforeTheBinlogHas(statement string) {
	f.t.Helper()
	c := f.client("north-1")
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	f.powerOff("north-2")
	before := f.value("north-1", "SELECT substring_index(@@gtid_binlog_pos, '-', -1) + 2")
	first, second := f.stuck("north-1", ""), f.stuck("north-1", "")
	f.awaitValue("north-1", "SELECT substring_index(@@gtid_binlog_pos, '-', -1)", before)
	third := make(chan error, 1)
	go func() { third <- c.Exec(f.t.Context(), statement) }()
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info = '"+statement+"' AND time_ms > 3000", "1")
	f.powerOff("north-1")
	if <-first == nil || <-second == nil || <-third == nil {
		f.t.Fatal("a commit was answered without its standby")
	}
}

const lateIndexes = "SELECT count(*) FROM information_schema.STATISTICS WHERE index_name = 'late'"

func TestMariaDBReplicatesASchemaChangeThatItsRecoveryCompletes(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.crashInsideASchemaChange()
	f.comeBack("north-1")
	f.comeBack("north-2")
	wait(t, 2*time.Minute, "clients are let in", func() bool { _, err := f.shown("north-1"); return err == nil })
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	f.awaitValue("north-2", lateIndexes, "1")
	logs, _ := filepath.Glob(filepath.Join(f.centers["north-2"].dir, "volume", "data", "binlog.0?????"))
	if !slices.ContainsFunc(logs, func(path string) bool {
		content, _ := os.ReadFile(path)
		return strings.Contains(string(content), "ADD INDEX late")
	}) {
		t.Error("the standby's binlog lacks the schema change, so a replica of the standby would miss it")
	}
}

func TestMariaDBClonesAFormerPrimaryWhoseRecoveryCompletesASchemaChange(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.crashInsideASchemaChange()
	f.comeBack("north-2")
	f.failOver("north-2")
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	if clones := f.clones("north-1"); clones != 1 {
		t.Errorf("north-1 was cloned %d times, want 1", clones)
	}
	f.keptAside("north-1", "binlog.0?????")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
	f.awaitValue("north-1", lateIndexes, "0")
}

// The standby has acknowledged transfers that follow the schema change in its relay log, and the primary never returns.
func TestMariaDBPromotesAStandbyWhoseRecoveryCompletesASchemaChange(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	const change = "ALTER TABLE ledger.altered ADD INDEX late (n)"
	must(t, f.client("north-1").Exec(t.Context(), "CREATE TABLE ledger.altered (id int PRIMARY KEY, n int)"))
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	f.blockBinlog("north-2")
	must(t, f.client("north-1").Exec(t.Context(), change))
	f.transfers("north-1", 3)
	f.awaitValue("north-2", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info = '"+change+"' AND time_ms > 3000", "1")
	f.powerOff("north-2")
	f.powerOff("north-1")
	must(t, os.Remove(f.volume("north-2", "data", "binlog.~rec~")))
	f.comeBack("north-2")
	f.failOver("north-2")
	if !strings.Contains(f.guardLog("north-2"), `"gtid"`) {
		t.Error("the standby's recovery has not logged the schema change, so the test proves nothing")
	}
	f.awaitValue("north-2", lateIndexes, "1")
	f.transfers("north-2", 1)
	f.agree("north-2")
}

// After a start, MariaDB logs a TRUNCATE for the first session that opens a MEMORY table. If that
// session were the dump's, it would wait for the standby that it is cloning.
func TestMariaDBClonesItsStandbyFromARestartedPrimaryWithAMemoryTable(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	must(t, f.client("north-1").All(t.Context(), "CREATE TABLE ledger.cache (id int PRIMARY KEY) ENGINE = MEMORY", "INSERT INTO ledger.cache VALUES (1)",
		"CREATE TABLE ledger.`缓存'``;` (id int PRIMARY KEY) ENGINE = MEMORY"))
	f.powerOff("north-2")
	f.eraseVolume("north-2")
	f.powerOff("north-1")
	f.comeBack("north-1")
	f.awaitValue("north-1", "@@rpl_semi_sync_master_enabled", "1")
	logs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
	content, err := os.ReadFile(logs[len(logs)-1])
	if truncated := strings.Count(string(content), "TRUNCATE"); err != nil || truncated != 2 {
		t.Fatalf("the restarted primary has logged %d TRUNCATE statements (%v), want one for each MEMORY table", truncated, err)
	}
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	wait(t, time.Minute, "clients are let in", func() bool { _, err := f.shown("north-1"); return err == nil })
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
}
