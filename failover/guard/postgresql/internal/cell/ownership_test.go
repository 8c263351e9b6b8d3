package cell_test

import (
	"fmt"
	"strconv"
	"strings"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func refuseForeignWrites(r *rig) {
	r.createLedger()
	r.assign(slots.Set{{First: 7, Last: 7}}, "b", "")
	r.finish("a", cellcommand.Sync)
	a := r.client("a").run("CREATE TABLE entries_later PARTITION OF entries DEFAULT; INSERT INTO entries VALUES (1)")
	a.fails("TC421", "SELECT tripod.enter(7)", "SELECT tripod.enter('-17')", "INSERT INTO accounts VALUES (107)", "UPDATE accounts SET balance = 1",
		"DELETE FROM accounts WHERE id = 7", "UPDATE accounts SET id = 107 WHERE id = 2", "UPDATE accounts SET id = 101 WHERE id = 7",
		"INSERT INTO accounts VALUES (7) ON CONFLICT (id) DO UPDATE SET balance = 1", "INSERT INTO entries_later VALUES (1007)",
		"UPDATE entries SET account = 57", "MERGE INTO accounts USING (SELECT) s ON id = 7 WHEN MATCHED THEN DELETE")
	a.fails("22004", "SELECT tripod.enter(NULL::bigint)")
	_, err := a.PgConn().CopyFrom(r.Context(), strings.NewReader("101\n107\n"), "COPY accounts (id) FROM STDIN")
	if e := serverError(err); e.Code != "TC421" || e.Detail != `{"slot":7,"cell":"b","epoch":2}` {
		r.Errorf("COPY: got %v with the detail %s", err, e.Detail)
	}
	a.run("UPDATE accounts SET balance = 1 WHERE tripod.owns(id)").returns(90, "SELECT sum(balance)::bigint FROM accounts")
	r.client("a").run("SELECT set_config(name, 'on', false) FROM pg_settings WHERE name IN ('force_parallel_mode', 'debug_parallel_query')").
		returns(90, "SELECT count(*) FROM accounts WHERE tripod.owns(id) AND tripod.owner(id) = 'a'")
	a.returns("a b (7,b,2,)", "SELECT concat_ws(' ', tripod.cell(), tripod.owner(17), s) FROM tripod.slots s WHERE slot = 7")
	a.fails("42501", "DELETE FROM tripod_cell.state", "SELECT setval('tripod_cell.version', 1)")
}

// Each transaction has run its statement before, so it takes no new lock that would refresh its cached functions.
func closeRefusesOlderTransactions(r *rig) {
	r.createLedger()
	r.beginMove(1, 1, "a", "b")
	r.publish()
	open := map[client]string{}
	for i, level := range isolationLevels {
		open[r.client("a").run("BEGIN READ ONLY, ISOLATION LEVEL "+level)] = "SELECT tripod.enter(%d)"
		open[r.client("a").run("BEGIN ISOLATION LEVEL "+level)] = "UPDATE accounts SET balance = 1 WHERE id = %d + " + strconv.Itoa(10*i)
	}
	for c, statement := range open {
		c.run(fmt.Sprintf(statement+"; SELECT tripod.owns(2); SAVEPOINT s; "+statement+"; ROLLBACK TO s", 2, 1))
	}
	r.closeSlots()
	r.finish("a", cellcommand.Close)
	for c, statement := range open {
		c.fails("TC503", fmt.Sprintf(statement, 1))
		c.run("ROLLBACK TO s; " + fmt.Sprintf(statement, 3) + "; ROLLBACK")
	}
}

// The transaction has a cached plan in which the slot is unrestricted. Only the sequence tells it otherwise.
func staleSession(r *rig) {
	r.createLedger()
	for i, level := range isolationLevels {
		enter := fmt.Sprintf("SELECT tripod.enter(%d)", i)
		c := r.client("a").run("BEGIN ISOLATION LEVEL " + level).run(enter).run(enter)
		r.assign(slots.Set{{First: int32(i), Last: int32(i)}}, "b", "")
		r.finish("a", cellcommand.Sync)
		if _, err := c.Exec(r.Context(), enter); !strings.HasPrefix(serverError(err).Code, "TC") {
			r.Errorf("%s: got %v, want a refusal", level, err)
		}
	}
}

func closeWaitsForTransactions(r *rig) {
	r.createLedger()
	r.beginMove(1, 1, "a", "b")
	r.publish()
	reader := r.client("a").run("BEGIN READ ONLY; SELECT tripod.enter(1)")
	r.closeSlots()
	r.expect(r.request("a", cellcommand.Close), cellcommand.Pending, fmt.Sprint("process ", reader.PgConn().PID()))
	r.client("a").run("SET lock_timeout = 1; INSERT INTO entries VALUES (2)").fails("TC503", "SELECT tripod.enter(1)")
	r.openIn("a")
	reader.run("COMMIT")

	writer := r.client("a").run("BEGIN; SELECT tripod.enter(1)")
	r.closeSlots()
	r.expect(r.request("a", cellcommand.Sync), cellcommand.Pending)
	writer.run("INSERT INTO entries VALUES (11); PREPARE TRANSACTION 'p'").fails("TC503", "SELECT tripod.enter(1)")
	r.expect(r.request("a", cellcommand.Close), cellcommand.Pending, "prepared transaction")
	writer.run("COMMIT PREPARED 'p'")
	r.finish("a", cellcommand.Close)
	r.Replicas = []string{"south-1"}
	r.expect(r.request("a", cellcommand.Close), cellcommand.Pending, "south-1")
}

func pinWaitsForOlderTransaction(r *rig) {
	r.createLedger()
	older := r.client("a").run("BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO entries VALUES (11)")
	r.Scheme.Pinned = []string{"11"}
	r.assign(slots.Set{{First: 10, Last: 10}}, "a", "")
	r.finish("a", cellcommand.Sync)
	older.returns(10, "SELECT tripod.enter(11)")
	r.beginMove(10, 10, "a", "b")
	r.closeSlots()
	r.expect(r.request("a", cellcommand.Sync), cellcommand.Pending, "open transaction")
	older.run("PREPARE TRANSACTION 'p'")
	r.expect(r.request("a", cellcommand.Sync), cellcommand.Pending, "prepared transaction")
	older.run("COMMIT PREPARED 'p'")
	r.finish("a", cellcommand.Sync)
	older.run("SELECT tripod.enter(1)").fails("TC503", "SELECT tripod.enter(11)", "SELECT tripod.enter('011')")
}

func batchJob(r *rig) {
	r.Scheme.Slots = 10000
	r.createLedger()
	r.beginMove(0, 4999, "a", "b")
	r.finish("a", cellcommand.Sync)
	r.client("a").run("BEGIN; INSERT INTO accounts SELECT generate_series(100, 10099)").
		returns(true, "SELECT count(*) < 20 FROM pg_locks WHERE pid = pg_backend_pid()")
}

func keyFunction(r *rig, hashed bool) {
	r.Scheme = slots.Scheme{Hashed: hashed, Slots: 9973, Pinned: []string{"42", "-7"}}
	r.create("")
	keys := map[string][]string{
		"bigint": {"0", "7", "-7", "42", "9973", "-9223372036854775808", "9223372036854775807"},
		"text":   {"+42", "0042", "-12345", "-7"},
	}
	if hashed {
		keys["text"] = append(keys["text"], "", `\`, `\x41`, `a\\101`, "账户", "it's\n")
		keys["uuid"] = []string{"0b0e7c1e-5f3a-4c57-9d0a-6a1f0f6f2b11"}
	}
	a := r.client("a")
	for keyType, texts := range keys {
		for _, key := range texts {
			want, _ := r.Scheme.Slot(key)
			a.returns([]int32{want, want}, "SELECT ARRAY[tripod.slot(k), tripod.enter(k)] FROM CAST($1::text AS "+keyType+") k", key)
		}
	}
}

// A session that kept an outdated domain constraint would still be correct, but would call PL/pgSQL for every row.
func fastCheck(r *rig) {
	r.createLedger()
	a := r.superuser("a").run("INSERT INTO entries VALUES (1); SELECT tripod.enter(1)")
	r.assign(slots.Set{{First: 7, Last: 7}}, "b", "")
	r.finish("a", cellcommand.Sync)
	a.fails("TC421", "INSERT INTO accounts VALUES (-7)")
	a.run("SELECT tripod.enter(1)").run(`BEGIN; SET LOCAL track_functions = 'all'; SELECT tripod.enter(-1);
		INSERT INTO accounts VALUES (-1); UPDATE accounts SET balance = 1 WHERE id = 1; DELETE FROM entries`)
	a.returns("[]", "SELECT ARRAY(SELECT funcname::text FROM pg_stat_xact_user_functions WHERE calls > 0 AND funcname <> 'confirmed')")
}
