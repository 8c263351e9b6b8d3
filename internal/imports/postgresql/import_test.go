package postgresql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"pgregory.net/rapid"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/imports/workflow"
)

func (r *rig) loadSchema() {
	schema, err := os.ReadFile("testdata/schema.sql")
	r.must(err)
	r.source.Exec(string(schema))
	r.options.SkipRows = []string{"public.cache"}
}

func (r *rig) hasLeakedNoPassword() {
	log, err := os.ReadFile(r.target.Path("data/log/server.log"))
	r.must(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, text := range map[string]string{"server log": string(log), "exec sessions": r.transcript.String()} {
		if !strings.Contains(text, "tripod_import") || strings.Contains(text, "hunter2") || strings.Contains(text, "SCRAM-SHA-256$4096") {
			r.t.Errorf("the %s must mention the import, and contain no password", name)
		}
	}
}

func TestImportUnderLoadLosesNothing(t *testing.T) {
	r := newRig(t)
	r.loadSchema()
	check := r.write()
	r.must(r.start())
	status := r.status()
	r.equal("status", fmt.Sprintln(status.Phase, status.CopiedTables, status.Tables, status.Problems), "Following 4 4 []\n")
	r.equal("open databases", r.openDatabases(), "source")
	r.admin(r.source, "CREATE ROLE late IN ROLE auditor")
	r.must(r.cutover())
	check()
	r.equal("imported objects", r.query(r.target.DSN(), `SELECT concat_ws('|', (TABLE total) = (SELECT count(*) FROM orders), (TABLE a_view_of_it),
		nextval('restarted'), (SELECT count(*) FROM cache), current_setting('TimeZone'), current_setting('search_path'), datconnlimit,
		has_table_privilege('late', 'orders', 'SELECT'), has_database_privilege('late', 'app', 'CONNECT'), (SELECT "a b" FROM "it's :a \ ""表"""),
		(SELECT count(*) FROM pg_namespace WHERE nspname ~ 'tripod')) FROM pg_database WHERE datname = 'app'`),
		`t|500|700|0|Asia/Shanghai|public, "Odd; schema"|50|t|f|银行|0`)
	_, err := pgx.Connect(t.Context(), r.source.SuperuserDSN())
	r.fails(err, "not currently accepting connections")
	if status := r.status(); status.Phase != workflow.Completed || status.PauseSeconds == 0 {
		t.Errorf("status: %+v", status)
	}
	r.must(r.cutover())
	r.fails(r.abort(), "already accepts writes")
	r.fails(r.start(), "is not empty")
	r.hasLeakedNoPassword()
}

func TestPrechecksReportEveryProblemAndChangeNothing(t *testing.T) {
	r := newRig(t)
	r.options.DryRun = true
	r.must(r.start())
	r.options.DryRun = false
	r.source.Exec(`CREATE TABLE keyless (n int); CREATE TABLE deferred (n int PRIMARY KEY DEFERRABLE); CREATE UNLOGGED TABLE cache (n int PRIMARY KEY);
		CREATE TABLE documents (j json); ALTER TABLE documents REPLICA IDENTITY FULL; SELECT lo_create(0); CREATE EXTENSION citext;
		CREATE TABLE hidden (n int PRIMARY KEY); ALTER TABLE hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE SCHEMA tripod_import_other`)
	r.query(r.source.SuperuserDSN(), `CREATE TABLE theirs (n int PRIMARY KEY); ALTER ROLE importer NOREPLICATION; REVOKE pg_signal_backend FROM importer;
		CREATE TABLE config (n int PRIMARY KEY); ALTER EXTENSION citext ADD TABLE config;
		UPDATE pg_extension SET extname = 'vendor', extconfig = ARRAY['config'::regclass::oid] WHERE extname = 'citext'`)
	r.fails(r.start(), "keyless has no replica identity", "deferred has no replica identity", "cache is unlogged", "documents has a column without",
		"large objects", "hidden hides rows", "theirs can only be published", "cannot read public.theirs", "importer REPLICATION",
		"GRANT pg_signal_backend", "extension vendor is not in", "config belongs to extension", "another import")
	r.options.SkipRows = []string{"cache"}
	r.fails(r.start(), "no such table")
	r.must(os.Remove(r.target.Path(workflow.PasswordKey)))
	r.fails(r.start(), workflow.PasswordKey)
	r.fails(r.abort(), "has no import")
	r.equal("open databases", r.openDatabases(), "targetsource")
	r.hasNoReplication()
}

func TestEverySchemaDifferenceIsAProblem(t *testing.T) {
	schemas := rapid.MapOf(rapid.SampledFrom([]string{"a", "b"}), rapid.SampledFrom([]string{"1", "2"}))
	rapid.Check(t, func(t *rapid.T) {
		r := record{Name: "slot", Schema: schemas.Draw(t, "copied")}
		seen := observation{schema: schemas.Draw(t, "current"), subscription: subscription{Enabled: true}, slots: map[string]slot{"slot": {}}}
		if problems := seen.problems(r); (len(problems) == 0) != maps.Equal(r.Schema, seen.schema) {
			t.Fatalf("problems: %q", problems)
		}
	})
}

func TestDDLBlocksTheCutoverUntilItIsReverted(t *testing.T) {
	r := thoroughRig(t)
	r.loadSchema()
	r.must(r.start())
	for change, revert := range map[string]string{
		"CREATE TABLE late (n int PRIMARY KEY)":          "DROP TABLE late",
		"ALTER TABLE orders ADD extra int":               "ALTER TABLE orders DROP extra",
		"CREATE INDEX late ON orders (note)":             "DROP INDEX late",
		"GRANT SELECT ON total TO auditor":               "REVOKE SELECT ON total FROM auditor",
		"ALTER TYPE mood RENAME VALUE 'bad' TO 'awful'":  "ALTER TYPE mood RENAME VALUE 'awful' TO 'bad'",
		"ALTER FUNCTION count_order SECURITY DEFINER":    "ALTER FUNCTION count_order SECURITY INVOKER",
		"ALTER SEQUENCE restarted INCREMENT 2":           "ALTER SEQUENCE restarted INCREMENT 1",
		"CREATE STATISTICS late ON id, note FROM orders": "DROP STATISTICS late",
	} {
		r.source.Exec(change)
		r.fails(r.cutover(), "schema has changed")
		r.source.Exec(revert)
		r.equal("problems after "+revert, fmt.Sprint(r.status().Problems), "[]")
	}
	r.source.Exec("VACUUM FULL ANALYZE orders", "REINDEX TABLE CONCURRENTLY orders", "TRUNCATE parts", "REFRESH MATERIALIZED VIEW inner_view")
	client, _ := r.hold(r.source.DSN(), "CREATE TEMPORARY TABLE scratch (n serial)")
	defer client.Close(t.Context())
	r.must(r.cutover())
}

func TestDifferentRowsBlockTheCutover(t *testing.T) {
	r := thoroughRig(t)
	r.source.Exec("INSERT INTO orders (note) VALUES ('a')")
	r.must(r.start())
	quick := generous
	quick.SkipVerify = true
	r.target.Stop()
	r.target.Run(celltest.GuardConfig)
	r.fails(r.Cutover(t.Context(), "app", quick), "--skip-verify requires")
	r.must(r.start())
	r.query(r.target.SuperuserDSN(), "UPDATE orders SET note = 'b'")
	r.fails(r.cutover(), "table public.orders differ")
	r.fails(r.Cutover(t.Context(), "app", quick), "--skip-verify requires")
	r.fails(errors.New(fmt.Sprint(r.status().Problems)), "public.orders differed")
	writer, _ := r.hold(r.source.DSN(), "BEGIN; UPDATE orders SET note = 'c'")
	r.fails(r.cutover(), "a long transaction")
	_, err := writer.Exec(t.Context(), "COMMIT")
	r.must(err)
	r.must(r.start())
	r.must(r.Cutover(t.Context(), "app", quick))
}

func TestARewriteAfterTheComparisonBlocksTheCutover(t *testing.T) {
	r := thoroughRig(t)
	r.source.Exec("INSERT INTO orders (note) VALUES ('a')")
	r.must(r.start())
	quick := generous
	quick.SkipVerify = true
	r.before("ALLOW_CONNECTIONS false", func(func()) { r.source.Exec("ALTER TABLE orders ALTER note TYPE text USING upper(note)") })
	for _, options := range []workflow.CutoverOptions{generous, quick} {
		if err := r.Cutover(t.Context(), "app", options); !errors.Is(err, errColumnsAltered) {
			t.Fatalf("the cutover with %+v returned %v", options, err)
		}
	}
	r.fails(r.cutover(), "public.orders")
}

func TestFailedCutoverReopensTheSource(t *testing.T) {
	r := thoroughRig(t)
	check := r.write()
	r.must(r.start())
	rolledBack := func(err error, cause string) {
		t.Helper()
		r.fails(err, "rolled back", cause)
		r.equal("open databases", r.openDatabases(), "source")
	}
	for _, c := range []struct{ fault, cause, repair string }{
		{"CREATE TABLE late AS SELECT 1", "public.late was created", "DROP TABLE late"},
		{"SELECT lo_create(4711)", "large objects", "SELECT lo_unlink(4711)"},
		{"BEGIN; INSERT INTO orders DEFAULT VALUES; PREPARE TRANSACTION 'x'", "prepared transaction", "COMMIT PREPARED 'x'"},
	} {
		r.before(closeDatabase, func(func()) { r.source.Exec(c.fault) })
		rolledBack(r.cutover(), c.cause)
		r.source.Exec(c.repair)
	}

	var client *pgx.Conn
	r.before(closeDatabase, func(func()) { client, _ = r.hold(r.source.SuperuserDSN(), "SELECT 1") })
	rolledBack(r.cutover(), "terminate")
	r.fails(r.cutover(), "has not started", "of superuser postgres")
	client.Close(t.Context())

	r.before(closeDatabase, func(func()) {
		client, _ = r.hold(r.target.SuperuserDSN(), "BEGIN; LOCK orders")
		r.source.Exec("INSERT INTO orders DEFAULT VALUES")
	})
	rolledBack(r.Cutover(t.Context(), "app", workflow.CutoverOptions{MaxPause: 3 * time.Second}), "--max-pause")
	client.Close(t.Context())

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	r.before(closeDatabase, func(func()) { interrupt() })
	rolledBack(r.Cutover(ctx, "app", generous), "canceled")

	r.before("setval", func(disconnect func()) { disconnect() })
	rolledBack(r.cutover(), "connection")

	// The command loses the reply to the commit that opens the target.
	r.before(string(workflow.CleaningUp), func(disconnect func()) { disconnect() })
	r.must(r.cutover())
	check()
}

// post_auth_delay holds a backend between its check of datallowconn and its first query.
func TestPendingLoginCannotWriteAfterTheCutover(t *testing.T) {
	r := thoroughRig(t)
	r.must(r.start())
	login := make(chan *pgx.Conn, 1)
	r.before(closeDatabase, func(func()) {
		go func() {
			conn, _ := pgx.Connect(t.Context(), r.source.DSN()+"&post_auth_delay=4")
			login <- conn
		}()
		workflow.Poll(t.Context(), fastPoll, "", func() (bool, error) {
			return r.admin(r.source, "SELECT 1 FROM pg_locks WHERE classid = 'pg_database'::regclass") != "", nil
		})
	})
	r.must(r.cutover())
	if conn := <-login; conn != nil && conn.Ping(t.Context()) == nil {
		t.Error("a client is connected to the closed source")
	}
}

func TestConnectedRolesNeedPasswords(t *testing.T) {
	r := thoroughRig(t)
	r.admin(r.source, "ALTER ROLE auditor LOGIN PASSWORD 'hunter2'")
	client, _ := r.hold("postgresql://auditor:hunter2@"+r.source.Address()+"/app", "SELECT 1")
	defer client.Close(t.Context())
	r.must(r.start())
	r.fails(r.cutover(), `role "auditor" is connected`)
	r.admin(r.source, "ALTER ROLE importer SUPERUSER PASSWORD 'hunter2 rotated'; SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots")
	r.must(os.WriteFile(r.target.Path(workflow.PasswordKey), []byte("hunter2 rotated"), 0o600))
	r.must(r.start())
	r.must(r.cutover())
	r.equal("privileged roles", r.query("postgresql://auditor:hunter2@"+r.target.Address()+"/app",
		"SELECT string_agg(rolname, ' ') FROM pg_roles WHERE rolsuper OR rolreplication"), "postgres")
	r.hasLeakedNoPassword()
}

func TestAbortDropsTheSlotsOfAFailingCopy(t *testing.T) {
	r := thoroughRig(t)
	r.source.Exec("INSERT INTO orders DEFAULT VALUES", "ALTER TABLE orders ADD CHECK (id < 0) NOT VALID")
	r.admin(r.source, "SELECT pg_create_logical_replication_slot('unrelated', 'pgoutput')")
	copying, started := make(chan struct{}), make(chan error, 1)
	r.before("idleCopySlots", func(func()) { close(copying) })
	go func() { started <- r.start() }()
	<-copying
	r.fails(r.abort(), "another `tripodctl import` command")
	r.equal("phase", string(r.status().Phase), "Copying")
	r.fails(<-started, "replication keeps failing")
	r.fails(r.cutover(), "initial copy has not finished")
	r.must(r.abort())
	r.admin(r.source, "SELECT pg_drop_replication_slot('unrelated')")
	r.isAborted()
}

func TestAbortWithoutTheSourceMustBeExplicit(t *testing.T) {
	r := thoroughRig(t)
	r.must(r.start())
	r.source.Stop()
	r.fails(errors.New(fmt.Sprint(r.status().Problems)), "connection to the source failed")
	r.fails(r.abort(), "--skip-source")
	r.must(r.Abort(t.Context(), "app", workflow.AbortOptions{SkipSource: true}))
	r.equal("table", r.query(r.target.DSN(), "SELECT to_regclass('orders')"), "")
}

func (r *rig) isAborted() {
	r.t.Helper()
	r.hasNoReplication()
	r.equal("source objects", r.query(r.source.DSN(), "SELECT pubname FROM pg_publication UNION SELECT nspname FROM pg_namespace WHERE nspname ~ 'tripod'"), "")
	r.equal("imported table", r.query(r.target.DSN(), "SELECT to_regclass('orders')"), "")
}

func TestSecondDatabaseKeepsItsNameAndLocale(t *testing.T) {
	r := thoroughRig(t)
	r.must(r.start())
	const name = "it's \"a\" `b` $c=\\"
	r.admin(r.source, "CREATE DATABASE "+pgx.Identifier{name}.Sanitize()+" OWNER app TEMPLATE template0 LOCALE 'C.UTF-8'")
	r.options.From["dbname"] = name
	const locale = "SELECT datcollate FROM pg_database WHERE datname LIKE 'it%'"
	r.options.DatasetLocale = true
	r.must(r.start())
	r.equal("the Dataset's locale", r.admin(r.target, locale), "C")
	r.must(r.Abort(t.Context(), name, workflow.AbortOptions{}))
	r.options.DatasetLocale = false
	r.must(r.start())
	r.must(r.Cutover(t.Context(), name, generous))
	r.equal("the source's locale", r.admin(r.target, locale), "C.UTF-8")
	r.must(r.cutover())

	o, err := r.open(t.Context(), name, false)
	defer o.close()
	r.must(err)
	problems, err := starter{operation: o}.missingInImage(t.Context(), databaseInfo{LibcLocales: []string{"xx_XX"}})
	r.must(err)
	r.fails(workflow.Refusal("", problems), "locale xx_XX is not in")
}
