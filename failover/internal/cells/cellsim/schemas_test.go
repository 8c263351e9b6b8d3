package cellsim

import (
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/exhaustive"
)

// Each of these schemas once lost or mixed up rows in a move that completed, or blocked a move without saying why.
// The cases whose names begin with an asterisk also run in make test.
var schemaCases = map[string]func(realCells){
	"*a cleanup keeps a partition that was attached after the move": attachedPartition,
	"a cleanup keeps the rows of an inbound subscription":           inboundSubscription,
	"a rollback keeps rows that were loaded without the check":      loadedAfterRollback,
	"a cleanup deletes the rows of a renamed table":                 renamedTable,
	"misplaced rows are found without a cleanup":                    misplacedRows,
	"large objects are refused until they are converted":            largeObjects,
	"undeclared and local tables are refused":                       undeclaredTables,
	"a partition needs the replica identity of its table":           partitionIdentity,
	"*a new cell gets everything, and a difference is refused":      newCell,
	"invalid keys stop the KeySpace instead of the writes":          invalidKeys,
	"an undivided KeySpace can be removed":                          removeKeySpace,
	"the rules are checked without a move":                          continuousRules,
	"*a replication error rolls the move back with its message":     newEnumValue,
	"a failing copy is rolled back with its message":                failingCheckFunction,
	"*sequences never repeat, and keep rising":                      managedSequences,
	"*reference tables follow their cell":                           referenceTables,
	"a reference copy never overwrites a cell's own rows":           referenceConflicts,
	"a migration runs in every cell":                                migration,
	"a report is complete or fails":                                 reports,
	"each rule is found, and its SQL removes the obstacle":          everyRule,
	"a change feed can skip the rows of a move":                     changeFeed,
}

func TestSchemas(t *testing.T) {
	servers := startServers(t, 3)
	for _, name := range slices.Sorted(maps.Keys(schemaCases)) {
		passed := t.Run(strings.TrimPrefix(name, "*"), func(t *testing.T) {
			if !strings.HasPrefix(name, "*") {
				exhaustive.Only(t)
			}
			r := useServers(t, servers)
			schemaCases[name](r)
			r.reset()
		})
		if !passed {
			servers = startServers(t, 3)
		}
	}
}

const accountsTable = "CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL DEFAULT 1);"

func (r realCells) startAccounts(entries ...string) {
	r.inAll(accountsTable)
	r.in("c0").run("INSERT INTO accounts SELECT generate_series(1, 100)")
	r.start(append(entries, "accounts/id")...)
}

func (r realCells) keeps(table string) {
	r.Helper()
	if kept := r.cleanUp(); !strings.Contains(kept, table) {
		r.Errorf("the cleanup reports %q, want table %s", kept, table)
	}
	r.awaitFinding(cellcommand.RuleMisplacedRows, table)
}

func attachedPartition(r realCells) {
	r.inAll(`CREATE TABLE entries (account bigint, year int, PRIMARY KEY (account, year)) PARTITION BY LIST (year);
		CREATE TABLE entries_2026 PARTITION OF entries FOR VALUES IN (2026); CREATE TABLE entries_2025 (LIKE entries)`)
	c0 := r.in("c0").run("INSERT INTO entries SELECT generate_series(1, 100), 2026; INSERT INTO entries_2025 SELECT generate_series(1, 100), 2025")
	r.start("entries/account", "entries_2025/local")
	r.move("5-9", "c0", "c1")
	c0.run("ALTER TABLE entries ATTACH PARTITION entries_2025 FOR VALUES IN (2025)")
	r.keeps("entries_2025")
	c0.returns("100 50", "SELECT count(*) FROM entries GROUP BY year ORDER BY year")
	c0.run("ALTER TABLE entries DETACH PARTITION entries_2025")
	r.mustCleanUp()
}

func inboundSubscription(r realCells) {
	r.startAccounts()
	r.move("5-9", "c0", "c1")
	upstream := r.database("c2").server.SuperuserDSN() + " dbname=postgres"
	feed := session{r, r.connect(upstream)}.run(accountsTable + "INSERT INTO accounts SELECT generate_series(101, 200); CREATE PUBLICATION feed FOR TABLE accounts")
	c0 := r.asSuperuser("c0").run("CREATE SUBSCRIPTION feed CONNECTION '" + upstream + "' PUBLICATION feed")
	c0.eventuallyReturns("r", "SELECT srsubstate FROM pg_subscription_rel")
	r.keeps("public.accounts")
	c0.returns(100, "SELECT count(*) FROM accounts WHERE id > 100")
	r.beginMove("0", "c0", "c1")
	r.endMove("Subscription")
	c0.run("DROP SUBSCRIPTION feed")
	feed.run("DROP TABLE accounts; DROP PUBLICATION feed")
}

func loadedAfterRollback(r realCells) {
	r.inAll(`CREATE TABLE entries (account bigint, year int, PRIMARY KEY (account, year)) PARTITION BY LIST (year);
		CREATE TABLE entries_1 PARTITION OF entries FOR VALUES IN (1); CREATE TABLE entries_2 PARTITION OF entries FOR VALUES IN (2);
		CREATE TABLE entries_3 PARTITION OF entries FOR VALUES IN (3)`)
	r.in("c0").run("INSERT INTO entries SELECT 5, generate_series(1, 3)")
	r.start("entries/account")
	r.beginMove("5-9", "c0", "c1")
	r.reach(v1alpha1.SlotsFollowing)
	r.abort()
	c1 := r.in("c1")
	r.until("the copy has stopped", func() bool { return c1.value("SELECT to_regproc('tripod_cell.refuse_ddl')") == "" })
	c1.run(`ALTER TABLE entries DETACH PARTITION entries_1; INSERT INTO entries_1 VALUES (15, 1); ALTER TABLE entries ATTACH PARTITION entries_1 FOR VALUES IN (1);
		ALTER TABLE entries_2 DISABLE TRIGGER tripod_cell_insert; INSERT INTO entries VALUES (15, 2); ALTER TABLE entries_2 ENABLE TRIGGER tripod_cell_insert`)
	r.until("the run has ended", r.runEnded)
	r.keeps("entries_1")
	c1.returns("2 2", "SELECT count(*) FROM entries GROUP BY year")
}

func renamedTable(r realCells) {
	r.startAccounts()
	r.move("5-9", "c0", "c1")
	r.inAll("ALTER TABLE accounts RENAME TO customers")
	r.start("customers/id")
	r.mustCleanUp()
	r.in("c0").returns(50, "SELECT count(*) FROM customers")
}

func misplacedRows(r realCells) {
	r.startAccounts()
	r.asSuperuser("c1").run("SET session_replication_role = replica; INSERT INTO accounts VALUES (1007)")
	r.database("c1").server.RestartGuard() // A new guard scans at once.
	r.awaitFinding(cellcommand.RuleMisplacedRows, "public.accounts")
	r.refusesMove(cellcommand.RuleMisplacedRows)
	r.in("c1").returns(1007, "SELECT id FROM accounts")
}

// The database cannot tell the restore of its whole volume from a restart, so it has an old map until the hub's next command.
func TestARestoredVolumeIsReportedAndItsWritesAreKept(t *testing.T) {
	exhaustive.Only(t)
	r := useServers(t, startServers(t, 2))
	r.startAccounts()
	server, backup := r.database("c0").server, filepath.Join(r.TempDir(), "volume")
	restartAfter := func(script string) {
		server.Stop()
		r.must(exec.Command("sh", "-ec", script, "sh", server.Path(""), backup).Run())
		server.Run(celltest.GuardConfig)
		server.RestartGuard()
		delete(r.sessions, server.DSN())
	}
	restartAfter(`cp -a "$1" "$2"`)
	r.move("5-9", "c0", "c1")
	restartAfter(`rm -r "$1"; cp -a "$2" "$1"`)
	c0 := r.in("c0").run("INSERT INTO accounts VALUES (105)")
	r.awaitFinding(cellcommand.RuleMisplacedRows, "public.accounts")
	c0.fails("TC421", "INSERT INTO accounts VALUES (106)")
	r.keeps("public.accounts")
	c0.returns(105, "SELECT max(id) FROM accounts")
}

func largeObjects(r realCells) {
	r.inAll("CREATE TABLE documents (account bigint PRIMARY KEY, body oid NOT NULL)")
	c0 := r.in("c0").run("INSERT INTO documents VALUES (5, lo_from_bytea(0, 'contract'))")
	r.start("documents/account")
	r.refusesMove("LargeObject")
	r.correct([]session{c0, r.in("c1")}, "documents.account")
	r.refusesMove("LargeObject")
	c0.run("SELECT lo_unlink(oid) FROM pg_largeobject_metadata")
	r.move("5-9", "c0", "c1")
	r.in("c1").returns("contract", "SELECT encode(body, 'escape') FROM documents")
}

func undeclaredTables(r realCells) {
	r.inAll("CREATE TABLE addresses (id int PRIMARY KEY); CREATE TABLE holds (account bigint PRIMARY KEY, address int REFERENCES addresses)")
	r.startAccounts()
	r.awaitFinding("UndeclaredTable", "addresses", "holds")
	r.refusesMove("UndeclaredTable")
	r.start("accounts/id", "holds/account", "addresses/local")
	r.refusesMove("ForeignKey")
}

func partitionIdentity(r realCells) {
	r.inAll(`CREATE TABLE payments (account bigint NOT NULL, id bigint NOT NULL, state text) PARTITION BY HASH (id);
		CREATE TABLE payments_0 PARTITION OF payments FOR VALUES WITH (MODULUS 1, REMAINDER 0); ALTER TABLE payments REPLICA IDENTITY FULL`)
	r.in("c0").run("ALTER TABLE payments_0 ADD PRIMARY KEY (account, id)")
	r.in("c1").run("ALTER TABLE payments_0 REPLICA IDENTITY FULL")
	r.start("payments/account")
	r.refusesMove("ReplicaIdentity")
}

func newCell(r realCells) {
	r.asSuperuser("c0").run("CREATE ROLE teller LOGIN PASSWORD 'secret'; CREATE ROLE staff ROLE teller; ALTER ROLE teller SET search_path = '$user', public")
	c0 := r.in("c0").run(`CREATE TABLE entries (account bigint, year int, branch text, PRIMARY KEY (account, year)) PARTITION BY LIST (year);
		CREATE TABLE entries_2026 PARTITION OF entries FOR VALUES IN (2026); CREATE TABLE entries_2027 PARTITION OF entries FOR VALUES IN (2027);
		INSERT INTO entries VALUES (5, 2026, 'east'), (6, 2026, 'west');
		ALTER TABLE entries ENABLE ROW LEVEL SECURITY; CREATE POLICY own_branch ON entries USING (branch = 'east'); GRANT SELECT ON entries TO staff;
		CREATE FUNCTION final() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION USING ERRCODE = ''FINAL''; END';
		CREATE TRIGGER final BEFORE UPDATE OR DELETE ON entries FOR EACH ROW EXECUTE FUNCTION final();
		ALTER DATABASE app SET timezone = 'Asia/Shanghai';
		CREATE TABLE schema_migrations (version int PRIMARY KEY); INSERT INTO schema_migrations VALUES (7); CREATE TABLE jobs AS SELECT 1 AS id`)
	plan, _ := r.assess("entries.account")
	r.adopt(plan)
	r.move("5-9", "c0", "c1")
	c1 := r.in("c1").run("INSERT INTO entries VALUES (5, 2027, 'west')")
	c1.fails("FINAL", "DELETE FROM entries")
	c1.fails("TC421", "INSERT INTO entries VALUES (1, 2027, 'west')")
	c1.returns("Asia/Shanghai 7 0", "SELECT concat_ws(' ', current_setting('timezone'), version, (SELECT count(*) FROM jobs)) FROM schema_migrations")
	teller := strings.Replace(r.database("c1").server.DSN(), "app@", "teller:secret@", 1)
	session{r, r.connect(teller)}.returns(5, "SELECT account FROM entries")
	r.awaitValid()

	c0.run(`DROP TRIGGER final ON entries; DROP POLICY own_branch ON entries; REVOKE SELECT ON entries FROM staff; DROP TABLE entries_2027;
		ALTER DATABASE app RESET timezone; ALTER FUNCTION final SECURITY DEFINER`)
	r.awaitFinding(cellcommand.RuleSchemaDrift, "TRIGGER", "own_branch", "staff", "entries_2027", "Asia/Shanghai", "public.final()")
	r.beginMove("0", "c0", "c1")
	r.endMove(string(cellcommand.RuleSchemaDrift))
}

func invalidKeys(r realCells) {
	r.inAll("CREATE TABLE accounts (id varchar(34) PRIMARY KEY, balance bigint)")
	c0 := r.in("c0").run("INSERT INTO accounts VALUES ('9500000000000000001', 10)")
	r.declare("accounts/id")
	r.until("the keys are refused", func() bool { return strings.Contains(r.condition(v1alpha1.ConditionReady).Message, "KeyValue") })
	c0.run("UPDATE accounts SET balance = 11")
	r.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.KeyType = v1alpha1.KeyHashed })
	r.awaitReady()
	c0.run("UPDATE accounts SET balance = 12")

	r.inAll("CREATE TABLE cards (account text)")
	c0.run("INSERT INTO cards VALUES (NULL)")
	r.declare("accounts/id", "cards/account")
	r.until("the new table is refused", func() bool { return strings.Contains(r.condition(v1alpha1.ConditionReady).Message, "KeyValue") })
	c0.run("UPDATE cards SET account = 'XX00TEST0001'")
	r.awaitReady()
}

func removeKeySpace(r realCells) {
	r.inAll("CREATE TABLE accounts (id text PRIMARY KEY); CREATE SEQUENCE numbers")
	r.start("accounts/id", "managed")
	r.in("c0").eventuallyReturns(false, "SELECT has_sequence_privilege('numbers', 'UPDATE')")
	c0 := r.in("c0").run("CREATE VIEW owned AS SELECT * FROM accounts WHERE tripod.owns(id)")
	const write = "SELECT tripod.enter('XX00'::text); INSERT INTO accounts VALUES ('XX00') ON CONFLICT DO NOTHING"
	c0.fails("22P02", write)
	r.annotate(v1alpha1.AnnotationRemove, string(r.keySpace.UID))
	r.until("the check is removed", func() bool { return r.condition(v1alpha1.ConditionReady).Reason == v1alpha1.ReasonCheckRemoved })
	c0.run(write+"; SELECT setval('numbers', 1)").returns("XX00", "SELECT id FROM owned")

	c0.run("DROP VIEW owned")
	r.recreateKeySpace()
	r.keySpace.Spec.KeyType = v1alpha1.KeyHashed
	r.awaitReady()
	c0.run(write)
	r.move("0-9", "c0", "c1")
	r.recreateKeySpace()
	r.annotate(v1alpha1.AnnotationRemove, string(r.keySpace.UID))
	r.until("the removal is denied", func() bool { return r.condition(v1alpha1.ConditionReady).Reason == v1alpha1.ReasonRemovalDenied })
	c0.fails("TC421", write)
	r.in("c2").fails("TC421", write)
}

func continuousRules(r realCells) {
	r.inAll(`CREATE TABLE payments (account bigint, id bigserial UNIQUE, reference text UNIQUE, PRIMARY KEY (account, id));
		CREATE TABLE events (account bigint NOT NULL, body json); ALTER TABLE events REPLICA IDENTITY FULL`)
	r.keySpace.Spec.Cells[0].InitialSlots = ""
	r.start("payments/account", "events/account")
	r.awaitFinding("UniqueIndex", "payments_reference_key")
	r.awaitFinding("ManagedIDs", "payments_id_seq")
	r.awaitFinding("ReplicaIdentity", "body")
	for _, finding := range r.keySpace.Status.Findings {
		r.inAll(finding.SQL)
	}
	r.declare("payments/account", "events/account", "managed")
	r.awaitValid()
}

func newEnumValue(r realCells) {
	r.inAll("CREATE TYPE state AS ENUM ('open'); CREATE TABLE accounts (id int PRIMARY KEY, state state)")
	r.keySpace.Spec.Approvals = &v1alpha1.ApprovalPolicy{Required: 1}
	r.start("accounts/id")
	r.beginMove("5-9", "c0", "c1")
	r.until("the run asks for approval", func() bool { return len(r.run.Questions()) == 1 })
	r.in("c0").run("ALTER TYPE state ADD VALUE 'frozen'").run("INSERT INTO accounts VALUES (5, 'frozen')")
	r.until("the move shows the error", func() bool { return r.runEnded() || strings.Contains(r.keySpace.Status.Move.Message, "frozen") })
	r.answer("ben", v1alpha1.StepApprove, v1alpha1.DecisionApprove)
	if r.endMove(`"frozen"`); r.run.Status.Measured != nil {
		r.Error("writes were paused")
	}
}

func failingCheckFunction(r realCells) {
	r.inAll(`CREATE FUNCTION mod97(n text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n::numeric % 97; END';
		CREATE FUNCTION valid(n text) RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN mod97(n) = 1; END';
		CREATE TABLE accounts (id bigint PRIMARY KEY, number text CHECK (valid(number)))`)
	r.in("c0").run("INSERT INTO accounts VALUES (5, '98')")
	r.start("accounts/id")
	r.beginMove("5-9", "c0", "c1")
	r.endMove("mod97(text)")
	r.inAll("ALTER FUNCTION valid SET search_path = public")
	r.move("5-9", "c0", "c1")
}

func everyRule(r realCells) {
	c0 := r.in("c0").run(`CREATE EXTENSION citext; CREATE COLLATION own FROM "C"; CREATE SEQUENCE ring CYCLE; CREATE SEQUENCE countdown INCREMENT -1;
		CREATE TABLE users (user_id text PRIMARY KEY, parent text REFERENCES users, email text, number smallserial);
		CREATE UNIQUE INDEX ON users (lower(email)) WHERE email <> '';
		CREATE TABLE logins (user_id citext PRIMARY KEY); CREATE TABLE labels (user_id text COLLATE own PRIMARY KEY); CREATE TABLE weights (user_id float8 PRIMARY KEY);
		CREATE TABLE derived (raw text NOT NULL, user_id text GENERATED ALWAYS AS (lower(raw)) STORED);
		CREATE TABLE orders (id uuid PRIMARY KEY, user_id text NOT NULL, during tsrange, EXCLUDE USING gist (during WITH &&));
		CREATE TABLE items (id serial PRIMARY KEY, "order" uuid REFERENCES orders ON DELETE SET NULL);
		CREATE TABLE notes (item int REFERENCES items INITIALLY DEFERRED, body json);
		CREATE RULE silent AS ON DELETE TO orders DO INSTEAD NOTHING; ALTER TABLE orders ENABLE ALWAYS RULE silent;
		CREATE TABLE base (user_id text PRIMARY KEY); CREATE TABLE heir () INHERITS (base);
		CREATE TABLE codes (code text UNIQUE); ALTER TABLE users ADD code text REFERENCES codes (code);
		INSERT INTO orders VALUES (gen_random_uuid(), 'ana'); INSERT INTO items ("order") SELECT id FROM orders; INSERT INTO notes SELECT id FROM items`)
	rulesOf := func(findings []cellcommand.Finding) string {
		var rules []string
		for _, finding := range findings {
			rules = append(rules, string(finding.Rule))
		}
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(rules))), " ")
	}
	if _, findings := r.assess("users.user_id"); rulesOf(findings) !=
		"ForeignKey KeyGenerated KeyNull KeyType MissingKey ReferenceKey ReplicaIdentity SequenceRange TableKind Trigger UniqueIndex" {
		r.Errorf("the findings are %q", findings)
	}
	// These need a decision: the key of weights, the inheritance, the exclusion constraint, the key of codes, and the descending sequence.
	if _, findings := r.correct([]session{c0}, "users.user_id"); rulesOf(findings) != "KeyType ReferenceKey SequenceRange TableKind UniqueIndex" {
		r.Errorf("the proposed SQL leaves %q", findings)
	}
	c0.run("INSERT INTO notes (item) SELECT id FROM items").returns("ana ana", "SELECT user_id FROM notes")
}
