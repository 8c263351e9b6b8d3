package cell_test

import (
	"os"
	"os/exec"
	"strings"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func (r *rig) execute(name string, args ...string) {
	r.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		r.Fatalf("%s: %v: %s", name, err, out)
	}
}

// refusesAsRestored returns the session of cell a that was refused.
func (r *rig) refusesAsRestored() client {
	r.Helper()
	a := r.client("a")
	a.fails("TC503", "INSERT INTO entries VALUES (9)", "DELETE FROM accounts WHERE id = 9")
	a.returns(false, "SELECT tripod.owns(9)")
	if _, err := a.Exec(r.Context(), "SELECT tripod.enter(9)"); !strings.Contains(serverError(err).Message, "restored") {
		r.Errorf("got %v, want a refusal that mentions the restore", err)
	}
	return a
}

func (r *rig) refusesUntilSync() {
	r.Helper()
	r.Epoch++
	r.finish("a", cellcommand.Fence)
	a := r.refusesAsRestored()
	r.finish("a", cellcommand.Sync)
	a.run("SELECT tripod.enter(9); INSERT INTO entries VALUES (9)").returns(true, "SELECT tripod.owns(9)")
}

func restoredDump(r *rig) {
	r.createLedger()
	dump, dsn := r.TempDir()+"/dump", r.servers["a"].SuperuserDSN()
	r.execute(celltest.Binary("pg_dump"), "--format=custom", "--no-sync", "--file", dump, dsn)
	r.superuser("a").run("DROP TABLE accounts, entries; DROP SCHEMA tripod, tripod_cell CASCADE")
	r.execute(celltest.Binary("pg_restore"), "--dbname", dsn, dump)
	r.refusesUntilSync()
}

func restoredDataDirectory(r *rig) {
	r.skipUnlessSlow()
	server := celltest.Start(r.T)
	r.servers = map[string]*celltest.Server{"a": server, "b": r.servers["b"]}
	r.createLedger()
	data, backup := server.Path("data"), server.Path("backup")
	server.Stop()
	r.execute("cp", "-a", data, backup)
	server.Run(celltest.GuardConfig)
	r.move(0, 4)

	r.Log("A restart needs no confirmation.")
	server.Stop()
	server.Run(celltest.GuardConfig)
	r.client("a").run("INSERT INTO entries VALUES (9)")

	r.Log("The data directory is replaced by the backup, and runs without a guard and then with its former guard.")
	server.Stop()
	if err := os.RemoveAll(data); err != nil {
		r.Fatal(err)
	}
	r.execute("mv", backup, data)
	server.Run("data/postgresql.conf")
	r.refusesAsRestored()
	server.Stop()
	server.Run(celltest.GuardConfig)
	r.refusesUntilSync()
	r.client("a").fails("TC421", "INSERT INTO entries VALUES (1)")

	r.Log("A released database keeps working, and one that a guard takes over needs a confirmation.")
	r.superuser("a").run("DROP ROLE tripod_monitor")
	r.client("a").run("INSERT INTO entries VALUES (9)")
	r.superuser("a").run("CREATE ROLE tripod_monitor")
	server.RestartGuard()
	r.refusesUntilSync()
}
