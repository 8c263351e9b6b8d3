package effector_test

import (
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestMariaDBRestartsAStandbyThatABackupLocks(t *testing.T) { testLockedStart(t, server.Name) }
func TestMySQLRestartsAStandbyThatABackupLocks(t *testing.T)   { testLockedStart(t, "mysql") }

// testLockedStart lets a backup job reconnect to a crashed standby, and take its lock again before the relay log is applied.
func testLockedStart(t *testing.T, driver string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	lock := func() {
		wait(t, time.Minute, "the backup has its lock", func() bool { return f.root("north-2").Exec(ctx, "FLUSH TABLES WITH READ LOCK") == nil })
	}
	client := f.client("north-1")
	must(t, client.All(ctx, "CREATE TABLE ledger.backlog (id int PRIMARY KEY)", "INSERT INTO ledger.backlog VALUES (1)"))
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.backlog", "1")
	lock()
	for range 17 {
		must(t, client.Exec(ctx, "INSERT INTO ledger.backlog SELECT id + (SELECT max(id) FROM ledger.backlog) FROM ledger.backlog"))
	}

	crashed := f.process("north-2", driver+"d")
	must(t, syscall.Kill(crashed, syscall.SIGKILL))
	wait(t, time.Minute, "the server has exited", func() bool { return f.process("north-2", driver+"d") != crashed })
	lock()
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.backlog", "131072")
	f.until("north-2", "it replicates again", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
	f.transfers("north-1", 1)
}
