package effector_test

import (
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/internal/mysql/server"
)

func TestMariaDBReportsAKilledCommitUntilTheStandbyHasIt(t *testing.T) {
	f, ctx := newAdministeredPair(t, server.Name), t.Context()
	f.awaitCheck("north-1", traits.DataSafetyCheck, "")
	f.cutPower("north-2")
	answer, c := f.stuck("north-1", ""), f.client("north-1")
	row, err := c.Row(ctx, "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'INSERT%'")
	must(t, err)
	must(t, c.Exec(ctx, "KILL QUERY ?", row.Int("id")))
	must(t, <-answer)
	f.awaitCheck("north-1", traits.DataSafetyCheck, "KILL")
	f.comeBack("north-2")
	f.awaitCheck("north-1", traits.DataSafetyCheck, "")
	f.agree("north-1", "north-2")

	t.Log("a table of another engine fails the check until it is converted")
	must(t, c.Exec(ctx, "CREATE TABLE ledger.legacy (id int) ENGINE = Aria"))
	f.awaitCheck("north-1", traits.DataSafetyCheck, "ledger.legacy")
	must(t, c.Exec(ctx, "ALTER TABLE ledger.legacy ENGINE = InnoDB"))
	f.awaitCheck("north-1", traits.DataSafetyCheck, "")
}
