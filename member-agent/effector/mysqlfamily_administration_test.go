package effector_test

import (
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// These tests do what database administrators do, behind the guard's back.

// newAdministeredPair returns a primary and its synchronous standby.
func newAdministeredPair(t *testing.T, driver string, guardFlags ...string) *mariadbs {
	programs := *mariadbPrograms
	if driver == server.Name {
		beyondCI(t)
	} else {
		requireMySQL(t)
		programs = *mysqlPrograms
	}
	return newSemisyncFleet(t, driver, programs, []string{"north-1", "north-2"}, guardFlags...).form()
}

// withoutModule is the guard's flag that leaves only its detection and repair.
const withoutModule = "--disable-mysql-module"

// forProduct adapts a statement in MariaDB's words to MySQL.
func (f *mariadbs) forProduct(statement string) string {
	if f.driver == server.Name {
		return statement
	}
	return strings.NewReplacer("MASTER TO", "REPLICATION SOURCE TO", "MASTER_", "SOURCE_", "_master_", "_source_").Replace(statement)
}

// requireRefusedPromotion gives north-2 the primary role, and fails unless its guard names the file that blocks the promotion.
func (f *mariadbs) requireRefusedPromotion(file string) {
	f.t.Helper()
	f.awaitCheck("north-2", "MissingTransactions", file)
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, 2*time.Minute, nil)
	if r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE || !strings.Contains(r.GetMessage(), file) {
		f.t.Fatalf("the promotion of a replica that lacks transactions ended with %v: %s", r.GetOutcome(), r.GetMessage())
	}
}

func TestMariaDBUndoesBypassesWithoutTheModule(t *testing.T) { testUndoneBypasses(t, server.Name) }
func TestMySQLUndoesBypassesWithoutTheModule(t *testing.T)   { testUndoneBypasses(t, "mysql") }

func testUndoneBypasses(t *testing.T, driver string) {
	f, ctx := newAdministeredPair(t, driver, withoutModule), t.Context()
	root := f.root("north-1")
	f.awaitCheck("north-1", "CommitModule", withoutModule)
	f.awaitCheck("north-2", "CommitModule", withoutModule)
	t.Log("the guard restores the settings that durability depends on")
	durability := f.forProduct("concat_ws(' ', @@sync_binlog, @@innodb_flush_log_at_trx_commit, @@rpl_semi_sync_master_timeout)")
	want := f.value("north-1", durability)
	must(t, root.Exec(ctx, f.forProduct("SET GLOBAL sync_binlog = 0, GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL rpl_semi_sync_master_timeout = 60000")))
	f.awaitValue("north-1", durability, want)
	f.awaitCheck("north-1", "ManagedSettings", "sync_binlog")

	t.Log("an asynchronous replica of the user's is left alone")
	own := f.attachOwnReplica()
	f.transfers("north-1", 2)
	own.awaitTransfers(2)
	if answers := f.observed("north-1").GetAnswers(); answers.GetEarly() > 0 {
		t.Fatalf("an asynchronous replica was reported as %v", answers)
	}

	t.Log("a semi-synchronous one is locked out, on every server")
	release := f.exhaustRootConnections("north-1")
	must(t, own.All(ctx, "STOP REPLICA", own.acknowledge+"ON", "START REPLICA"))
	f.awaitCheck("north-1", "ForeignReplicas", "reports@")
	release()
	f.until("north-1", "the zero-loss claim is withdrawn", func(o *agentv1.DatasetObservation) bool {
		return o.GetAnswers().GetEarly() > 0 && !o.GetAnswers().GetEnforced()
	})
	const mayReplicate = "SELECT repl_slave_priv FROM mysql.user WHERE user = 'reports'"
	f.awaitValue("north-2", mayReplicate, "N")
	must(t, own.Exec(ctx, "STOP REPLICA"))
	must(t, root.Exec(ctx, "GRANT REPLICATION SLAVE ON *.* TO reports"))

	t.Log("a switchover leaves the accounts equal, although the standby's reports are late")
	must(t, f.root("north-1").Exec(ctx, "LOCK TABLES tripod.standbys READ"))
	f.awaitValue("north-1", "SELECT max(at) < UTC_TIMESTAMP(6) - INTERVAL 1 SECOND FROM tripod.standbys", "1")
	must(t, own.Exec(ctx, "START REPLICA"))
	f.awaitValue("north-1", mayReplicate, "N")
	must(t, own.All(ctx, "STOP REPLICA", own.acknowledge+"OFF"))
	f.switchOver("north-1", "north-2")
	if former, current := f.value("north-1", mayReplicate), f.value("north-2", mayReplicate); former != current {
		t.Fatalf("the permission to replicate is %s on the former primary, and %s on the new one", former, current)
	}
	f.switchOver("north-2", "north-1")
	must(t, own.Exec(ctx, "START REPLICA"))

	t.Log("commits wait for the standby, also after an administrator has switched that off")
	must(t, root.Exec(ctx, f.forProduct("SET GLOBAL rpl_semi_sync_master_enabled = OFF")))
	f.awaitValue("north-1", f.forProduct("@@rpl_semi_sync_master_enabled + 0"), "1")
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	own.awaitTransfers(3)
	if len(answer) > 0 {
		t.Fatalf("the commit ended without the standby: %v", <-answer)
	}
	f.powerOff("north-1")
	<-answer
}

// ownReplica is a user's replica of north-1, which Tripod does not manage.
type ownReplica struct {
	*server.Client
	t *testing.T
	// acknowledge is the statement that switches semi-synchronous replication, without its value.
	acknowledge string
}

// attachOwnReplica starts an asynchronous replica with the account reports.
func (f *mariadbs) attachOwnReplica() ownReplica {
	t, ctx, root := f.t, f.t.Context(), f.root("north-1")
	myCnf := "server-id=77\ninnodb-buffer-pool-size=32M\nreplicate-wild-do-table=ledger.%\n"
	own := ownReplica{t: t, acknowledge: "SET GLOBAL rpl_semi_sync_slave_enabled = "}
	if f.driver != server.Name {
		myCnf += "gtid-mode=ON\nenforce-gtid-consistency=ON\nplugin-load-add=semisync_replica.so"
		own.acknowledge = "SET GLOBAL rpl_semi_sync_replica_enabled = "
	}
	own.Client = newTakeoverRig(t, f.driver, imageLayout{"official", "data", myCnf}).startOriginal("north-1").root
	must(t, root.All(ctx, "CREATE USER reports IDENTIFIED BY 'reports'", "GRANT REPLICATION SLAVE ON *.* TO reports"))
	binlogs, err := root.Rows(ctx, "SHOW BINARY LOGS")
	must(t, err)
	end := binlogs[len(binlogs)-1]
	host, port, _ := net.SplitHostPort(f.centers["north-1"].address)
	must(t, own.All(ctx, "CREATE TABLE ledger.transfer (id int PRIMARY KEY)", f.forProduct(fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = '%s', MASTER_PORT = %s,
		MASTER_USER = 'reports', MASTER_PASSWORD = 'reports', MASTER_SSL = 1, MASTER_CONNECT_RETRY = 1, MASTER_LOG_FILE = '%s', MASTER_LOG_POS = %s`,
		host, port, end["Log_name"], end["File_size"])), "START REPLICA"))
	return own
}

func (own ownReplica) awaitTransfers(count int64) {
	wait(own.t, time.Minute, "the user's replica has the transfers", func() bool {
		row, _ := own.Row(own.t.Context(), "SELECT count(*) AS n FROM ledger.transfer")
		return row.Int("n") == count
	})
}

// exhaustRootConnections opens sessions until MySQL refuses the account that the guard uses. MariaDB has no limit for root.
func (f *mariadbs) exhaustRootConnections(name string) (release func()) {
	const tooManyUserConnections = 1203
	if f.driver == server.Name {
		return func() {}
	}
	root := f.root(name)
	var sessions []*sql.Conn
	for {
		session, err := root.Session(f.t.Context())
		if server.ErrorNumber(err) == tooManyUserConnections {
			break
		}
		must(f.t, err)
		sessions = append(sessions, session)
	}
	return func() {
		for _, session := range sessions {
			must(f.t, session.Close())
		}
		root.Close()
	}
}

// blockApplier leaves a reader's transaction open on the standby, alters a table that it has read, and makes 20 transfers.
func (f *mariadbs) blockApplier(primary, standby string, reader *server.Client) {
	c, table := f.client(primary), fmt.Sprint("ledger.report", f.epoch)
	must(f.t, c.Exec(f.t.Context(), "CREATE TABLE "+table+" (id int PRIMARY KEY)"))
	f.awaitValue(standby, "SELECT count(*) FROM "+table, "0")
	must(f.t, reader.All(f.t.Context(), "BEGIN", "SELECT * FROM "+table))
	must(f.t, c.Exec(f.t.Context(), "ALTER TABLE "+table+" ADD n int"))
	f.transfers(primary, 20)
}

func TestMariaDBPromotesDespiteReadersAndAStoppedApplier(t *testing.T) {
	testBlockedApplier(t, server.Name)
}
func TestMySQLPromotesDespiteReadersAndAStoppedApplier(t *testing.T) { testBlockedApplier(t, "mysql") }

func testBlockedApplier(t *testing.T, driver string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	t.Log("an application's idle transaction holds a metadata lock")
	f.blockApplier("north-1", "north-2", f.client("north-2"))
	f.must("north-1", agentv1.Verb_VERB_CLOSE, nil)
	f.failOver("north-2")
	f.agree("north-2")

	t.Log("an administrator has stopped the SQL thread, and holds a global read lock")
	f.waitState("north-1", "Streaming")
	f.awaits("north-1")
	f.commit(func() { f.mayReturnTo = "nobody" }) // the agent does not restart a replica that has no primary
	must(t, f.root("north-1").All(ctx, "STOP REPLICA SQL_THREAD", "FLUSH TABLES WITH READ LOCK"))
	f.transfers("north-2", 5)
	start := f.value("north-1", "@@GLOBAL.server_id")
	f.powerOff("north-2")
	f.failOver("north-1")
	f.agree("north-1")
	if f.value("north-1", "@@GLOBAL.server_id") != start { // each start has a new ID
		t.Error("the promotion needed a restart")
	}
}

func TestMariaDBRefusesToPromoteAStandbyWhosePositionWentBack(t *testing.T) {
	testPositionGoesBack(t, server.Name, "STOP SLAVE", "START SLAVE")
}

func TestMySQLRefusesToPromoteAStandbyWhosePositionWentBack(t *testing.T) {
	testPositionGoesBack(t, "mysql", "STOP REPLICA", "RESET REPLICA")
}

func testPositionGoesBack(t *testing.T, driver string, statements ...string) {
	f, ctx := newAdministeredPair(t, driver, withoutModule), t.Context()
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	f.commit(func() { f.mayReturnTo = "nobody" }) // the agent does not restart a replica that has no primary
	root := f.root("north-2")
	must(t, root.Exec(ctx, "STOP REPLICA SQL_THREAD"))
	f.transfers("north-1", 20)
	// The guard polls the position as often as it reports to the primary.
	for range 2 {
		f.awaitValue("north-1", "SELECT at > '"+f.value("north-1", "UTC_TIMESTAMP(6)")+"' FROM tripod.standbys WHERE cluster = 'north-2'", "1")
	}
	f.powerOff("north-1")
	must(t, root.All(ctx, statements...))
	file := f.volume("north-2", "data", "tripod.lost-transactions")
	f.requireRefusedPromotion(file)
	t.Log("the refusal survives a restart, and an operator can accept the loss")
	f.cutPower("north-2")
	f.comeBack("north-2")
	f.requireRefusedPromotion(file)
	must(t, os.Remove(file))
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.transfers("north-2", 1)
	f.awaitCheck("north-2", "MissingTransactions", "")
	t.Log("the former primary keeps the acknowledged transfers")
	f.commit(func() { f.mayReturnTo = "" })
	f.comeBack("north-1")
	f.requireApproval("north-1", 20)
}

func TestMySQLRejoinsAFormerPrimaryWhoseExtraCommitWasNeverAcknowledged(t *testing.T) {
	f := newAdministeredPair(t, "mysql")
	f.transfers("north-1", 3)
	f.cutPower("north-2")
	answer := f.stuck("north-1", "")
	f.cutPower("north-1")
	if <-answer == nil {
		t.Fatal("a commit was acknowledged without its standby")
	}
	binlogs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
	f.comeBack("north-2")
	f.failOver("north-2")
	f.transfers("north-2", 1)
	f.comeBack("north-1")
	f.until("north-1", "it streams", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
	f.agree("north-2", "north-1")
	f.keptAside("north-1", filepath.Base(slices.Max(binlogs)))
}

// dumpAnotherMySQL returns a dump with mysqldump's defaults, which turns off the binlog and sets gtid_purged. It has three rows in ledger.archive.
func (f *mariadbs) dumpAnotherMySQL() []byte {
	t, ctx := f.t, f.t.Context()
	rig := newTakeoverRig(t, "mysql", imageLayout{"official", "data", "gtid-mode=ON\nenforce-gtid-consistency=ON\ninnodb-buffer-pool-size=32M"})
	old := rig.startOriginal("north-1")
	must(t, old.root.All(ctx, "CREATE TABLE ledger.archive (id int PRIMARY KEY)", "INSERT INTO ledger.archive VALUES (1), (2), (3)"))
	dump, err := exec.Command(filepath.Join(f.programs, "bin", "mysqldump"), "--no-defaults", "-uroot", "-p"+originalRootPassword,
		"-S", filepath.Join(rig.centers["north-1"].dir, "run", "mysqld.sock"), "ledger").Output()
	must(t, err)
	old.kill()
	return dump
}

func (f *mariadbs) mysqlShell(name string) *exec.Cmd {
	return exec.Command(filepath.Join(f.programs, "bin", "mysql"), "--no-defaults", "-uroot", "-S", f.volume(name, "run", "mysql.sock"), "ledger")
}

func TestMySQLReclonesItsStandbyAfterADumpWasRestoredWithoutTheModule(t *testing.T) {
	f, ctx := newAdministeredPair(t, "mysql", withoutModule), t.Context()
	dump := f.dumpAnotherMySQL()

	t.Log("while the dump is being loaded, the standby acknowledges commits but is no failover target")
	load := f.mysqlShell("north-1")
	input, err := load.StdinPipe()
	must(t, err)
	must(t, load.Start())
	defer input.Close()
	rows := strings.Index(string(dump), "INSERT INTO")
	_, err = input.Write(dump[:rows])
	must(t, err)
	f.awaitCheck("north-2", "MissingTransactions", "tripod.unlogged-transactions")
	f.transfers("north-1", 3)
	_, err = input.Write(dump[rows:])
	must(t, err)
	must(t, input.Close())
	must(t, load.Wait())

	t.Log("the standby is re-cloned, and a switchover closes at gtid_executed")
	wait(t, 5*time.Minute, "north-2 has the dump", func() bool {
		return f.value("north-2", "SELECT count(*) FROM ledger.archive") == "3" && slices.Contains(f.observed("north-1").GetCaughtUp(), "north-2") &&
			f.observed("north-2").GetState() == "Streaming"
	})
	f.awaitCheck("north-2", "MissingTransactions", "")
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2")
	executed := f.observed("north-2").GetPositionBytes()
	must(t, f.root("north-1").Exec(ctx, "SET GLOBAL gtid_purged = '+11111111-1111-1111-1111-111111111111:1-1000'"))
	if closed := f.must("north-1", agentv1.Verb_VERB_CLOSE, nil).GetObservation().GetPositionBytes(); closed < executed+1000 {
		t.Errorf("the primary closed at %d, which lacks the 1000 GTIDs that were added at %d", closed, executed)
	}
}

// Administrators run long DDL in another domain, so that replicas apply it in parallel.
func TestMariaDBRestartsFailsOverAndClonesWithSeveralGTIDDomains(t *testing.T) {
	f, ctx := newAdministeredPair(t, server.Name), t.Context()
	domain := f.value("north-1", "@@gtid_domain_id")
	must(t, f.root("north-1").All(ctx, "SET SESSION gtid_domain_id = 1", "ALTER TABLE ledger.transfer ADD INDEX again (id)", "CREATE TABLE ledger.side (id int)"))
	f.transfers("north-1", 1)
	f.cutPower("north-1")
	f.comeBack("north-1")
	f.awaitWrites("north-1")
	f.awaitChecked("north-2")

	t.Log("the standby crashes with unapplied transactions of two domains")
	f.agree("north-1", "north-2")
	must(t, f.root("north-2").Exec(ctx, "FLUSH TABLES WITH READ LOCK"))
	f.transfers("north-1", 2)
	must(t, f.root("north-1").All(ctx, "SET SESSION gtid_domain_id = 2", "INSERT INTO ledger.side VALUES (1)"))
	position := f.value("north-1", "@@gtid_binlog_pos")
	f.cutPower("north-2")
	f.cutPower("north-1")
	f.comeBack("north-2")
	f.failOver("north-2")
	f.agree("north-2")
	if got, want := f.value("north-2", "concat(@@gtid_domain_id, ' ', @@gtid_binlog_pos)"), domain+" "+position; got != want {
		t.Fatalf("the new primary's domain and position are %s, want %s", got, want)
	}

	t.Log("a clone and a switchover")
	f.replaceVolume("north-1")
	f.awaits("north-1")
	f.switchOver("north-2", "north-1")
	f.awaitValue("north-1", "SELECT count(*) FROM ledger.side", "1")

	t.Log("a write on the standby is errant in any domain")
	must(t, f.root("north-2").All(ctx, "SET SESSION gtid_domain_id = 3", "INSERT INTO ledger.side VALUES (2)"))
	f.requireApproval("north-2", 1)
}

// replaceVolume gives a replica an empty volume, and returns when its clone streams.
func (f *mariadbs) replaceVolume(name string) {
	f.t.Helper()
	f.emptyVolume(name)
	f.comeBack(name)
	f.until(name, "its clone streams", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
}

func (f *mariadbs) emptyVolume(name string) {
	f.t.Helper()
	f.cutPower(name)
	f.eraseVolume(name)
}

func TestMariaDBRepairsAHarmlessErrantTransaction(t *testing.T) {
	testErrantTransactions(t, server.Name)
}
func TestMySQLRepairsAHarmlessErrantTransaction(t *testing.T) { testErrantTransactions(t, "mysql") }

// inMainDomain makes a session on a MariaDB replica log in the primary's GTID domain.
const inMainDomain = "SET SESSION gtid_domain_id = @@gtid_domain_id + 1"

// A reader keeps the applier inside the schema change while the administrator's statement is logged.
func TestMariaDBPromotesAStandbyThatWasFlushedDuringASchemaChange(t *testing.T) {
	f, ctx := newAdministeredPair(t, server.Name), t.Context()
	const change = "ALTER TABLE ledger.altered ADD COLUMN n int"
	must(t, f.client("north-1").Exec(ctx, "CREATE TABLE ledger.altered (id int PRIMARY KEY)"))
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	domain, reader := f.value("north-1", "@@gtid_domain_id"), f.root("north-2")
	must(t, reader.All(ctx, "BEGIN", "SELECT * FROM ledger.altered"))
	must(t, f.client("north-1").Exec(ctx, change))
	f.transfers("north-1", 3)
	f.awaitValue("north-2", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info = '"+change+"'", "1")
	f.powerOff("north-1")
	must(t, f.root("north-2").Exec(ctx, "FLUSH STATUS"))
	must(t, reader.Exec(ctx, "COMMIT"))
	early := f.client("north-2")
	must(t, early.Exec(ctx, "DO 1"))

	f.failOver("north-2")
	f.agree("north-2")
	f.awaitValue("north-2", "SELECT count(n) FROM ledger.altered", "0")
	row, err := early.Row(ctx, "SELECT @@gtid_domain_id AS domain") // it reconnects
	if err != nil || row["domain"] != domain {
		t.Errorf("a client of the former standby writes in the domain %q, want %s: %v", row["domain"], domain, err)
	}
	f.comeBack("north-1")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
}

func TestMariaDBPromotesAStandbyWhoseErrantTransactionBlocksItsRelayLog(t *testing.T) {
	for _, crashed := range []bool{false, true} {
		t.Run(fmt.Sprint("crashed=", crashed), func(t *testing.T) {
			f := newAdministeredPair(t, server.Name)
			f.transfers("north-1", 1)
			f.agree("north-1", "north-2")
			must(t, f.root("north-2").Exec(t.Context(), "STOP SLAVE SQL_THREAD"))
			f.transfers("north-1", 3)
			f.powerOff("north-1")
			must(t, f.root("north-2").All(t.Context(), inMainDomain, "FLUSH STATUS"))
			if crashed {
				f.cutPower("north-2")
				f.comeBack("north-2")
			}
			f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
			f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
			f.awaitValue("north-2", "SELECT count(*) FROM ledger.transfer", "4")
			f.comeBack("north-1")
			f.transfers("north-2", 1)
			f.agree("north-2", "north-1")
		})
	}
}

// Skipping the conflict leaves the same binlog as a FLUSH STATUS in the middle of the applier's group commit.
func TestMariaDBNeverPromotesAStandbyThatHasSkippedATransaction(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		t.Run(fmt.Sprint("restarted=", restarted), func(t *testing.T) {
			f := newAdministeredPair(t, server.Name)
			f.transfers("north-1", 1)
			f.agree("north-1", "north-2")
			must(t, f.root("north-2").Exec(t.Context(), "STOP SLAVE SQL_THREAD"))
			f.transfers("north-1", 3)
			f.powerOff("north-1")
			must(t, f.root("north-2").All(t.Context(), inMainDomain, "FLUSH STATUS", setAsGuard+"sql_slave_skip_counter = 1", "START SLAVE SQL_THREAD"))
			f.awaitValue("north-2", "SELECT count(*) FROM ledger.transfer", "3")
			if restarted {
				f.powerOff("north-2")
				f.comeBack("north-2")
			}
			f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
			if r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, 15*time.Second, nil); r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
				t.Fatal("the standby was promoted without an acknowledged transfer")
			}
			f.commit(func() { f.primary, f.epoch, f.syncSet = "north-1", 3, []string{"north-1"} })
			f.comeBack("north-1")
			f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
			f.awaitClone("north-2")
			f.agree("north-1", "north-2")
		})
	}
}

func testErrantTransactions(t *testing.T, driver string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	must(t, f.root("north-2").Exec(ctx, "FLUSH STATUS"))
	answer, client := make(chan error, 1), f.client("north-1")
	go func() { answer <- f.transfer(ctx, client, "") }()
	f.until("north-2", "it streams again, and names the statement", func(o *agentv1.DatasetObservation) bool {
		return o.GetState() == "Streaming" && strings.Contains(o.GetMessage(), "FLUSH STATUS")
	})
	must(t, <-answer)
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
	if clones := f.clones("north-2"); clones != 1 {
		t.Errorf("north-2 was cloned %d times, want only its first clone", clones)
	}
	f.switchOver("north-1", "north-2")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")

	t.Log("any other statement is named, and needs an approval")
	f.awaits()
	if driver != server.Name {
		must(t, f.root("north-1").Exec(ctx, "SET GLOBAL super_read_only = OFF"))
	}
	must(t, f.root("north-1").Exec(ctx, "CREATE USER backup IDENTIFIED BY 'secret'"))
	f.transfers("north-2", 1)
	f.requireApproval("north-1", 1)
	if message := f.observed("north-1").GetMessage(); !strings.Contains(message, "CREATE USER") || strings.Contains(message, "secret") {
		t.Errorf("the status says: %s", message)
	}
}
