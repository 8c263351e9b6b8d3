package cell_test

import (
	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func inspectProblems(r *rig) {
	r.create(`CREATE TABLE users (id bigint PRIMARY KEY, email text UNIQUE, parent bigint REFERENCES users);
		CREATE TABLE orders (id integer GENERATED ALWAYS AS IDENTITY (INCREMENT 16) PRIMARY KEY, buyer bigint);
		ALTER TABLE orders ALTER id RESTART 3;
		CREATE TABLE notes (author bigint REFERENCES users);
		CREATE UNLOGGED TABLE carts (id bigint PRIMARY KEY);
		CREATE TABLE prices (id numeric PRIMARY KEY)`, "orders/buyer", "users/id", "carts/id", "prices/id", "absent/id", "notes/typo")
	r.client("a").run("ALTER TABLE users DISABLE TRIGGER USER")
	r.beginMove(0, 4, "a", "b")
	got := r.finish("a", cellcommand.Inspect)
	r.mentions(got, "public.users are missing or disabled")
	var rules []cellcommand.Rule
	for _, finding := range got.Findings {
		rules = append(rules, finding.Rule)
	}
	if diff := cmp.Diff([]cellcommand.Rule{"KeyType", "MissingTable", "MissingKey", "KeyNull", "Unlogged", "ForeignKey", "UniqueIndex", "ReplicaIdentity",
		"ManagedIDs"}, rules); diff != "" {
		r.Errorf("%s\n%q", diff, got.Findings)
	}
	older := r.request("a", cellcommand.Inspect)
	older.Protocol = 0
	r.expect(older, cellcommand.Refused)
	// A publication would make every UPDATE of this table fail.
	r.expect(r.request("a", cellcommand.Publish), cellcommand.Refused, "ReplicaIdentity")
	r.client("a").run("UPDATE orders SET buyer = 1")
}

func syncFollowsTables(r *rig) {
	b := r.client("b").run("CREATE TABLE old (id bigint); INSERT INTO old VALUES (7); CREATE SCHEMA tripod")
	r.list("old/id")
	r.expect(r.request("b", cellcommand.Read), cellcommand.Refused, "schema tripod")
	b.run("DROP SCHEMA tripod")
	r.mentions(r.finish("b", cellcommand.Read), "public.old has rows")
	r.Slots = slots.Set{{First: 7, Last: 7}}
	if problems := r.finish("b", cellcommand.Read).Problems; len(problems) > 0 {
		r.Error(problems)
	}

	const write = "INSERT INTO late VALUES (1)"
	r.create("", "late/id")
	r.mentions(r.finish("b", cellcommand.Sync), "does not exist")
	b.run("CREATE TABLE late (id bigint) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF late DEFAULT")
	b.run("DROP TRIGGER tripod_cell_insert ON late").run("BEGIN; " + write)
	r.mentions(r.finish("b", cellcommand.Sync), "locked the table")
	for _, change := range []string{"ROLLBACK", "ALTER TABLE part DISABLE TRIGGER USER", "DROP TRIGGER tripod_cell_insert ON late"} {
		b.run(change)
		r.finish("b", cellcommand.Sync)
		b.fails("TC421", write)
	}
	r.list()
	r.finish("b", cellcommand.Sync)
	b.fails("TC421", write)
	b.returns(1, "SELECT version FROM tripod_cell.latest()")
	r.Epoch++
	r.finish("b", cellcommand.Sync)
	b.run(write)
}

func recreatedTables(r *rig) {
	r.create("CREATE TABLE accounts (id bigint)", "accounts/id")
	b := r.client("b")
	for _, ddl := range []string{
		"CREATE TABLE accounts (id smallint)",
		"CREATE TABLE accounts AS SELECT 1 AS id WITH NO DATA",
		"CREATE TABLE staged (id varchar(9)); ALTER TABLE staged RENAME TO accounts",
		"CREATE TABLE accounts (); ALTER TABLE accounts ADD id bigint",
		"CREATE TABLE accounts (id integer, wide bigint); ALTER TABLE accounts RENAME id TO narrow; ALTER TABLE accounts RENAME wide TO id",
		"CREATE TABLE accounts (id bigint) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF accounts DEFAULT",
		"CREATE TABLE accounts (id bigint) PARTITION BY LIST (id); CREATE TABLE part (id bigint); ALTER TABLE accounts ATTACH PARTITION part DEFAULT",
	} {
		b.run("DROP TABLE accounts; "+ddl).fails("TC421", "INSERT INTO accounts (id) VALUES (1)")
	}
	b.returns(6, "SELECT count(*) FROM pg_trigger WHERE tgrelid = 'part'::regclass")
	b.run("CREATE TEMPORARY TABLE accounts (id bigint); INSERT INTO accounts VALUES (1)")
}

func upgradeTriggers(r *rig) {
	r.createLedger()
	const outdated = "SELECT count(*) FROM pg_trigger WHERE pg_get_triggerdef(oid) LIKE '%tripod_cell.enter(%'"
	b := r.superuser("b").run(`UPDATE tripod_cell.state SET document = document - 'tables' || '{"schema": "older"}';
		DROP DOMAIN tripod_cell.bigint_key CASCADE; DROP FUNCTION tripod_cell.identity, tripod_cell.protect_tables CASCADE;
		CREATE TRIGGER tripod_cell_insert AFTER INSERT ON entries FOR EACH ROW
			WHEN (tripod_cell.enter(NEW.account, NEW.account) IS NULL) EXECUTE FUNCTION tripod_cell.check_write()`)
	b.returns(3, outdated)
	r.finish("b", cellcommand.Sync)
	b.returns(0, outdated)
	b.fails("TC421", "INSERT INTO entries VALUES (1)")
}
