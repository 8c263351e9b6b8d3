package effector_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/archive"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/s3store"
)

// restoreUID is the UID of every restore in these tests.
const restoreUID = "test"

// stage has a standby copy the restore at an address, and waits for the copy.
func (f *fleet) stage(name, run, address string) {
	f.t.Helper()
	f.must(name, agentv1.Verb_VERB_STAGE_RESTORE, func(d *agentv1.Directive) {
		d.StageRestore = &agentv1.StageRestore{Id: run, Address: address, RestoreUid: restoreUID}
	})
	wait(f.t, 3*time.Minute, "the copy of the restore", func() bool {
		staging := f.observed(name).GetStaging()
		if staging.GetFailure() != "" {
			f.t.Fatal(staging.GetFailure())
		}
		return staging.GetId() == run && staging.GetComplete()
	})
}

// replaceData does what the hub does after the approval. The new primary waits for the old one, as with minimumReplicas 2.
func (f *fleet) replaceData(from, to, run string) {
	f.t.Helper()
	f.commit(func() { f.primary, f.epoch, f.fencing = to, f.epoch+1, true })
	f.must(from, agentv1.Verb_VERB_FENCE, nil)
	f.commit(func() { f.fencing, f.syncSet = false, []string{to, from} })
	for range 2 { // A repeated promotion must not install the copy again.
		f.must(to, agentv1.Verb_VERB_PROMOTE, func(d *agentv1.Directive) { d.StagedRestoreId = run })
	}
	f.waitState(from, "Diverged") // No replica gives up its data on its own.
	f.must(from, agentv1.Verb_VERB_DISCARD, nil)
	f.waitState(from, "Streaming")
	f.must(to, agentv1.Verb_VERB_SET_SYNC_SET, nil)
	for _, name := range []string{from, to} {
		if saved, _ := os.ReadDir(filepath.Join(f.centers[name].dir, "volume", "tripod", "aside")); len(saved) != 1 {
			f.t.Errorf("%s has saved the directories %v", name, saved)
		}
	}
}

// discardFirstCopy checks that a restore can be copied again after an aborted run.
func (f *fleet) discardFirstCopy(name, address string) {
	f.t.Helper()
	f.stage(name, "aborted", address)
	f.must(name, agentv1.Verb_VERB_STAGE_RESTORE, func(d *agentv1.Directive) { d.StageRestore = &agentv1.StageRestore{Id: "aborted", Discard: true} })
	wait(f.t, time.Minute, "the copy is deleted", func() bool { return f.observed(name).GetStaging().GetId() == "" })
}

func TestWALArchiveRestoreReplacesProduction(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1", "north-2"), s3store.Start(t, "north", false))
	walVolume := filepath.Join(a.centers["north-2"].dir, "wal")
	must(t, os.Mkdir(walVolume, 0o755))
	a.centers["north-2"].env = []string{parameters.WALVolumeVariable + "=" + walVolume}
	a.formPair()
	a.backUp("north-1")
	setWorkMem := func(size string) {
		a.rootDoes("north-1", "postgres", "ALTER SYSTEM SET work_mem = '"+size+"'", "SELECT pg_reload_conf()")
		a.rootSees("north-2", "SHOW work_mem", size)
	}
	setWorkMem("7MB")
	a.insert("north-1", 10)
	target, kept := time.Now(), len(a.journal)
	lost := a.fillSegments("north-1", 2)
	setWorkMem("9MB")
	a.ship("north-1", "north-2")

	r := a.prepareRestore(a.stores[0], archive.Target{Time: target}, false)
	must(t, r.start())
	a.discardFirstCopy("north-2", r.request.TransferAddress)
	a.stage("north-2", "run", r.request.TransferAddress)
	a.powerOff("north-2") // The copy outlasts a restart.
	a.comeBack("north-2")
	a.waitState("north-2", "Streaming")
	a.replaceData("north-1", "north-2", "run")
	r.remove()

	a.restoresJournal(a.stores[0], lost)
	before := slices.Clone(a.journal)
	for id := kept; id < len(a.journal); id++ {
		a.journal[id].discarded = true
	}
	a.backUp("north-2")
	after := a.insert("north-2", 4)
	a.ship("north-2", "north-1")
	a.rootSees("north-2", "SHOW work_mem", "7MB")
	if link, _ := os.Readlink(a.volume("north-2", "data/pg_wal")); filepath.Dir(link) != walVolume {
		t.Errorf("the WAL is in %q", link)
	}
	a.powerOff("north-2")
	a.failOver("north-1")
	if rows := a.present("north-1"); len(rows) != kept+4 {
		t.Errorf("after the replacement and a failover, the table has the rows %v", rows)
	}
	a.restoresJournal(a.stores[0], after)
	a.journal = before
	a.restoresJournal(a.stores[0], lost) // The replaced history stays restorable.
}

func TestMariaDBRestoreReplacesProduction(t *testing.T) { forBothProducts(t, testReplacement) }
func TestMySQLRestoreReplacesProduction(t *testing.T)   { forBothProducts(t, testReplacement) }

func testReplacement(t *testing.T, newFleet func(*testing.T, ...string) *mariadbs) {
	a := newBinlogArchive(newFleet(t, "north-1", "north-2").form(), "north")
	store := a.stores[0]
	a.backUp(0)
	a.transfers("north-1", 5)
	want, target := a.current(), a.ship("north-1", 0)
	a.transfers("north-1", 5)
	replaced, lost := a.current(), a.ship("north-1", 0)

	r := a.restoreWithCommands(store, archive.Target{Time: target})
	const repaired = 1000
	must(t, r.client.Exec(t.Context(), "INSERT INTO ledger.transfer VALUES (?)", repaired))
	a.discardFirstCopy("north-2", r.transferAddress)
	a.stage("north-2", "run", r.transferAddress)
	wait(t, time.Minute, "the restore serves again", func() bool { return r.client.Exec(t.Context(), "DO 1") == nil })
	r.requireTransfers(append(slices.Clone(want), repaired)).remove()
	a.replaceData("north-1", "north-2", "run")

	wait(t, time.Minute, "a client writes", func() bool {
		return a.client("north-2").Exec(t.Context(), "REPLACE INTO ledger.transfer VALUES (?)", repaired+1) == nil
	})
	want = append(want, repaired, repaired+1)
	if account, err := a.root("north-2").Row(t.Context(), "SELECT 1 FROM mysql.user WHERE user = 'tripod_guard'"); err != nil || account != nil {
		t.Errorf("the restore's administrator account has reached production: %v", err)
	}
	a.ship("north-2", 0)
	if catalog := a.catalog(store); !catalog.NeedsBackup() {
		t.Fatalf("the old base backup lacks the repaired row, but the catalog is %+v", catalog)
	}
	a.backUp(0)
	after := a.ship("north-2", 0)
	a.powerOff("north-2")
	a.failOver("north-1")
	if got := a.current(); !slices.Equal(got, want) {
		t.Errorf("after the replacement and a failover, the transfers are %v, want %v", got, want)
	}
	a.restore(store, archive.Target{Time: after}).requireTransfers(want).remove()
	a.restore(store, archive.Target{Time: lost}).requireTransfers(replaced) // The replaced history stays restorable.
}
