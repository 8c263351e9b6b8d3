package cell_test

import (
	"os"
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/released"
)

// The sample is the volume of cell a. Slots 0 and 1 have moved to cell b, and slots 2 and 3 are closed for a second move.
// A dump would not do, because the ownership check refuses every write to a restored dump.
func TestReleasedCellVolume(t *testing.T) {
	if os.Getenv("POSTGRESQL_PROGRAMS") != "" {
		t.Skip("the sample requires the default major version of PostgreSQL")
	}
	newRig := func(t *testing.T) *rig {
		return &rig{T: t, servers: map[string]*celltest.Server{"a": celltest.Start(t)},
			Request: cellcommand.Request{KeySpace: "pay/accounts", Scheme: slots.Scheme{Slots: 10, Pinned: []string{"70"}}}}
	}
	released.SampleDirectory(t, "tripod-guard-cell.tar.xz", func(t *testing.T) string {
		r := newRig(t)
		r.servers["b"] = celltest.Start(t)
		r.createLedger()
		r.move(0, 1)
		r.beginMove(2, 3, "a", "b")
		r.copyRows()
		r.seal()
		server := r.servers["a"]
		server.Stop()
		if err := os.Remove(server.Path("data/postmaster.opts")); err != nil {
			t.Fatal(err)
		}
		return server.Path("")
	}, func(t *testing.T, extract func(string)) {
		r := newRig(t)
		server := r.servers["a"]
		server.Stop()
		if err := os.RemoveAll(server.Path("data")); err != nil {
			t.Fatal(err)
		}
		extract(server.Path(""))
		server.Run(celltest.GuardConfig)
		checkOwnership := func() {
			t.Helper()
			a := r.client("a").run("SELECT tripod.enter(9); INSERT INTO entries VALUES (9), (70)")
			a.fails("TC421", "INSERT INTO entries VALUES (1)")
			a.fails("TC503", "INSERT INTO entries VALUES (2)")
			r.superuser("a").returns(3, "SELECT tripod_cell.released_epoch()")
		}
		checkOwnership()

		t.Log("The requests have no ranges, so the guard must read the epoch, the slots and the move from the database.")
		r.list("accounts/id", "entries/account")
		r.Epoch = 5
		r.beginMove(2, 3, "a", "b")
		r.expect(r.request("a", cellcommand.Sync), cellcommand.Stale)
		r.Epoch++
		released.Equal(t, r.finish("a", cellcommand.Sync).Problems, nil)
		r.finish("a", cellcommand.Close)
		checkOwnership()
		r.superuser("a").returns("tripod_move_6", "SELECT pubname FROM pg_publication")

		t.Log("The guard cancels the second move, and deletes the rows of the first.")
		r.openIn("a")
		r.endMove()
		r.client("a").run("INSERT INTO entries VALUES (2)")
		a := r.client("a").run(`ALTER TABLE entries DETACH PARTITION entries_low; INSERT INTO entries_low VALUES (11, gen_random_uuid());
			ALTER TABLE entries ATTACH PARTITION entries_low FOR VALUES FROM (0) TO (50)`)
		r.finish("a", cellcommand.Maintain)
		r.Slots = slots.Set{{First: 0, Last: 0}}
		r.finish("a", cellcommand.Delete)
		r.superuser("a").returns(91, "SELECT count(*) FROM accounts")

		t.Log("It keeps the rows of a partitioned table, and those of a table whose check was disabled after the upgrade.")
		a.run("ALTER TABLE accounts DISABLE TRIGGER tripod_cell_insert; ALTER TABLE accounts ENABLE TRIGGER tripod_cell_insert")
		r.Slots = slots.Set{{First: 1, Last: 1}}
		released.Equal(t, server.Await(r.request("a", cellcommand.Delete)).Outcome, cellcommand.Refused)
		r.superuser("a").returns(91, "SELECT count(*) FROM accounts")
		r.superuser("a").returns(1, "SELECT count(*) FROM entries WHERE account = 11")
	})
}
