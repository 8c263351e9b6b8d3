package cellsim

import (
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// TestRealDatabasesAcceptTheEnginesCommands replaces the modelled databases with PostgreSQL and the guard's code.
func TestRealDatabasesAcceptTheEnginesCommands(t *testing.T) {
	w := newWorld(1, 2, 10)
	w.keySpace.Spec.Database, w.keySpace.Spec.Cells[0].InitialSlots = celltest.Database, "0-9"
	for _, d := range w.databases {
		d.server = celltest.Start(t)
		d.server.Exec("CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint)")
		d.dataset.Spec.Members = []v1alpha1.DatasetMember{{Cluster: d.dataset.Status.Primary, Address: d.server.Address()}}
	}
	source, target := w.databases[0].server, w.databases[1].server
	source.Exec("INSERT INTO accounts SELECT generate_series(0, 99), 0")
	w.await(t, "the KeySpace is ready", w.idle)
	backup := w.store

	w.startRun(firstMove)
	w.awaitPhase(t, v1alpha1.SlotsClosing)
	w.tick()
	w.restore(w.store)
	w.expectEnd(t, v1alpha1.RunAborted, "the hub was restored")
	source.Exec("UPDATE accounts SET balance = 1")

	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.PinnedKeys = []v1alpha1.PinnedKey{{Key: "11"}} })
	w.startRun(firstMove, v1alpha1.SlotMove{Slots: "0", From: "c1", To: "c0"})
	w.expectEnd(t, v1alpha1.RunCompleted, "")
	w.restore(backup)
	w.await(t, "the moved rows are deleted", w.idle)
	for server, count := range map[*celltest.Server]string{source: "91", target: "9"} {
		server.Exec("DO $$ BEGIN ASSERT (SELECT sum(balance) = " + count + " AND bool_and(tripod.owns(id)) FROM accounts); END $$")
	}
}
