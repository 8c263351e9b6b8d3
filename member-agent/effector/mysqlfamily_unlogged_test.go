package effector_test

import (
	"bytes"
	"fmt"
	"testing"

	"tripod.dev/tripod/internal/mysql/server"
)

// These tests try to keep a write out of the binlog, or to make a replica skip one. The guard's module prevents both.

func TestMariaDBReplicatesWritesThatTurnOffTheBinlog(t *testing.T) {
	testUnloggedWrites(t, server.Name, "SET STATEMENT sql_log_bin = 0 FOR INSERT INTO ledger.quiet VALUES (3)")
}

func TestMySQLReplicatesWritesThatTurnOffTheBinlog(t *testing.T) {
	testUnloggedWrites(t, "mysql", "SET gtid_next = '11111111-1111-1111-1111-111111111111:1'", "INSERT INTO ledger.quiet VALUES (3)", "SET gtid_next = AUTOMATIC")
}

func testUnloggedWrites(t *testing.T, driver string, thirdInsert ...string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	root := f.root("north-1")
	must(t, root.All(ctx, "CREATE TABLE ledger.quiet (id int PRIMARY KEY)",
		"CREATE PROCEDURE ledger.hush() BEGIN SET sql_log_bin = 0; INSERT INTO ledger.quiet VALUES (2); END",
		"SET sql_log_bin = 0", "INSERT INTO ledger.quiet VALUES (1)", "CREATE USER quiet", "CALL ledger.hush()"))
	must(t, root.All(ctx, thirdInsert...))
	f.awaitCheck("north-1", "ManagedSettings", "sql_log_bin")
	f.cutPower("north-1")
	f.failOver("north-2")
	f.transfers("north-2", 1)
	if found := f.value("north-2", "SELECT concat((SELECT count(*) FROM ledger.quiet), ' ', count(*)) FROM mysql.user WHERE user = 'quiet'"); found != "3 1" {
		t.Errorf("the new primary has %q rows and accounts, want 3 and 1", found)
	}
}

func TestMySQLReplicatesARestoredDump(t *testing.T) {
	f := newAdministeredPair(t, "mysql")
	load := f.mysqlShell("north-1")
	load.Stdin = bytes.NewReader(f.dumpAnotherMySQL())
	if output, err := load.CombinedOutput(); err != nil {
		t.Fatalf("the restore ended with %v: %s", err, output)
	}
	f.cutPower("north-1")
	f.failOver("north-2")
	f.transfers("north-2", 1)
	if rows := f.value("north-2", "SELECT count(*) FROM ledger.archive"); rows != "3" {
		t.Errorf("the new primary has %s of the dump's 3 rows", rows)
	}
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
}

func TestMariaDBReplicaSkipsNoTransaction(t *testing.T) {
	testSkippedTransactions(t, server.Name, func(f *mariadbs) (refused, ignored string) {
		return "SET sql_slave_skip_counter = 1", "SET GLOBAL sql_slave_skip_counter = 1"
	})
}

func TestMySQLReplicaSkipsNoTransaction(t *testing.T) {
	testSkippedTransactions(t, "mysql", func(f *mariadbs) (refused, ignored string) {
		uuid := f.value("north-1", "@@server_uuid")
		return fmt.Sprintf("SET gtid_next = '%s:1000'", uuid),
			fmt.Sprintf("SET GLOBAL gtid_purged = '+%s'", f.value("north-1", fmt.Sprintf("GTID_SUBTRACT('%s:1-1000', @@gtid_executed)", uuid)))
	})
}

func testSkippedTransactions(t *testing.T, driver string, attempts func(*mariadbs) (refused, ignored string)) {
	const accessDenied = 1227
	f, ctx := newAdministeredPair(t, driver), t.Context()
	f.agree("north-1", "north-2")
	root := f.root("north-2")
	refused, ignored := attempts(f)
	must(t, root.Exec(ctx, "STOP REPLICA SQL_THREAD"))
	f.transfers("north-1", 3)
	f.cutPower("north-1")
	for _, statement := range []string{refused, "SET sql_log_bin = 0"} {
		if err := root.Exec(ctx, statement); server.ErrorNumber(err) != accessDenied {
			t.Errorf("%s ended with %v", statement, err)
		}
	}
	must(t, root.All(ctx, ignored, "START REPLICA SQL_THREAD"))

	t.Log("the agents of earlier releases turn off their binlog without the guard's variable")
	monitor := f.open(server.Login{Address: f.centers["north-2"].address, User: server.MonitorUser, Password: passwords["monitor-password"], Logged: true})
	must(t, monitor.Exec(ctx, "SET sql_log_bin = 0"))

	f.failOver("north-2")
	f.transfers("north-2", 1)
	f.comeBack("north-1")
	f.agree("north-2", "north-1")
}
