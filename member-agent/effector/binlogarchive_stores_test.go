package effector_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/server"
)

func (a *binlogArchive) objects(store bucket.Bucket, prefix, suffix string) (names []string) {
	a.t.Helper()
	objects, err := store.List(a.t.Context(), prefix)
	must(a.t, err)
	for _, object := range objects {
		if strings.HasSuffix(object.Name, suffix) {
			names = append(names, object.Name)
		}
	}
	return names
}

// purge rotates a server's binlog, and has the server delete all closed files.
func (a *binlogArchive) purge(name string) {
	a.t.Helper()
	must(a.t, a.drivers[name].Retain(a.t.Context(), a.config))
	root := a.root(name)
	defer root.Close()
	must(a.t, root.All(a.t.Context(), "SET @unused = 0 /*M!110400 , GLOBAL slave_connections_needed_for_purge = 0 */", "FLUSH LOCAL BINARY LOGS"))
	wait(a.t, time.Minute, name+" purges its binlog", func() bool {
		files, _ := filepath.Glob(a.volume(name, "data", "binlog.0?????"))
		return root.Exec(a.t.Context(), "PURGE BINARY LOGS TO ?", filepath.Base(slices.Max(files))) == nil && len(files) == 1
	})
}

func (a *binlogArchive) requireRetained(name string, want int) {
	a.t.Helper()
	must(a.t, a.drivers[name].Retain(a.t.Context(), a.config))
	if links, _ := filepath.Glob(a.volume(name, "data", "tripod.retained.*")); len(links) != want {
		a.t.Fatalf("%s retains %v, want %d files", name, links, want)
	}
}

func TestMariaDBArchiveOutlastsALostStore(t *testing.T) { forBothProducts(t, testLostStore) }
func TestMySQLArchiveOutlastsALostStore(t *testing.T)   { forBothProducts(t, testLostStore) }

func testLostStore(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	const north, south = 0, 1
	a := newBinlogArchive(newFleet(t, "north-1", "north-2").form(), "north", "south")
	for store := range a.stores {
		a.backUp(store)
		a.ship("north-2", store)
	}
	t.Log("within the budget, the standby retains what the lost store lacks, also after its archiver has restarted")
	a.servers[south].Stop()
	for range 2 {
		a.transfers("north-1", 3)
		a.agree("north-1", "north-2")
		a.purge("north-1")
		a.purge("north-2")
		a.ship("north-1", north)
		a.ship("north-2", north)
		a.restartDriver("north-2")
	}
	a.requireRetained("north-2", 3)
	a.powerOff("north-1")
	a.failOver("north-2")
	a.servers[south].Restart()
	a.ship("north-2", north)
	beforeLoss, wantBeforeLoss := a.ship("north-2", south), a.current()
	a.requireRetained("north-2", 1)

	t.Log("past the budget, only the lost store's interval ends")
	a.servers[south].Stop()
	a.config.LogBudget = 1
	a.transfers("north-2", 3)
	a.ship("north-2", north)
	a.purge("north-2")
	a.requireRetained("north-2", 1)
	if shipment, err := a.drivers["north-2"].Ship(t.Context(), a.config, a.stores[south]); err == nil || !shipment.Primary || !shipment.BudgetExceeded {
		t.Fatalf("the shipment to the lost store is %+v (%v)", shipment, err)
	}
	a.servers[south].Restart()
	a.ship("north-2", south)
	if catalog := a.catalog(a.stores[south]); !catalog.NeedsBackup() || len(catalog.Intervals) != 1 || !catalog.Intervals[0].To.Equal(beforeLoss) {
		t.Fatalf("the returned store has %+v, want an interval that ends at %v", catalog, beforeLoss)
	}
	a.backUp(south)
	a.transfers("north-2", 3)
	end := a.ship("north-2", south)
	for store, intervals := range []int{north: 1, south: 2} {
		if catalog := a.catalog(a.stores[store]); catalog.NeedsBackup() || len(catalog.Intervals) != intervals {
			t.Fatalf("store %d has %+v", store, catalog)
		}
	}
	a.restore(a.stores[south], archive.Target{Time: beforeLoss}).requireTransfers(wantBeforeLoss).remove()
	a.restore(a.stores[south], archive.Target{Time: end}).requireTransfers(a.current()).remove()
	a.config.Stores = nil
	a.requireRetained("north-2", 0)
}

func TestMariaDBArchiveOutlastsDeletedObjects(t *testing.T) { forBothProducts(t, testDeletedObjects) }
func TestMySQLArchiveOutlastsDeletedObjects(t *testing.T)   { forBothProducts(t, testDeletedObjects) }

func testDeletedObjects(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	a := newBinlogArchive(newFleet(t, "north-1").withoutStandby(), "locked")
	store, ctx := a.stores[0], t.Context()
	a.backUp(0)
	var times []time.Time
	for range 3 {
		a.transfers("north-1", 2)
		times = append(times, a.ship("north-1", 0))
	}
	t.Log("an idle database stays restorable, and leaves one object")
	a.ship("north-1", 0)
	idle, want := a.ship("north-1", 0), a.current()
	if names := a.objects(store, "binlog/", ".idle"); len(names) != 1 || !a.catalog(store).Intervals[0].To.Equal(idle) {
		t.Fatalf("the store has %v and %+v", names, a.catalog(store))
	}
	intact := store
	<-time.After(time.Second) // S3 lists times in whole seconds.
	intact.AsOf = time.Now()
	<-time.After(time.Second)

	t.Log("a missing segment ends the interval")
	missing := a.objects(store, "binlog/", ".zst")[2]
	must(t, store.Delete(ctx, missing))
	catalog := a.catalog(store)
	if len(catalog.Intervals) != 1 || !catalog.Intervals[0].To.Equal(times[0]) || !strings.Contains(catalog.Intervals[0].Gap, missing) {
		t.Fatalf("without %s, the catalog is %+v", missing, catalog)
	}
	if a.newRestore(store, archive.Target{Time: times[2]}).runUntil("ready") == nil {
		t.Fatal("a restore skipped the missing segment")
	}

	t.Log("the expiry deletes the older backups, and the segments that only they need")
	a.backUp(0)
	a.transfers("north-1", 2)
	a.backUp(0)
	a.transfers("north-1", 2)
	end, backups := a.ship("north-1", 0), a.catalog(store).Backups
	must(t, a.drivers["north-1"].Expire(ctx, store, []string{backups[0].Name, backups[1].Name}))
	catalog = a.catalog(store)
	if segments := a.objects(store, "binlog/", ".zst"); len(segments) != 2 || len(a.objects(store, "base/", ".json")) != 1 || catalog.NeedsBackup() {
		t.Fatalf("after the expiry, the store has %v and %+v", segments, catalog)
	}
	a.restore(store, archive.Target{Time: end}).requireTransfers(a.current()).remove()

	t.Log("a restore reads the earlier versions after every object was overwritten and deleted")
	for _, name := range a.objects(intact, "", "") {
		_, err := a.servers[0].Client.PutObject(ctx, store.Store.Bucket, store.Directory()+"/"+name, strings.NewReader("ransom"), 6, minio.PutObjectOptions{SendContentMd5: true})
		must(t, err)
	}
	for _, name := range a.objects(store, "", "") {
		must(t, store.Delete(ctx, name))
	}
	if catalog := a.catalog(store); len(catalog.Intervals) > 0 {
		t.Fatalf("the erased store has %+v", catalog)
	}
	a.restore(intact, archive.Target{Time: idle}).requireTransfers(want)
}

func TestMariaDBBackupYieldsWhileItsStoreHangs(t *testing.T) { forBothProducts(t, testHangingStore) }
func TestMySQLBackupYieldsWhileItsStoreHangs(t *testing.T)   { forBothProducts(t, testHangingStore) }

func testHangingStore(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	a := newBinlogArchive(newFleet(t, "north-1").withoutStandby(), "north", "south")
	root, ctx := a.root("north-1"), t.Context()
	must(t, root.All(ctx, "CREATE TABLE ledger.noise (b blob)", "INSERT INTO ledger.noise VALUES (random_bytes(1000))"))
	for range 17 { // The backup has more parts than its spool holds.
		must(t, root.Exec(ctx, "INSERT INTO ledger.noise SELECT random_bytes(1000) FROM ledger.noise"))
	}
	part := func(number int) string {
		return a.volume("north-1", "archiver", "backups", "south", fmt.Sprint("part-", number))
	}
	startStalledBackup := func() chan error {
		result := make(chan error, 1)
		go func() { result <- a.drivers["north-1"].Backup(ctx, a.config, a.stores[1]) }()
		wait(t, 2*time.Minute, "the backup's first part", func() bool { files, _ := filepath.Glob(part(0)); return len(files) > 0 })
		a.servers[1].Hang()
		wait(t, 2*time.Minute, "the backup's second part", func() bool { files, _ := filepath.Glob(part(1)); return len(files) > 0 })
		return result
	}
	if a.driver == server.Name {
		t.Log("the guard gets the backup lock as quickly as its shutdown needs it")
		result := startStalledBackup()
		must(t, root.All(ctx, "SET STATEMENT lock_wait_timeout = 2 FOR BACKUP STAGE START", "BACKUP STAGE END"))
		if <-result == nil {
			t.Fatal("a backup succeeded without its lock")
		}
		a.servers[1].Restart()
	}
	t.Log("the stalled backup delays neither clients nor the other store, and completes when its store returns")
	result := startStalledBackup()
	a.transfers("north-1", 5)
	must(t, root.Exec(ctx, "CREATE TABLE ledger.later (id int PRIMARY KEY)"))
	a.backUp(0)
	if len(result) > 0 {
		t.Fatalf("the stalled backup has ended: %v", <-result)
	}
	a.servers[1].Restart()
	must(t, <-result)
	r := a.restore(a.stores[1], archive.Target{Time: a.ship("north-1", 1)}).requireTransfers(a.current())
	if got := r.admin("SELECT count(*) FROM ledger.noise"); got != "131072" || len(a.objects(a.stores[1], "base/", "")) < 4 {
		t.Errorf("the restored table has %s rows, and the store has %v", got, a.objects(a.stores[1], "base/", ""))
	}
}

func TestMariaDBBackupLeavesFreeSpace(t *testing.T) { forBothProducts(t, testBackupLeavesFreeSpace) }
func TestMySQLBackupLeavesFreeSpace(t *testing.T)   { forBothProducts(t, testBackupLeavesFreeSpace) }

func testBackupLeavesFreeSpace(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	f := newFleet(t, "north-1")
	f.powerOff("north-1")
	must(t, syscall.Mount("tmpfs", f.volume("north-1"), "tmpfs", 0, "size=500m,mode=755"))
	t.Cleanup(func() { syscall.Unmount(f.volume("north-1"), syscall.MNT_DETACH) })
	f.comeBack("north-1")
	a := newBinlogArchive(f.withoutStandby(), "north")
	// The reserve is 50 MiB. MariaDB needs no more, and MySQL needs space for a clone.
	free, filler := map[string]int64{server.Name: 40 << 20, "mysql": 60 << 20}[a.driver], a.volume("north-1", "filler")
	var stat syscall.Statfs_t
	must(t, syscall.Statfs(a.volume("north-1"), &stat))
	must(t, os.WriteFile(filler, make([]byte, int64(stat.Bavail)*stat.Bsize-free), 0o600))
	err := a.drivers["north-1"].Backup(t.Context(), a.config, a.stores[0])
	if left, _ := filepath.Glob(a.volume("north-1", "archiver", "backups", "*")); err == nil || len(left) > 0 {
		t.Fatalf("the backup returned %v, and left %v", err, left)
	}
	t.Log(err)
	a.transfers("north-1", 3)
	must(t, os.Remove(filler))
	a.backUp(0)
}
