package effector_test

import (
	"fmt"
	"os"
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestMariaDBReportsAKilledCommitWithoutTheModule(t *testing.T) {
	f, ctx := newAdministeredPair(t, server.Name, withoutModule), t.Context()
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

func TestMariaDBRepairsAStandbyWithAReplicationFilter(t *testing.T) {
	testReplicationFilter(t, server.Name, "SET GLOBAL replicate_ignore_table = 'ledger.transfer'")
}

func TestMySQLRepairsAStandbyWithAReplicationFilter(t *testing.T) {
	testReplicationFilter(t, "mysql", "CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (ledger.transfer)")
}

func TestMariaDBReclonesAStandbyThatHasConnectedAtAnOffset(t *testing.T) {
	testConnectionAtAnOffset(t, server.Name, "MASTER_USE_GTID = no")
}

func TestMySQLReclonesAStandbyThatHasConnectedAtAnOffset(t *testing.T) {
	testConnectionAtAnOffset(t, "mysql", "SOURCE_AUTO_POSITION = 0")
}

func testConnectionAtAnOffset(t *testing.T, driver, withoutGTIDs string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	f.agree("north-1", "north-2")
	binlogs, err := f.root("north-1").Rows(ctx, "SHOW BINARY LOGS")
	must(t, err)
	last := binlogs[len(binlogs)-1]
	change := f.forProduct(fmt.Sprintf("CHANGE MASTER TO %s, MASTER_LOG_FILE = '%s', MASTER_LOG_POS = %s", withoutGTIDs, last["Log_name"], last["File_size"]))
	must(t, f.root("north-2").All(ctx, "STOP REPLICA", change, "START REPLICA"))
	f.awaitClone("north-2")
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2")
	f.awaitCheck("north-2", traits.MissingTransactionsCheck, "")
}

func testReplicationFilter(t *testing.T, driver, filter string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	statements := []string{"STOP REPLICA SQL_THREAD", filter, "START REPLICA SQL_THREAD"}
	if driver == server.Name {
		statements = []string{"STOP SLAVE", filter, "START SLAVE"}
	}
	f.agree("north-1", "north-2")
	must(t, f.root("north-2").All(ctx, statements...))
	answer, c := make(chan error, 1), f.client("north-1")
	go func() { answer <- f.transfer(ctx, c, "") }()
	f.awaitClone("north-2")
	<-answer // MySQL restarts a primary whose waiting commit blocks the clone
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2")
	f.awaitCheck("north-2", traits.MissingTransactionsCheck, "")

	t.Log("without a primary, only an operator can accept the loss")
	f.commit(func() { f.mayReturnTo = "nobody" })
	f.cutPower("north-1")
	must(t, f.root("north-2").All(ctx, statements...))
	file := f.volume("north-2", "data", "tripod.filtered-transactions")
	f.requireRefusedPromotion(file)
	must(t, os.Remove(file))
	f.awaitCheck("north-2", traits.MissingTransactionsCheck, "")
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.transfers("north-2", 1)
}
