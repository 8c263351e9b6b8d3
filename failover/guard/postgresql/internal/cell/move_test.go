package cell_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

var cases = map[string]func(*rig){
	"slots move there and back under load":                       moveUnderLoad,
	"every kind of write to a foreign slot is refused":           refuseForeignWrites,
	"a close refuses older transactions that have not entered":   closeRefusesOlderTransactions,
	"a close waits for entered transactions and blocks no other": closeWaitsForTransactions,
	"a move waits for a transaction that is older than a pin":    pinWaitsForOlderTransaction,
	"a batch job needs no lock for each slot":                    batchJob,
	"a transaction does not trust its cached map":                staleSession,
	"numeric keys have the slots of the Go function":             func(r *rig) { keyFunction(r, false) },
	"hashed keys have the slots of the Go function":              func(r *rig) { keyFunction(r, true) },
	"late and repeated commands do no harm":                      lateCommands,
	"a gap in the copy is never sealed":                          damagedCopy,
	"a comparison waits for a long transaction":                  comparisonWaits,
	"a failing copy is refused and cleaned up":                   failingCopy,
	"a large table and a large transaction move":                 largeMove,
	"a slow target keeps its replication connection":             slowTarget,
	"unusual tables move without superuser permissions":          unusualTables,
	"Inspect names what prevents a move":                         inspectProblems,
	"Sync follows changes of the tables":                         syncFollowsTables,
	"a cleanup keeps rows that no move has copied":               keepUncopiedRows,
	"a re-created table is checked without a Sync":               recreatedTables,
	"Sync replaces the triggers of an older guard":               upgradeTriggers,
	"a write to an unrestricted slot calls no function":          fastCheck,
	"a restored dump waits for the hub":                          restoredDump,
	"a restored data directory waits for the hub":                restoredDataDirectory,
	"the cutover compares the changes after the comparison":      cutoverComparison,
	"a cleanup follows added and renamed columns":                cleanupAfterMigration,
	"a cleanup keeps a row that changes between its passes":      cleanupOfChangedRows,
	"a rollback keeps rows that a superuser wrote to the target": keepBypassingWrites,
	"an older guard's record of a finished cleanup expires":      staleCopyRecord,
	"the target authenticates the source":                        unauthenticatedSource,
	"the target verifies the source's certificate":               unverifiedSource,
}

var isolationLevels = []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}

// load sends deposits to random cells, as the worst possible router would. stop returns how many were acknowledged.
func (r *rig) load() (stop func() int64) {
	var stopped atomic.Bool
	var acknowledged atomic.Int64
	var writers sync.WaitGroup
	for _, level := range isolationLevels {
		cells := []client{r.client("a"), r.client("b")}
		writers.Go(func() {
			for tick := time.Tick(2 * time.Millisecond); !stopped.Load(); <-tick {
				cell, account := rand.N(2), rand.N(100)
				_, err := cells[cell].Exec(r.Context(), fmt.Sprintf(`SET TRANSACTION ISOLATION LEVEL %s; SELECT tripod.enter(%d);
					UPDATE accounts SET balance = balance + 1 WHERE id = %[2]d; SELECT pg_sleep(0.001); INSERT INTO entries VALUES (%[2]d)`, level, account))
				staying := cell == 0 && account%10 > 4
				if code := serverError(err).Code; err == nil {
					acknowledged.Add(1)
				} else if code != "40001" && (staying || code != "TC421" && code != "TC503") {
					r.Errorf("deposit to account %d: %v", account, err)
					return
				}
			}
		})
	}
	return func() int64 {
		stopped.Store(true)
		writers.Wait()
		return acknowledged.Load()
	}
}

func moveUnderLoad(r *rig) {
	r.createLedger()
	stop := r.load()
	defer stop()
	for _, cells := range [][2]string{{"a", "b"}, {"b", "a"}} {
		r.beginMove(0, 4, cells[0], cells[1])
		for _, cell := range cells {
			if got := r.finish(cell, cellcommand.Inspect); len(got.Problems)+len(got.Findings) > 0 {
				r.Fatal(got.Problems, got.Findings)
			}
		}
		r.copyRows()
		for range 3 {
			if diff := r.compare(); diff != "" {
				r.Fatal(diff)
			}
		}
		began := time.Now()
		if diff := r.seal(); diff != "" {
			r.Fatal(diff)
		}
		r.openIn(cells[1])
		r.Logf("writes paused for %v", time.Since(began))
		r.endMove()
	}
	r.finish("b", cellcommand.Delete)
	deposits := stop()
	r.client("a").returns(deposits, "SELECT sum(balance)::bigint FROM accounts")
	r.client("a").returns(deposits, "SELECT count(*) FROM entries")
	r.client("b").returns(0, "SELECT (SELECT count(*) FROM accounts) + (SELECT count(*) FROM entries)")
}

func lateCommands(r *rig) {
	r.createLedger()
	r.beginMove(0, 4, "a", "b")
	r.copyRows()
	subscribe := r.request("b", cellcommand.Subscribe)
	r.servers["a"].RestartGuard()
	r.servers["b"].RestartGuard()
	r.publish()
	r.finish("b", cellcommand.Subscribe)
	r.expect(r.request("b", cellcommand.Delete), cellcommand.Refused)
	r.expect(r.request("a", cellcommand.Delete), cellcommand.Refused)
	r.expect(r.request("a", cellcommand.Close), cellcommand.Refused, "writes have not been paused")
	r.client("a").fails("55006", "TRUNCATE entries_low", "ALTER TABLE accounts ADD note text", "DROP TABLE entries_high",
		"CREATE TABLE entries_rest PARTITION OF entries DEFAULT")
	r.client("b").run("CREATE TABLE unrelated (id integer)").fails("55006", "TRUNCATE entries", "DROP TABLE entries")
	r.client("a").fails("TC503", "UPDATE accounts SET id = 101 WHERE id = 9")

	r.compare()
	early := r.client("b").run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT")
	r.seal()
	// The source has replaced its check to publish and to close. The target has had no reason to replace its check.
	r.client("a").returns(3, "SELECT last_value FROM tripod_cell.version")
	r.client("b").returns(1, "SELECT version FROM tripod_cell.latest()")
	r.finish("a", cellcommand.Close)
	r.finish("b", cellcommand.Seal)
	r.expect(subscribe, cellcommand.Stale)
	r.expect(r.request("b", cellcommand.Delete), cellcommand.Refused)
	r.client("b").fails("TC503", "SELECT tripod.enter(1)")

	r.assign(r.Slots, "b", "")
	opening := r.request("b", cellcommand.Sync)
	opening.Since = r.Epoch
	r.expect(opening, cellcommand.Behind)
	r.Epoch += 1000
	if fenced := r.finish("b", cellcommand.Fence); fenced.Epoch != r.Epoch || fenced.Ranges[0].MovingTo != "b" {
		r.Errorf("Fence answered %+v, want the new epoch and the old map", fenced)
	}
	r.expect(opening, cellcommand.Stale)
	r.expect(r.request("a", cellcommand.Delete), cellcommand.Refused)
	r.endMove()
	early.fails("TC421", "SELECT tripod.enter(1)")
	r.finish("a", cellcommand.Delete)
	r.client("a").run("TRUNCATE entries").returns(50, "SELECT count(*) FROM accounts")
	r.client("b").returns(50, "SELECT count(tripod.enter(id)) FROM accounts")
	r.KeySpace = "pay/other"
	r.expect(r.request("a", cellcommand.Sync), cellcommand.Refused, "already cell a")
}

func damagedCopy(r *rig) {
	r.createLedger()
	r.beginMove(0, 4, "a", "b")
	r.copyRows()
	r.superuser("b").run("SET session_replication_role = replica; UPDATE accounts SET balance = 1 WHERE id = 1")
	if r.compare() == "" {
		r.Error("the digests are equal although a row differs")
	}
	r.servers["b"].RestartGuard()
	r.expect(r.request("b", cellcommand.Hold), cellcommand.Refused, "no longer has the database snapshot")
	r.superuser("b").run("UPDATE pg_subscription_rel SET srsubstate = 'f'") // A crash just after the copy leaves this state.
	r.expect(r.request("b", cellcommand.Hold), cellcommand.Refused, "no longer complete")
	r.awaitRefusal("b", cellcommand.Subscribe, "lost its replication slot")
	r.superuser("b").run("UPDATE pg_subscription_rel SET srsubstate = 'r'")
	r.superuser("a").run("ALTER ROLE tripod_move NOLOGIN").
		run("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_replication").run("SELECT pg_drop_replication_slot('tripod_move_2')")
	r.expect(r.request("a", cellcommand.Publish), cellcommand.Refused, "was dropped")
	r.closeSlots()
	r.expect(r.request("a", cellcommand.Close), cellcommand.Refused, "was dropped")
	r.expect(r.request("b", cellcommand.Seal), cellcommand.Pending)
	r.openIn("b")
	r.mentions(r.finish("b", cellcommand.Sync), "refuses transactions for key slots 0-4,")
	r.client("b").fails("TC503", "SELECT tripod.enter(1)")

	r.superuser("b").run("UPDATE tripod_cell.state SET complete = concat_ws(',', nullif(complete, ''), '0-4')")
	r.finish("b", cellcommand.Sync)
	r.client("b").run("SELECT tripod.enter(1)")
}

func comparisonWaits(r *rig) {
	r.createLedger()
	r.beginMove(0, 4, "a", "b")
	r.copyRows()
	long := r.client("a").run("BEGIN; INSERT INTO entries VALUES (1)")
	r.Comparison = 1
	r.finish("b", cellcommand.Hold)
	r.expect(r.request("a", cellcommand.Digest), cellcommand.Pending, "open transaction")
	r.client("a").run("SET lock_timeout = 1; INSERT INTO entries VALUES (2)")
	long.run("COMMIT")
	r.finish("a", cellcommand.Digest)
	long.run("INSERT INTO entries VALUES (3)")
	if rows := r.finish("b", cellcommand.Digest).Tables[1].Rows; rows != 2 {
		r.Errorf("the target's snapshot has %d entries, want the 2 before the marker", rows)
	}
}

func failingCopy(r *rig) {
	r.skipUnlessSlow()
	r.createLedger()
	r.client("b").run("ALTER TABLE accounts ADD CHECK (id < 0)")
	r.beginMove(0, 4, "a", "b")
	r.publish()
	r.awaitRefusal("b", cellcommand.Subscribe, "accounts_id_check")
}

func (r *rig) awaitRefusal(cell string, step cellcommand.Step, phrase string) {
	var response cellcommand.Response
	for began := time.Now(); response.Outcome != cellcommand.Refused && time.Since(began) < time.Minute; {
		response = r.servers[cell].In(r.T).Do(r.request(cell, step))
	}
	r.mentions(response, phrase)
}

func largeMove(r *rig) {
	r.skipUnlessSlow()
	r.createLedger()
	a := r.client("a").run("INSERT INTO accounts SELECT generate_series(100, 999999)")
	r.beginMove(0, 4, "a", "b")
	r.copyRows()
	a.run("UPDATE accounts SET balance = 1 WHERE tripod.owns(id)")
	if diff := r.compare(); diff != "" {
		r.Fatal(diff)
	}
	r.seal()
	r.openIn("b")
	r.endMove()
	r.finish("a", cellcommand.Delete)
	for cell := range r.servers {
		r.client(cell).returns(500000, "SELECT sum(balance)::bigint FROM accounts")
	}
}

// A target that lost its connection would begin a large transaction again, and might never finish it.
func slowTarget(r *rig) {
	r.skipUnlessSlow()
	r.createLedger()
	r.client("b").run(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(7); RETURN NEW; END';
		CREATE TRIGGER slow BEFORE UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION slow()`)
	r.beginMove(0, 4, "a", "b")
	r.copyRows()
	r.superuser("b").run("SET session_replication_role = replica; ALTER TABLE accounts ENABLE REPLICA TRIGGER slow")
	r.client("a").run("UPDATE accounts SET balance = 1 WHERE id = 1")
	if diff := r.compare(); diff != "" {
		r.Fatal(diff)
	}
	r.superuser("b").returns(0, "SELECT apply_error_count FROM pg_stat_subscription_stats")
}

func unusualTables(r *rig) {
	const table = `"it's ""$$"" %s"`
	r.Scheme = slots.Scheme{Hashed: true, Slots: 10, Pinned: []string{`o'$$\`}}
	r.create(`CREATE FUNCTION unprivileged() RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS
			'BEGIN ASSERT NOT (SELECT rolsuper FROM pg_roles WHERE rolname = session_user); RETURN true; END';
		CREATE TABLE `+table+` ("The Key" varchar(40) PRIMARY KEY CHECK (unprivileged()), at timestamptz DEFAULT now(), ratio float8 DEFAULT random(),
			twice float8 GENERATED ALWAYS AS (2 * ratio) STORED, padding text DEFAULT repeat('x', 1500));
		CREATE INDEX ON `+table+` (at) WHERE unprivileged();
		ALTER TABLE `+table+` ENABLE ROW LEVEL SECURITY;
		CREATE TABLE devices (id uuid PRIMARY KEY)`, `it's "$$" %s/The Key`, "devices/id")
	a := r.client("a").run("INSERT INTO " + table + ` SELECT '账\' || generate_series(1, 2000)`)
	r.beginMove(5, 10, "a", "b")
	estimate := r.finish("a", cellcommand.Inspect).Tables[0].Rows
	r.copyRows()
	a.run("INSERT INTO "+table+" VALUES ($1)", r.Scheme.Pinned[0]).run("INSERT INTO devices SELECT gen_random_uuid() FROM generate_series(1, 50)")
	if diff := r.compare(); diff != "" {
		r.Fatal(diff)
	}
	if rows := r.finish("a", cellcommand.Digest).Tables[0].Rows; rows != estimate+1 {
		r.Errorf("the batches of the checksum cover %d rows, want %d", rows, estimate+1)
	}
	r.seal()
	r.openIn("b")
	r.endMove()
	r.finish("a", cellcommand.Delete)
	a.returns(2000-estimate, `SELECT count(tripod.enter("The Key")) FROM `+table)
	r.client("b").returns(estimate+1, `SELECT count(tripod.enter("The Key")) FROM `+table)
}

func keepUncopiedRows(r *rig) {
	r.create("CREATE TABLE accounts (id bigint PRIMARY KEY); CREATE TABLE forgotten (id bigint PRIMARY KEY)", "accounts/id")
	r.client("a").run("INSERT INTO accounts VALUES (1), (11), (2); INSERT INTO forgotten VALUES (1), (2)")
	r.LocalTables = []cellcommand.Table{{Name: "forgotten"}}
	for _, slot := range []int32{1, 2} {
		r.move(slot, slot)
		r.list("accounts/id", "forgotten/id")
		r.LocalTables = nil
	}
	r.finish("a", cellcommand.Delete)
	r.Scheme.Pinned, r.Slots = []string{"11"}, slots.Set{{First: 10, Last: 10}}
	r.assign(r.Slots, "b", "")
	r.finish("a", cellcommand.Delete)
	r.client("a").returns("[1]", "SELECT array_agg(id) FROM accounts")

	r.Slots = slots.Set{{First: 1, Last: 1}}
	r.awaitRefusal("a", cellcommand.Delete, "public.forgotten")
	r.client("a").returns("[1]", "SELECT array_agg(id) FROM forgotten")
	r.superuser("a").run("SET session_replication_role = replica; DELETE FROM forgotten")
	r.finish("a", cellcommand.Delete)
}

// A server that trusts every client does not prove that it knows the password of the move.
func unauthenticatedSource(r *rig) {
	r.createLedger()
	r.beginMove(0, 4, "a", "b")
	r.publish()
	r.superuser("a").run("GRANT app TO tripod_move")
	r.expect(r.request("b", cellcommand.Subscribe), cellcommand.Pending, "channel binding")
	r.superuser("a").run("REVOKE app FROM tripod_move")
	r.finish("b", cellcommand.Subscribe)
	r.superuser("b").returns(true, "SELECT subconninfo LIKE '%channel_binding=require%' FROM pg_subscription")
}

func unverifiedSource(r *rig) {
	r.createLedger()
	r.beginMove(0, 4, "a", "b")
	r.publish()
	r.SourceCA = r.servers["b"].CA()
	r.expect(r.request("b", cellcommand.Subscribe), cellcommand.Pending, "x509")
	r.SourceCA = r.servers["a"].CA()
	r.finish("b", cellcommand.Subscribe)
	r.superuser("b").returns(true, "SELECT subconninfo LIKE '%sslmode=verify-full%' FROM pg_subscription")
	r.SourceCA = "" // a change of the source's spec does not interrupt the move
	r.finish("b", cellcommand.Subscribe)
}

// PostgreSQL skips a change whose row it cannot find, and reports no error.
func cutoverComparison(r *rig) {
	r.createLedger()
	for _, damage := range []string{"", "DELETE FROM accounts WHERE id = 1", "UPDATE accounts SET balance = 7 WHERE id = 2"} {
		r.beginMove(0, 4, "a", "b")
		r.copyRows()
		a := r.client("a").run("SET timezone = 'Asia/Shanghai'; BEGIN; UPDATE accounts SET balance = 5 WHERE id = 9")
		if diff := r.compare(); diff != "" {
			r.Fatal(diff)
		}
		r.superuser("b").run("SET session_replication_role = replica; " + damage)
		a.run(`UPDATE accounts SET balance = balance + 1 WHERE id = 1; INSERT INTO entries VALUES (3), (4); UPDATE entries SET account = 59 WHERE account = 3;
			SAVEPOINT s; DELETE FROM entries; ROLLBACK TO s; COMMIT`)
		r.publish()
		a.run("DELETE FROM entries WHERE account = 4")
		if diff := r.seal(); (diff == "") != (damage == "") {
			r.Errorf("after %q in the target, the digests have the difference %q", damage, diff)
		}
		r.openIn("a")
		r.endMove()
	}
	r.awaitRefusal("b", cellcommand.Delete, string(cellcommand.RuleMisplacedRows))
	r.client("b").returns("[2]", "SELECT array_agg(DISTINCT id % 10) FROM accounts")
}

func keepBypassingWrites(r *rig) {
	const bypass = "SET session_replication_role = replica; "
	rollBackCopy := func() {
		r.beginMove(0, 4, "a", "b")
		r.copyRows()
		r.openIn("a")
		r.endMove()
	}
	r.createLedger()
	// This transaction begins before the move, and commits after its rollback.
	early := r.superuser("b").run(bypass + "BEGIN; INSERT INTO accounts VALUES (1001)")
	r.beginMove(0, 4, "a", "b")
	r.copyRows()
	b := r.superuser("b").run(bypass + "INSERT INTO entries VALUES (3); UPDATE accounts SET balance = 7 WHERE id = 2")
	r.openIn("a")
	r.endMove()
	early.run("COMMIT")
	r.awaitRefusal("b", cellcommand.Delete, string(cellcommand.RuleMisplacedRows))
	b.returns("[1 2]", "SELECT array_agg(DISTINCT id % 10) FROM accounts")
	b.returns("[3]", "SELECT array_agg(account) FROM entries")

	// Once the operator has removed these rows, the copies of the next move are deleted as usual.
	b.run("DELETE FROM accounts; DELETE FROM entries")
	r.finish("b", cellcommand.Delete)
	rollBackCopy()
	r.finish("b", cellcommand.Delete)
	b.returns(0, "SELECT count(*) FROM accounts")

	// This statement makes a replica trigger an ordinary one, which then misses the write.
	rollBackCopy()
	b.run("ALTER TABLE accounts ENABLE TRIGGER ALL; INSERT INTO accounts VALUES (1001)")
	r.awaitRefusal("b", cellcommand.Delete, string(cellcommand.RuleMisplacedRows))
	b.returns(1, "SELECT count(*) FROM accounts WHERE id = 1001")
}

func cleanupAfterMigration(r *rig) {
	r.createLedger()
	r.move(0, 1)
	a := r.client("a").run("ALTER TABLE accounts ADD opened timestamptz DEFAULT clock_timestamp(); ALTER TABLE accounts RENAME balance TO amount")
	r.client("b").run("ALTER TABLE accounts ADD opened timestamptz; ALTER TABLE accounts RENAME balance TO amount")
	r.move(2, 3)
	r.Slots = slots.Set{{Last: 3}}
	r.finish("a", cellcommand.Delete)
	a.returns(60, "SELECT count(*) FROM accounts")
	r.superuser("a").returns(0, "SELECT count(*) FROM tripod_cell.checksums")
}

func cleanupOfChangedRows(r *rig) {
	r.createLedger()
	r.move(0, 1)
	writer := r.superuser("a").run("BEGIN; SET LOCAL session_replication_role = replica; UPDATE accounts SET balance = 1 WHERE id = 10")
	r.expect(r.request("a", cellcommand.Delete), cellcommand.Pending)
	writer.run("COMMIT")
	r.awaitRefusal("a", cellcommand.Delete, "public.accounts")
	r.client("a").returns("[0]", "SELECT array_agg(DISTINCT id % 10) FROM accounts WHERE NOT tripod.owns(id)")
}

func staleCopyRecord(r *rig) {
	r.createLedger()
	r.move(0, 1)
	r.finish("a", cellcommand.Delete)
	a := r.superuser("a").run(`UPDATE tripod_cell.state SET document = document || '{"copied": {"public.accounts.id": [{"first": 0, "last": 1}]}}'`)
	for began, recorded := time.Now(), true; recorded && time.Since(began) < time.Minute; {
		r.finish("a", cellcommand.Maintain)
		if err := a.QueryRow(r.Context(), "SELECT document ? 'copied' FROM tripod_cell.state").Scan(&recorded); err != nil {
			r.Fatal(err)
		}
	}
	a.run("SET session_replication_role = replica; INSERT INTO accounts VALUES (1)")
	r.awaitRefusal("a", cellcommand.Delete, string(cellcommand.RuleMisplacedRows))
}
