package effector_test

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func TestMariaDBRestoresADroppedTableAfterAFailover(t *testing.T) {
	beyondCI(t)
	testDroppedTable(newBinlogArchive(formedMariaDBs(t), "north"))
}

func TestMySQLRestoresADroppedTableAfterAFailover(t *testing.T) {
	testDroppedTable(newBinlogArchive(newMySQLs(t, "north-1", "north-2").form(), "north"))
}

// testDroppedTable runs the real sidecars. The old primary's sidecar ends before it has archived the last transfers.
func testDroppedTable(a *binlogArchive) {
	t, store := a.t, a.stores[0]
	stop := a.startSidecar("north-1")
	a.startSidecar("north-2")
	a.transfers("north-1", 5)
	a.awaitRestorable(store, time.Now())
	stop()
	a.transfers("north-1", 5)
	must(t, a.client("north-1").Exec(t.Context(), "CREATE EVENT ledger.payout ON SCHEDULE EVERY 1 HOUR STARTS now() + INTERVAL 1 HOUR DO DELETE FROM ledger.transfer"))
	a.powerOff("north-1")
	a.failOver("north-2")
	a.transfers("north-2", 5)
	want := a.current()
	must(t, a.client("north-2").All(t.Context(), "DROP TABLE ledger.transfer", "CREATE TABLE ledger.later (id int PRIMARY KEY)"))
	a.awaitRestorable(store, time.Now())
	if catalog := a.catalog(store); len(catalog.Intervals) != 1 || len(catalog.Backups) != 1 {
		t.Fatalf("the catalog after the failover is %+v", catalog)
	}
	if changes := a.transactions(store, "ledger.transfer ("); len(changes) < 10 {
		t.Errorf("the archive lists only these transfers: %v", changes)
	}
	drop := a.transaction(store, "DROP TABLE")
	r := a.restoreWithCommands(store, archive.Target{BeforeTransaction: drop.ID}).requireTransfers(want)
	if got := r.admin("SELECT @@event_scheduler, @@log_bin; SHOW REPLICA STATUS; SHOW TABLES FROM ledger"); got != "OFF\t0\ntransfer" {
		t.Errorf("the scheduler, the binlog, the replication and the tables of the restored database are %q", got)
	}
}

// forBothProducts runs a slow test with `make test-mariadb`, `make test-mysql` and, for MariaDB, `make test-exhaustive`.
func forBothProducts(t *testing.T, test func(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs)) {
	if strings.HasPrefix(t.Name(), "TestMySQL") {
		test(t, newMySQLs)
		return
	}
	if !*wholeMariaDB {
		exhaustive.Only(t)
	}
	test(t, newMariaDBs)
}

func TestMariaDBRestoresMatchTheJournal(t *testing.T) { forBothProducts(t, testFewRestores) }
func TestMySQLRestoresMatchTheJournal(t *testing.T)   { forBothProducts(t, testFewRestores) }

func testFewRestores(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	testRestoresMatchTheJournal(t, newFleet, 3, 7)
}

// journal records when clients sent each transfer, and when it was acknowledged.
type journal struct {
	mu                 sync.Mutex
	sent, acknowledged map[int]time.Time
	// resolution is how much older than the target a commit must be to be restored.
	resolution time.Duration
}

func (j *journal) write(ctx context.Context, c *server.Client) {
	for {
		j.mu.Lock()
		id := len(j.sent) + 1
		j.sent[id] = time.Now()
		j.mu.Unlock()
		if c.Exec(ctx, "INSERT INTO ledger.transfer SELECT ? + SLEEP(0.02)", id) != nil {
			return
		}
		j.mu.Lock()
		j.acknowledged[id] = time.Now()
		j.mu.Unlock()
	}
}

// sample calls Retain as a sidecar does, and records the longest pause.
func (j *journal) sample(ctx context.Context, retain func()) {
	for before := time.Now(); ctx.Err() == nil; <-time.After(200 * time.Millisecond) {
		started := time.Now()
		retain()
		j.mu.Lock()
		j.resolution, before = max(j.resolution, time.Since(before)), started
		j.mu.Unlock()
	}
}

func (j *journal) check(t *testing.T, target time.Time, restored, final []int) {
	for _, id := range restored {
		if _, kept := slices.BinarySearch(final, id); !kept || j.sent[id].After(target) {
			t.Fatalf("the restore to %v has transfer %d, which was sent at %v; the primary has it: %v", target, id, j.sent[id], kept)
		}
	}
	for id, at := range j.acknowledged {
		if _, found := slices.BinarySearch(restored, id); !found && at.Before(target.Add(-j.resolution)) {
			t.Fatalf("the restore to %v lacks transfer %d, which was acknowledged at %v", target, id, at)
		}
	}
}

// testRestoresMatchTheJournal restores the archive's end, and random times at which clients were writing.
func testRestoresMatchTheJournal(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs, failovers, restores int) {
	const seed = 72
	random := rand.New(rand.NewPCG(seed, 0))
	a := newBinlogArchive(newFleet(t, "north-1", "north-2").form(), "north")
	j := &journal{sent: map[int]time.Time{}, acknowledged: map[int]time.Time{}}
	a.backUp(0)
	pause := func() { <-time.After(time.Duration(500+random.IntN(1500)) * time.Millisecond) }
	var targets []time.Time
	for round := range failovers {
		old, next := a.primary, map[string]string{"north-1": "north-2", "north-2": "north-1"}[a.primary]
		ctx, cancel := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for range 3 {
			clients.Go(func() { j.write(ctx, a.client(old)) })
		}
		if driver := a.drivers[old]; a.driver == server.Name {
			j.resolution = max(j.resolution, time.Second)
			clients.Go(func() { j.sample(ctx, func() { _ = driver.Retain(ctx, a.config) }) })
		}
		started := time.Now()
		for range 1 + random.IntN(3) {
			pause()
			a.ship(old, 0)
			a.ship(next, 0)
		}
		if round == 1 {
			a.backUp(0)
		}
		pause() // The archiver lags by these transfers.
		for len(targets) < (restores-1)*(round+1)/failovers {
			targets = append(targets, started.Add(time.Duration(random.Int64N(int64(time.Since(started))))))
		}
		a.powerOff(old)
		cancel()
		clients.Wait()
		a.failOver(next)
		a.ship(next, 0)
		if round < failovers-1 {
			a.comeBack(old)
			a.restartDriver(old)
			a.waitState(old, "Streaming")
			a.awaits(old)
		}
	}
	end, final := a.ship(a.primary, 0), a.current()
	if catalog := a.catalog(a.stores[0]); len(catalog.Intervals) != 1 || len(catalog.Backups) != 2 {
		t.Fatalf("the catalog is %+v", catalog)
	}
	for _, target := range targets {
		r := a.restore(a.stores[0], archive.Target{Time: target})
		t.Logf("the restore to %v has %d of %d transfers, at a resolution of %v", target, len(r.ids()), len(final), j.resolution)
		j.check(t, target, r.ids(), final)
		r.remove()
	}
	a.restore(a.stores[0], archive.Target{Time: end}).requireTransfers(final)
}

func TestMariaDBRestoresNoDiscardedTransaction(t *testing.T) { forBothProducts(t, testDeposedPrimary) }
func TestMySQLRestoresNoDiscardedTransaction(t *testing.T)   { forBothProducts(t, testDeposedPrimary) }

func testDeposedPrimary(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	a := newBinlogArchive(newFleet(t, "north-1", "north-2").form(), "north")
	store := a.stores[0]
	a.backUp(0)
	t.Log("a commit that waits for the standby is not archived")
	a.powerOff("north-2")
	answer := a.stuck("north-1", "")
	a.ship("north-1", 0)
	if archived := a.transactions(store, "ledger.transfer"); len(archived) > 0 {
		t.Fatalf("the store has %v", archived)
	}
	a.comeBack("north-2")
	must(t, <-answer)

	t.Log("one segment has transfers that the standby received, and others that it did not")
	a.transfers("north-1", 3)
	a.agree("north-1", "north-2")
	kept, keptAt := a.current(), time.Now()
	wait(t, time.Minute, "a later second begins, because MariaDB's binlog has only whole seconds", func() bool { return time.Now().Unix() > keptAt.Unix() })
	a.awaits()
	a.powerOff("north-2")
	a.transfers("north-1", 3)
	must(t, a.client("north-1").Exec(t.Context(), "CREATE TABLE ledger.discarded (id int PRIMARY KEY)"))
	a.backUp(0)
	abandoned, discarded := a.ship("north-1", 0), a.transaction(store, "discarded")
	a.powerOff("north-1")
	a.comeBack("north-2")
	a.failOver("north-2")
	a.transfers("north-2", 10) // MariaDB gives them the sequence numbers of the discarded transactions.
	end := a.ship("north-2", 0)

	if catalog := a.catalog(store); len(catalog.Intervals) != 1 || len(catalog.Backups) != 1 || len(a.transactions(store, "discarded")) > 0 {
		t.Fatalf("the catalog is %+v", catalog)
	}
	a.restore(store, archive.Target{Time: abandoned}).requireTransfers(kept).remove()
	a.restore(store, archive.Target{Time: end}).requireTransfers(a.current()).remove()
	if a.newRestore(store, archive.Target{Time: end, BeforeTransaction: discarded.ID}).runUntil("ready") == nil {
		t.Error("a restore stopped before a discarded transaction")
	}
}

func TestMariaDBRestoresExactTargets(t *testing.T) { forBothProducts(t, testExactTargets) }
func TestMySQLRestoresExactTargets(t *testing.T)   { forBothProducts(t, testExactTargets) }

func testExactTargets(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	a := newBinlogArchive(newFleet(t, "north-1").withoutStandby(), "north")
	store, ctx := a.stores[0], t.Context()
	prepare := func(xid, id string) {
		c := a.client("north-1")
		defer c.Close()
		must(t, c.All(ctx, "XA START '"+xid+"'", "INSERT INTO ledger.transfer VALUES ("+id+")", "XA END '"+xid+"'", "XA PREPARE '"+xid+"'"))
	}
	root := a.root("north-1")
	commit := func(xid string) {
		wait(t, 10*time.Second, "XA COMMIT of "+xid, func() bool { return root.Exec(ctx, "XA COMMIT '"+xid+"'") == nil })
	}
	prepare("early", "-1")
	a.backUp(0)
	commit("early")
	prepare("late", "-2")
	must(t, root.All(ctx, "CREATE USER auditor IDENTIFIED BY 'confidential'", "FLUSH BINARY LOGS", "CREATE TABLE ledger.big (id int PRIMARY KEY, b longblob)",
		"INSERT INTO ledger.big VALUES (1, repeat('x', 6000000))", "CREATE TABLE ledger.other (id int PRIMARY KEY)"))
	if a.driver != server.Name {
		must(t, root.All(ctx, tagTransactions("tag"), "INSERT INTO ledger.other VALUES (1)", "SET gtid_next = 'AUTOMATIC'"))
	}
	want := a.current()

	t.Log("a statement that began before the target, and committed after it, is not restored")
	var slow sync.WaitGroup
	slow.Go(func() { _ = a.client("north-1").Exec(ctx, "INSERT INTO ledger.transfer SELECT -3 + SLEEP(4)") })
	a.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE info LIKE 'INSERT%' AND time >= 2", "1")
	must(t, a.drivers["north-1"].Retain(ctx, a.config))
	during := time.Now()
	slow.Wait()
	commit("late")
	a.transfers("north-1", 5)
	must(t, root.All(ctx, "SET binlog_format = STATEMENT", "INSERT INTO ledger.other SELECT 3 + SLEEP(2)", "SET binlog_format = ROW")) // The replay is slow, too.
	a.transfers("north-1", 5)
	end := a.ship("north-1", 0)
	r := a.restore(store, archive.Target{Time: during}).requireTransfers(want)
	must(t, r.runUntil("ready"))
	if got := r.admin("XA COMMIT 'late'; SELECT length(b) FROM ledger.big; SELECT min(id) FROM ledger.transfer"); got != "6000000\n-2" {
		t.Errorf("after the commit of the prepared transaction, the database has %q", got)
	}
	r.remove()
	if summary := a.transaction(store, "auditor").Summary; strings.Contains(summary, "confidential") || strings.Contains(summary, "$") {
		t.Errorf("the summary %q shows a password", summary)
	}

	t.Log("an interrupted download and an interrupted replay continue, and a relay log that ends early is refused")
	r = a.newRestore(store, archive.Target{Time: end})
	r.job.AsRoot = true
	must(t, r.runUntil(archive.StepBackup+" true"))
	must(t, r.runUntil(archive.StepReplay+" false"))
	r.terminate()
	relayLog := filepath.Join(r.job.Place.Volume, "restore", "relay", "relay.000002")
	whole, err := os.ReadFile(relayLog)
	must(t, err)
	must(t, os.WriteFile(relayLog, whole[:len(whole)-10], 0o600))
	if r.runUntil("ready") == nil {
		t.Fatal("a restore succeeded without its last transaction")
	}
	must(t, os.WriteFile(relayLog, whole, 0o600))
	must(t, r.runUntil(archive.StepReplay+" true"))
	r.terminate()
	must(t, r.runUntil("ready"))
	r.requireTransfers(a.current()).remove()

	t.Log("MySQL continues a replay that was killed, and MariaDB refuses to")
	r = a.newRestore(store, archive.Target{Time: end})
	must(t, r.runUntil(archive.StepReplay+" true"))
	if err := r.runUntil("ready"); (err != nil) != (a.driver == server.Name) {
		t.Fatal(err)
	} else if err == nil {
		r.requireTransfers(a.current())
	}
	r.remove()

	t.Log("a replay fails on a row that was inserted outside the binlog")
	must(t, root.All(ctx, setUnlogged, "INSERT INTO ledger.other VALUES (2)", "SET sql_log_bin = 1", "DELETE FROM ledger.other WHERE id = 2"))
	if a.newRestore(store, archive.Target{Time: a.ship("north-1", 0)}).runUntil("ready") == nil {
		t.Error("a restore succeeded although the SQL thread had stopped")
	}
}

func TestMariaDBArchivesWithoutRoot(t *testing.T) { forBothProducts(t, testArchiveWithoutRoot) }
func TestMySQLArchivesWithoutRoot(t *testing.T)   { forBothProducts(t, testArchiveWithoutRoot) }

func testArchiveWithoutRoot(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	f := newFleet(t, "north-1")
	f.changeOver("north-1")
	a := newBinlogArchive(f.withoutStandby(), "north")
	a.startSidecar("north-1")
	a.awaitRestorable(a.stores[0], time.Now())
	a.transfers("north-1", 3)
	a.awaitRestorable(a.stores[0], time.Now())
	a.restore(a.stores[0], archive.Target{Time: a.catalog(a.stores[0]).Intervals[0].To}).requireTransfers(a.current())
}

func TestMariaDBArchivesADatabaseThatWasTakenOver(t *testing.T) {
	testArchiveAfterTakeover(newTakeoverRig(t, "mariadb", imageLayout{"official", ".", "lower_case_table_names=1\nsql_mode=\ninnodb_page_size=8K"}))
}

func TestMySQLArchivesADatabaseThatWasTakenOver(t *testing.T) {
	testArchiveAfterTakeover(newTakeoverRig(t, "mysql", imageLayout{"official", ".", "lower_case_table_names=1\nsql_mode=\nloose-mysql-native-password=ON"}))
}

// testArchiveAfterTakeover has a root account with the user's password, and options without which the data directory does not start.
func testArchiveAfterTakeover(f takeoverRig) {
	original := f.startOriginal("north-1")
	must(f.t, original.root.Exec(f.t.Context(), createTransfers))
	f.plan(original)
	original.kill()
	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	a := newBinlogArchive(f.mariadbs, "north")
	a.backUp(0)
	a.transfers("north-1", 3)
	root := f.open(server.Login{Address: f.volume("north-1", "run", f.driver+".sock"), Local: true, User: "root", Password: originalRootPassword, Logged: true})
	must(f.t, root.Exec(f.t.Context(), "CREATE USER legacy IDENTIFIED WITH mysql_native_password"))
	r := a.restore(a.stores[0], archive.Target{Time: a.ship("north-1", 0)}).requireTransfers(a.current())
	if got := r.admin("SELECT count(*), length(@@sql_mode) FROM LEDGER.TRANSFER"); got != "3\t0" {
		f.t.Errorf("the number of transfers and the length of sql_mode are %q", got)
	}
}
