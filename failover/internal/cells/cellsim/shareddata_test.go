package cellsim

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"

	_ "github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func managedSequences(r realCells) {
	r.inAll(`CREATE SEQUENCE blocks INCREMENT 50; CREATE TABLE accounts (id bigserial PRIMARY KEY); CREATE TABLE jobs (id serial);
		CREATE TABLE entries (account bigint, id int GENERATED ALWAYS AS IDENTITY UNIQUE, number int, PRIMARY KEY (account, id))`)
	c0 := r.in("c0").run("INSERT INTO entries (account, number) SELECT 5, generate_series(1, 100); SELECT setval('blocks', 5000)")
	r.start("accounts/id", "entries/account", "jobs/local")
	r.awaitFinding("ManagedIDs", "public.blocks", "entries_id_seq")
	r.refusesMove("ManagedIDs")
	r.start("accounts/id", "entries/account", "jobs/local", "managed")

	r.move("7-9", "c0", "c2")
	r.beginMove("4-6", "c0", "c1")
	r.reach(v1alpha1.SlotsFollowing)
	c0.run("SELECT max(nextval('entries_id_seq')) FROM generate_series(1, 30000); INSERT INTO entries (account, number) VALUES (5, 101)")
	r.endMove("")
	r.in("c1").run("INSERT INTO entries (account, number) VALUES (5, 102)").returns(102, "SELECT number FROM entries ORDER BY id DESC LIMIT 1")

	r.inAll("CREATE TABLE later (id serial); CREATE SEQUENCE free")
	for _, sequence := range []string{"blocks", "entries_id_seq", "later_id_seq", "free"} {
		var values []string
		for _, d := range r.databases {
			// An ORM uses all 50 values of each block.
			values = append(values, r.in(d.name).column(fmt.Sprintf(`SELECT first + generate_series(0, CASE '%s' WHEN 'blocks' THEN 49 ELSE 0 END)
				FROM (SELECT nextval('%[1]s') FROM generate_series(1, 200)) AS calls(first)`, sequence))...)
		}
		if slices.Sort(values); len(slices.Compact(slices.Clone(values))) < len(values) {
			r.Errorf("sequence %s repeats a value", sequence)
		}
	}
	r.inAll("INSERT INTO accounts SELECT tripod.next_key('accounts_id_seq') FROM generate_series(1, 100)")
	c0.returns("1 2", "SELECT nextval('jobs_id_seq') FROM generate_series(1, 2)")

	r.Log("Frameworks call setval after they have loaded rows. Its value can belong to another cell.")
	const permissionDenied = "42501"
	for _, sequence := range []string{"blocks", "entries_id_seq", "later_id_seq"} {
		c0.fails(permissionDenied, "SELECT setval('"+sequence+"', 7)")
	}
	c0.fails(permissionDenied, "CREATE SEQUENCE fresh; SELECT setval('fresh', 7)")
	c0.run("GRANT UPDATE ON ALL SEQUENCES IN SCHEMA public TO app, PUBLIC").fails(permissionDenied, "SELECT setval('free', 7)")
	c0.returns("false true", "SELECT has_sequence_privilege('public', 'free', unnest('{UPDATE,USAGE}'::text[]))")
	c0.run("SELECT setval('jobs_id_seq', 7); ALTER SEQUENCE free RESTART 1000002").returns(true, "SELECT tripod_cell.is_in_lane('free')")
	r.asSuperuser("c0").run("SELECT setval('blocks', 7)").eventuallyReturns(true, "SELECT last_value > 5000 FROM blocks")
}

const referenceSchema = `CREATE TABLE currencies (code text PRIMARY KEY, number int UNIQUE, doubled int GENERATED ALWAYS AS (2 * number) STORED);
	CREATE TABLE accounts (id bigint PRIMARY KEY, currency text REFERENCES currencies)`

const currencies = "SELECT string_agg(code || number, ',' ORDER BY code) FROM currencies"

func referenceTables(r realCells) {
	c0 := r.in("c0").run(referenceSchema + "; INSERT INTO currencies VALUES ('EUR', 1), ('USD', 2); INSERT INTO accounts VALUES (5, 'EUR')")
	r.start("accounts/id", "currencies/reference")
	r.move("5-9", "c0", "c1")
	c1 := r.in("c1")
	c1.returns("EUR1,USD2", currencies)
	c1.fails("TC405", "INSERT INTO currencies VALUES ('CHF', 3)")
	c0.run("UPDATE currencies SET number = -number; UPDATE currencies SET number = 3 + number; INSERT INTO currencies VALUES ('JPY', 3)")
	c1.eventuallyReturns("EUR2,JPY3,USD1", currencies)
	r.mustCleanUp()

	r.Log("The reference cell cannot see that an account in another cell needs the row.")
	c0.run("DELETE FROM currencies WHERE code IN ('EUR', 'JPY')")
	r.awaitFinding(cellcommand.RuleReferenceCopy, "accounts_currency_fkey")
	c1.returns("EUR2,JPY3,USD1", currencies)
	c0.run("INSERT INTO currencies VALUES ('EUR', 4)")
	c1.eventuallyReturns("EUR4,USD1", currencies)
	r.awaitValid()
}

func referenceConflicts(r realCells) {
	r.inAll(referenceSchema)
	c0, c1 := r.in("c0").run("INSERT INTO currencies VALUES ('EUR', 1)"), r.in("c1").run("INSERT INTO currencies VALUES ('USD', 2)")
	r.start("accounts/id", "currencies/reference")
	r.awaitFinding(cellcommand.RuleReferenceCopy, "public.currencies")
	r.refusesMove(cellcommand.RuleReferenceCopy)
	c0.run("INSERT INTO currencies VALUES ('USD', 2)")
	c1.eventuallyReturns("EUR1,USD2", currencies)

	r.Log("The new reference cell lacks the last write of the former one.")
	r.database("c1").server.RestartGuard()
	c0.run("INSERT INTO currencies VALUES ('JPY', 3)")
	r.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.ReferenceCell = "c1" })
	r.awaitReady()
	r.awaitFinding(cellcommand.RuleReferenceCopy, "cell c1")
	c0.returns("EUR1,JPY3,USD2", currencies)
	c0.fails("TC405", "TRUNCATE currencies CASCADE")
	c1.run("INSERT INTO currencies VALUES ('JPY', 3), ('CHF', 4)")
	c0.eventuallyReturns("CHF4,EUR1,JPY3,USD2", currencies)
}

func migration(r realCells) {
	r.in("c0").run(referenceSchema + "; INSERT INTO currencies VALUES ('EUR', 1); INSERT INTO accounts SELECT generate_series(1, 100)")
	r.start("accounts/id", "currencies/reference")
	r.move("5-9", "c0", "c1")
	r.in("c2").eventuallyReturns("EUR1", currencies)
	steps := r.startOrder()
	for i, step := range steps {
		if step.Type == v1alpha1.ReleaseStepMigration {
			r.until(step.Name+" may start", func() bool { return r.mayMigrate(step) })
			r.in("c1").fails("TC405", "INSERT INTO currencies VALUES ('CHF', 3)") // The application has the role of its migrations.
			r.in(step.Application).run(`SET LOCAL application_name = 'tripod-migration'; ALTER TABLE currencies ADD since timestamptz; INSERT INTO currencies VALUES ('USD', 2);
				UPDATE currencies SET since = now(); ALTER TABLE currencies ALTER since SET NOT NULL;
				UPDATE accounts SET currency = 'USD'; ALTER TABLE accounts ALTER currency SET NOT NULL`)
		}
		steps[i].Phase = v1alpha1.ReleaseSucceeded
	}
	r.move("5-9", "c1", "c0")
	const since = "SELECT since FROM currencies"
	r.in("c2").eventuallyReturns(r.in("c0").value(since), since)
	r.in("c1").fails("TC405", "SET LOCAL application_name = 'tripod-migration'; DELETE FROM currencies")
}

// report adds up a query over all cells. Its first parameter is the argument of tripod.covers.
func (r realCells) report(query string, afterFirstCell func()) (total int64, _ error) {
	databases := map[string]*sql.DB{}
	for _, d := range r.databases {
		db, err := sql.Open("pgx", d.server.DSN())
		r.must(err)
		defer db.Close()
		databases[d.name] = db
	}
	err := cells.Report(r.Context(), databases, func(_ string, tx *sql.Tx, slots []byte) error {
		var part int64
		err := tx.QueryRowContext(r.Context(), query, slots).Scan(&part)
		if total += part; afterFirstCell != nil {
			afterFirstCell()
			afterFirstCell = nil
		}
		return err
	})
	return total, err
}

func reports(r realCells) {
	r.startAccounts()
	r.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.PinnedKeys = []v1alpha1.PinnedKey{{Key: "15"}} })
	r.awaitReady()
	const query = "SELECT coalesce(sum(balance), 0) FROM accounts WHERE tripod.covers($1, id)"
	refused := 0
	check := func(during func()) {
		if total, err := r.report(query, during); errors.Is(err, cells.ErrIncomplete) {
			refused++
		} else if err != nil || total != 100 {
			r.Fatalf("in phase %q, the report returns %d, %v", r.phase(), total, err)
		}
	}
	r.beginMove("5-9", "c0", "c1")
	r.until("the run has ended", func() bool {
		check(nil)
		return r.runEnded()
	})
	if r.endMove(""); refused == 0 {
		r.Error("no report met the pause")
	}
	refused = 0
	check(func() { r.move("0,10", "c0", "c2") })
	check(r.mustCleanUp)
	if check(nil); refused > 0 {
		r.Errorf("%d reports outside a pause were refused", refused)
	}
	r.in("c0").run("BEGIN ISOLATION LEVEL REPEATABLE READ").returns(0, "SELECT length(slots) FROM tripod.begin_report()")
}

func changeFeed(r realCells) {
	r.startAccounts()
	for _, cell := range []string{"c0", "c1"} {
		r.asSuperuser(cell).run("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
	}
	r.move("5-9", "c0", "c1")
	r.in("c1").run("UPDATE accounts SET balance = 2 WHERE id = 5")
	r.mustCleanUp()
	for cell, want := range map[string]string{"c0": "50 0", "c1": "51 1"} {
		r.asSuperuser(cell).returns(want, `SELECT (SELECT count(*) FROM pg_logical_slot_peek_changes('feed', NULL, NULL, 'only-local', filtered)
			WHERE starts_with(data, 'table public.accounts')) FROM unnest('{off,on}'::text[]) AS filtered`)
		r.asSuperuser(cell).run("SELECT pg_drop_replication_slot('feed')")
	}
}
