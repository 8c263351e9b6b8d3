package effector_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

func TestMySQLImportUnderLoad(t *testing.T) {
	r := newMySQLImportRig(t)
	must(t, r.source.client("north-1").All(t.Context(),
		"CREATE TABLE ledger.`o'dd``; \\ 表` (`a``b` float, f float(7,2), d double, j json, b blob, l varchar(9) CHARSET latin1, t timestamp(6), p point SRID 4326, "+
			"x bit(9), e enum('a','b'), hidden int INVISIBLE DEFAULT 7, g double AS (d * 2))",
		"INSERT INTO ledger.`o'dd``; \\ 表` VALUES (0.1, 12345.67, pi(), json_object('a', 1.50, 'b', '😀'), 0x00ff0d0a, 'é', now(6), "+
			"ST_GeomFromText('POINT(1 2)', 4326), 257, 'b', DEFAULT)",
		"CREATE TABLE ledger.audit (n serial, id int)", "CREATE TABLE ledger.ticks (server bigint)", "CREATE VIEW ledger.total AS SELECT count(*) n FROM ledger.audit",
		"CREATE TRIGGER ledger.audited AFTER INSERT ON ledger.transfer FOR EACH ROW INSERT INTO ledger.audit (id) VALUES (NEW.id)",
		"CREATE PROCEDURE ledger.report() BEGIN -- a comment\r\n\n  /* another */ SELECT 'é;'; END",
		"CREATE EVENT ledger.tick ON SCHEDULE EVERY 1 SECOND STARTS '2020-01-01' DO INSERT INTO ledger.ticks VALUES (@@GLOBAL.server_id)"))
	r.inSourceSession(tagTransactions("before"), "INSERT INTO ledger.ticks VALUES (0)")()
	r.load()
	r.fails(r.start(), "ALTER EVENT `ledger`.`tick` DISABLE")
	r.onSource("ALTER EVENT ledger.tick DISABLE")
	r.onOutput["Copying the schema"] = func() { r.fails(r.target.client("north-1").Exec(t.Context(), "DO 1"), "locked") }
	must(t, r.start())
	must(t, r.problems())
	r.requireWritable("source")

	t.Log("an event may run on the source between the copy and the cutover")
	r.onSource("ALTER EVENT ledger.tick ENABLE")
	r.fails(r.cutover(), "`tick` DISABLE")
	must(t, r.start())
	r.onSource("ALTER EVENT ledger.tick DISABLE")

	t.Log("DDL replicates, and statements for accounts and other databases do not")
	const accounts = `SELECT concat_ws(' ', sum(crc32(concat(user, authentication_string, account_locked, repl_slave_priv, super_priv))),
		(SELECT count(*) FROM mysql.global_grants), (SELECT count(*) FROM mysql.db), (SELECT count(*) FROM mysql.tables_priv)) FROM mysql.user`
	before := r.target.value("north-1", accounts)
	r.onSource("ALTER TABLE ledger.audit ADD note text", "TRUNCATE ledger.ticks", "CREATE TABLE ledger.x (id int)", "CREATE DATABASE tripod",
		"CREATE TABLE tripod.awaited (a int)", "INSERT INTO tripod.awaited VALUES (1)", "CREATE VIEW tripod.v AS SELECT 1",
		"ALTER VIEW ledger.total AS SELECT count(*) AS audited FROM ledger.audit",
		"DROP DATABASE tripod", "CREATE FUNCTION ledger.one() RETURNS int RETURN 1")
	r.inSourceSession(tagTransactions("during"), "INSERT INTO ledger.ticks VALUES (0)")()
	r.inSourceSession("USE ledger", "CREATE USER tripod_replication, tripod_monitor, extra", "ALTER USER tripod_replication IDENTIFIED BY 'x' ACCOUNT LOCK",
		"SET PASSWORD FOR tripod_monitor = 'y'", "GRANT SUPER, BACKUP_ADMIN ON *.* TO tripod_monitor", "GRANT SELECT ON ledger.x TO tripod_monitor",
		"GRANT EXECUTE ON FUNCTION ledger.one TO extra", "CREATE ROLE clerk", "GRANT clerk TO extra", "SET DEFAULT ROLE clerk TO extra",
		"REVOKE ALL, GRANT OPTION FROM tripod_replication", "RENAME USER tripod_monitor TO renamed", "DROP USER tripod_replication", "FLUSH PRIVILEGES")()
	must(t, r.start())
	if after := r.target.value("north-1", accounts); after != before || strings.Contains(after, "Error") {
		t.Fatalf("the Dataset's accounts have changed from %s to %s", before, after)
	}

	t.Log("an open transaction on the source ends the pause at its limit")
	var end func()
	var began time.Time
	r.onOutput["Closing the source"] = func() { end, began = r.inSourceSession("BEGIN", "INSERT INTO ledger.x VALUES (1)"), time.Now() }
	r.fails(r.cutoverWith(workflow.CutoverOptions{MaxPause: 3 * time.Second}), "rolled back", "--max-pause")
	r.requireWritable("source")
	t.Logf("with a limit of 3s, the source accepted writes after %v", time.Since(began))
	r.fails(r.cutover(), "long transaction")
	end()

	t.Log("reopening the source does not open the Dataset")
	r.onOutput["Closing the source"] = func() { r.onTarget("STOP REPLICA SQL_THREAD") }
	r.fails(r.cutover(), "rolled back")
	must(t, r.start())
	r.requireWritable("source")

	t.Log("a reader of the Dataset does not extend the pause")
	reader := r.target.client("north-1")
	must(t, reader.All(t.Context(), "BEGIN", "SELECT * FROM ledger.x"))
	r.finish("north-2")
	r.onTarget("ALTER EVENT ledger.tick ENABLE")
	r.target.awaitValue("north-1", "SELECT count(*) > 0 FROM ledger.ticks WHERE server = @@GLOBAL.server_id", "1")
	r.target.awaitValue("north-2", "SELECT audited = (SELECT count(*) FROM ledger.transfer) FROM ledger.total", "1")
	r.fails(r.container.root.Exec(t.Context(), "INSERT INTO ledger.x VALUES (2)"), "read only")
	r.fails(r.abort(), "cannot be aborted")
}

// A source sends a transaction to its replicas before it adds the GTID to gtid_executed.
func TestMySQLImportContinuesWhileTheSourceIsCommitting(t *testing.T) {
	r := newMySQLImportRig(t)
	r.onSource("CREATE DATABASE other", "CREATE TABLE other.t (id int PRIMARY KEY)")
	must(t, r.start())

	// No replica is semi-synchronous, so a commit waits until the plugin is disabled.
	r.onSource("INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'",
		"SET GLOBAL rpl_semi_sync_source_timeout = 600000, GLOBAL rpl_semi_sync_source_enabled = ON")
	source, err := r.container.root.Row(t.Context(), "SELECT @@server_uuid AS uuid")
	must(t, err)
	gtid := "'" + source["uuid"] + ":1000000'"
	client := r.source.open(server.Login{Address: r.source.centers["north-1"].address, User: "root", Password: originalRootPassword, Logged: true})
	defer client.Close()
	session, err := client.Session(t.Context())
	must(t, err)
	defer session.Close()
	_, err = session.ExecContext(t.Context(), "SET gtid_next = "+gtid)
	must(t, err)
	committed := make(chan error, 1)
	go func() {
		_, err := session.ExecContext(t.Context(), "INSERT INTO other.t VALUES (1)")
		committed <- err
	}()
	release := sync.OnceFunc(func() {
		r.onSource("SET GLOBAL rpl_semi_sync_source_enabled = OFF")
		must(t, <-committed)
	})
	defer release()
	r.target.awaitValue("north-1", "SELECT GTID_SUBSET("+gtid+", @@GLOBAL.gtid_executed)", "1")
	r.onOutput["Waiting for the Dataset"] = release
	r.finish("north-2")
}

func TestMySQLImportRefusesASourceThatWouldReuseGTIDs(t *testing.T) {
	r := newMySQLImportRig(t)
	resetSource := func() {
		if r.container.root.Exec(t.Context(), "RESET BINARY LOGS AND GTIDS") != nil {
			r.onSource("RESET MASTER") // MySQL 8.0
		}
	}
	t.Log("the Dataset has the transactions from the dump alone")
	must(t, r.start())
	resetSource()
	r.fails(r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}), "reuse")
	r.requireWritable("source")

	t.Log("the Dataset has replicated a transaction")
	must(t, r.abort())
	must(t, r.start())
	r.onSource("CREATE TABLE ledger.x (id int)")
	must(t, r.start())
	resetSource()
	r.fails(r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}), "reuse")
	r.requireWritable("source")
}

// inSourceSession runs statements in one session of the source. end rolls back and releases the session.
func (r *mysqlImportRig) inSourceSession(statements ...string) (end func()) {
	r.t.Helper()
	client := r.source.open(server.Login{Address: r.source.centers["north-1"].address, User: "root", Password: originalRootPassword, Logged: true})
	session, err := client.Session(r.t.Context())
	must(r.t, err)
	for _, statement := range statements {
		_, err := session.ExecContext(r.t.Context(), statement)
		must(r.t, err)
	}
	return func() { session.Close(); client.Close() }
}

func TestMySQLImportRefusesWhatItCannotCopy(t *testing.T) {
	r := newMySQLImportRig(t)
	r.from.Database, r.from.SSLMode = "-a; `a_b%$x 库", "DISABLED"
	db := sqlquote.MySQLIdentifier(r.from.Database)
	r.onSource("CREATE DATABASE "+db+" COLLATE latin1_bin", "CREATE TABLE "+db+".old (f float) ENGINE = MyISAM", "INSERT INTO "+db+".old VALUES (1.2345678)",
		"CREATE USER author", "GRANT SELECT ON *.* TO author", "CREATE DEFINER = author VIEW "+db+".v AS SELECT 1", "SET GLOBAL binlog_format = MIXED",
		"CREATE TABLE "+db+".child (id int, FOREIGN KEY (id) REFERENCES ledger.transfer (id))")
	r.onTarget("CREATE DATABASE "+db, "CREATE TABLE "+db+".mine (id int)")
	err := r.start()
	r.fails(err, "Run: GRANT")
	_, grant, _ := strings.Cut(err.Error(), "Run: ")
	r.onSource(grant)
	r.fails(r.start(), "table old uses the engine MyISAM", "`f` has FLOAT", "view v has the definer author@%", "binlog_format", "not empty",
		"table child has a foreign")
	r.onSource("ALTER TABLE "+db+".old ENGINE = InnoDB, MODIFY f double", "SET GLOBAL binlog_format = ROW", "DROP TABLE "+db+".child")
	r.onTarget("DROP DATABASE "+db, "CREATE USER author")
	must(t, r.start())

	t.Log("MySQL does not filter the routines of other databases")
	r.onSource("CREATE DATABASE other", "CREATE PROCEDURE other.p() SELECT 1")
	r.fails(r.start(), "cannot apply a transaction")
	r.onTarget("CREATE DATABASE other")
	must(t, r.start())

	t.Log("the comparison finds changes that were not logged")
	r.inSourceSession("SET sql_log_bin = 0", "CREATE INDEX unlogged ON "+db+".old (f)", "UPDATE "+db+".old SET f = f + 1e-15")()
	r.fails(r.cutover(), "index old.unlogged")
	r.inSourceSession("SET sql_log_bin = 0", "DROP INDEX unlogged ON "+db+".old")()
	r.fails(r.cutover(), "`old` differs")
	r.fails(r.problems(), "`old` differed")
	r.fails(r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}), "--skip-verify requires")
	r.onSource("DELETE FROM " + db + ".old")
	r.fails(r.cutover(), "cannot apply a transaction")

	t.Log("the source purges a binlog that the Dataset needs")
	r.purgeSource()
	r.fails(r.start(), "has purged")
	must(t, r.abort())
	must(t, r.start())

	t.Log("the source restarts, and is then replaced by another server")
	r.container.kill()
	r.container = r.source.startOriginal("north-1")
	r.fails(r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}), "--skip-verify requires")
	must(t, r.start())
	r.container.kill()
	must(t, os.Remove(r.source.volume("north-1", "data", "auto.cnf")))
	r.container = r.source.startOriginal("north-1")
	r.fails(r.cutover(), "not the server that was copied")
	must(t, r.abort())
	must(t, r.start())

	t.Log("a connected user needs an account in the Dataset")
	r.onSource("INSERT INTO "+db+".old VALUES (2)", "CREATE USER visitor", "GRANT SELECT ON *.* TO visitor")
	must(t, r.source.open(server.Login{Address: r.source.centers["north-1"].address, User: "visitor", Logged: true}).Exec(t.Context(), "USE "+db))
	r.fails(r.cutover(), `user "visitor" is connected`)
	r.onTarget("CREATE USER visitor")
	must(t, r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}))
	r.target.awaitValue("north-2", "SELECT f FROM "+db+".old", "2")
}

// purgeSource leaves the source with one new binlog file.
func (r *mysqlImportRig) purgeSource() {
	r.onSource("FLUSH BINARY LOGS")
	wait(r.t, time.Minute, "the source has purged its binlog", func() bool {
		files, err := r.container.root.Rows(r.t.Context(), "SHOW BINARY LOGS")
		must(r.t, err)
		r.onSource(fmt.Sprintf("PURGE BINARY LOGS TO '%s'", files[len(files)-1]["Log_name"]))
		return len(files) == 1
	})
}

func TestMySQLImportResumesAfterThePrimaryChanges(t *testing.T) {
	r := newMySQLImportRig(t)
	f := r.target
	r.onSource("CREATE EVENT ledger.nightly ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1")
	r.inSourceSession("SET cte_max_recursion_depth = 200000", `CREATE TABLE ledger.history (id int PRIMARY KEY, note char(64))
		WITH RECURSIVE s (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM s WHERE id < 200000) SELECT id, sha2(id, 256) AS note FROM s`)()
	r.load()
	t.Log("switchover during the copy")
	r.onOutput["The snapshot delayed"] = func() { f.switchOver("north-1", "north-2") }
	r.fails(r.start(), "the copy failed")
	r.requireWritable("source")
	f.switchOver("north-2", "north-1")
	must(t, r.start())

	t.Log("the source purges transactions that the Dataset has received but not applied")
	r.onTarget("STOP REPLICA SQL_THREAD", "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 4 FOR CHANNEL 'tripod_import'", "START REPLICA SQL_THREAD")
	r.requireWritable("source")
	r.purgeSource()
	must(t, r.start())

	t.Log("switchover while the primary applies the source's transactions")
	f.switchOver("north-1", "north-2")
	r.fails(r.problems(), "replication is stopped")
	r.requireWritable("source")
	r.fails(r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}), "--skip-verify requires")
	must(t, r.start())

	t.Log("the primary crashes and restarts")
	f.powerOff("north-2")
	f.comeBack("north-2")
	wait(t, 3*time.Minute, "the primary admits clients", func() bool { _, err := f.shown("north-2"); return err == nil })
	r.fails(r.problems(), "replication is stopped")
	must(t, r.start())

	t.Log("failover during the pause")
	r.onOutput["Closing the source"] = func() {
		f.powerOff("north-2")
		f.failOver("north-1")
	}
	r.fails(r.cutover(), "rolled back")
	r.requireWritable("source")
	must(t, r.start())

	t.Log("a replica is cloned from the primary that has the channel")
	f.eraseVolume("north-2")
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	f.awaits("north-2")
	f.awaitValue("north-2", "SELECT count(*) FROM performance_schema.replication_connection_configuration", "1")
	r.finish("north-2")
	f.awaitCheck("north-1", "Events", "")
	f.switchOver("north-1", "north-2")
	f.awaitWrites("north-2")
	f.agree("north-2", "north-1")
}

func TestMySQLImportIsKilledAtEveryChange(t *testing.T) {
	r := newMySQLImportRig(t)
	r.Out = io.Discard
	r.load()
	n := 1
	for ; r.killAt(n, r.start); n++ {
		r.requireWritable("source")
		must(t, r.start())
		r.killAt(n, r.abort) // It makes fewer changes than start.
		r.requireWritable("source")
		if err := r.abort(); !errors.Is(err, workflow.ErrNoImport) {
			must(t, err)
		}
		client := r.target.client("north-1")
		must(t, client.Exec(t.Context(), "USE ledger"))
		client.Close()
	}
	t.Logf("start was killed at %d changes", n-1)
	outcomes := map[string]int{}
	for n, killed := 1, true; killed; n++ {
		must(t, r.start())
		killed = r.killAt(n, func() error { return r.cutoverWith(workflow.CutoverOptions{}) })
		outcomes[r.writable()]++
		r.finish("north-2")
		r.target.books.Lock()
		r.target.told = nil
		r.target.books.Unlock()
		r.onTarget("DROP DATABASE ledger")
		r.onSource("ALTER SCHEMA ledger READ ONLY = 0")
	}
	if t.Logf("writable sides after the kills of cutover: %v", outcomes); outcomes["targetsource"] > 0 || len(outcomes) != 3 {
		t.Error("want kills before, during and after the pause, and never two writable sides")
	}
}
