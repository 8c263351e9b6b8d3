package effector_test

import (
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"
)

// createSelectCrashes counts a known crash of MySQL: an InnoDB assertion fails when a replica's worker
// rolls back CREATE TABLE ... SELECT during its commit.
func (f *fleet) createSelectCrashes(name string) int {
	return strings.Count(f.guardLog(name), "table->get_ref_count() == 0")
}

// A global read lock, such as that of mysqldump, deadlocks with two workers that must commit in order. MySQL rolls back the later one.
func TestMySQLStandbyRecoversFromAReadLockDuringCreateTableSelect(t *testing.T) {
	f, ctx := newAdministeredPair(t, "mysql"), t.Context()
	awaitSession := func(name, condition string) {
		t.Helper()
		f.awaitValue(name, "SELECT count(*) > 0 FROM information_schema.processlist WHERE "+condition, "1")
	}
	first, second, reader, dump := f.root("north-1"), f.root("north-1"), f.root("north-2"), f.root("north-2")
	must(t, first.All(ctx, "CREATE TABLE ledger.one (id int PRIMARY KEY)", "CREATE TABLE ledger.two (id int PRIMARY KEY)"))
	f.transfers("north-1", 3)
	f.agree("north-1", "north-2")
	must(t, reader.Exec(ctx, "LOCK TABLES ledger.one READ"))

	t.Log("two commits overlap on the primary, so the standby applies them in parallel")
	must(t, first.All(ctx, "BEGIN", "INSERT INTO ledger.one VALUES (1)", "INSERT INTO ledger.two VALUES (1)"))
	f.signal("north-2", syscall.SIGSTOP, 1, 2)
	var sessions errgroup.Group
	sessions.Go(func() error { return first.Exec(ctx, "COMMIT") })
	awaitSession("north-1", "info = 'COMMIT' AND state REGEXP 'handler commit|semi-sync ACK'")
	sessions.Go(func() error { return second.Exec(ctx, "CREATE TABLE ledger.copy AS SELECT * FROM ledger.transfer") })
	awaitSession("north-1", "info LIKE 'CREATE%' AND state REGEXP 'handler commit|semi-sync ACK'")
	f.signal("north-2", syscall.SIGCONT, 1, 2)
	must(t, sessions.Wait())
	awaitSession("north-2", "state = 'Waiting for preceding transaction to commit'")

	sessions.Go(func() error { return dump.All(ctx, "FLUSH TABLES WITH READ LOCK", "UNLOCK TABLES") })
	awaitSession("north-2", "state = 'Waiting for global read lock'")
	must(t, reader.Exec(ctx, "UNLOCK TABLES"))
	if err := sessions.Wait(); err != nil && f.createSelectCrashes("north-2") == 0 {
		t.Fatal(err)
	}
	t.Logf("the standby has crashed %d times", f.createSelectCrashes("north-2"))

	f.awaitWrites("north-1")
	f.powerOff("north-1")
	f.failOver("north-2")
	f.awaitWrites("north-2")
	f.agree("north-2")
	const rows = "SELECT concat_ws(' ', (SELECT count(*) FROM ledger.one), (SELECT count(*) FROM ledger.two), (SELECT count(*) FROM ledger.copy))"
	if got := f.value("north-2", rows); got != "1 1 3" {
		t.Errorf("the tables of the two transactions have %s rows, want 1 1 3", got)
	}
}
