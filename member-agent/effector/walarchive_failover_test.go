package effector_test

import (
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/archive"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/s3store"
)

var (
	walArchiveSeed      = flag.Uint64("walarchive.seed", 1, "the seed of the failovers with a lagging WAL archiver")
	walArchiveFailovers = flag.Int("walarchive.failovers", 4, "the number of those failovers; there are five restores for every two")
)

func TestWALArchiveEqualsTheJournalAcrossFailoversWithALaggingArchiver(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	testWALRestoresMatchTheJournal(t, *walArchiveFailovers, *walArchiveFailovers*5/2)
}

func testWALRestoresMatchTheJournal(t *testing.T, failovers, restores int) {
	random := rand.New(rand.NewPCG(*walArchiveSeed, 0))
	a := newWALArchive(newFleet(t, "north-1", "north-2"), s3store.Start(t, "north", false))
	a.formPair()
	primary, standby := "north-1", "north-2"
	a.ship(standby)
	a.backUp(primary)
	for round := range failovers {
		for range 2 + random.IntN(4) {
			switch step := random.IntN(10); {
			case step < 3:
				a.ship(primary, standby)
			case step < 6:
				a.fillSegments(primary, 1+random.IntN(2))
			case step < 7:
				a.backUp(primary)
			default: // Records then cross pages and segments.
				a.rootDoes(primary, "ledger", "CREATE TABLE bulk AS SELECT repeat(md5(g::text), 30) FROM generate_series(1, 10000) g", "DROP TABLE bulk")
			}
			a.insert(primary, 1+random.IntN(20))
		}
		a.powerOff(primary)
		a.failOver(standby)
		primary, standby = standby, primary
		a.insert(primary, 3)
		cloned := round%4 == 1
		if cloned {
			a.eraseVolume(standby)
		}
		a.comeBack(standby)
		a.waitState(standby, "Streaming")
		if cloned { // A clone has no WAL from before its start.
			a.ship(primary)
		}
		a.grow(primary, primary, standby)
		must(t, a.drivers[standby].Retain(t.Context(), a.config))
	}
	a.ship(primary, standby)
	interval := a.onlyInterval()
	a.restoresJournal(a.stores[0], interval.From)
	a.restoresJournal(a.stores[0], interval.To)
	for i := range restores - 2 {
		target := a.journal[random.IntN(len(a.journal))].acknowledged
		if i%3 == 0 {
			target = interval.From.Add(time.Duration(random.Int64N(int64(interval.To.Sub(interval.From)))))
		}
		a.restoresJournal(a.stores[0], target)
	}
}

// A failover with data loss discards a base backup, WAL of the shared timeline, and a whole timeline whose number is then used again.
func TestWALArchiveForgetsWhatDeposedPrimariesArchived(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1", "north-2", "south-1"), s3store.Start(t, "north", false))
	walVolume := filepath.Join(a.centers["south-1"].dir, "wal")
	must(t, os.Mkdir(walVolume, 0o755))
	a.centers["south-1"].env = []string{parameters.WALVolumeVariable + "=" + walVolume}
	a.form()
	a.backUp("north-1")
	shared := a.insert("north-1", 10)
	a.ship("north-1", "north-2", "south-1")
	wait(t, time.Minute, "south-1 has the shared rows", func() bool { return len(a.present("south-1")) == len(a.journal) })
	a.powerOff("south-1")
	kept := len(a.journal)

	a.fillSegments("north-1", 1)
	a.backUp("north-1")
	a.powerOff("north-1")
	a.failOver("north-2")
	discarded := a.fillSegments("north-2", 1)
	a.backUp("north-2")
	a.powerOff("north-2")
	for id := kept; id < len(a.journal); id++ {
		a.journal[id].discarded = true
	}
	a.comeBack("south-1")
	if timeline := a.failOver("south-1").GetTimeline(); timeline != 2 {
		t.Fatalf("south-1 has the timeline %d, so it has not used north-2's number again", timeline)
	}
	a.fillSegments("south-1", 4)
	a.ship("south-1")

	interval := a.onlyInterval()
	if backups := a.catalog().Backups; len(backups) != 1 {
		t.Errorf("the catalog has the abandoned backups: %+v", backups)
	}
	for _, target := range []time.Time{shared, discarded, interval.To} {
		a.restoresJournal(a.stores[0], target)
	}
	if listed := a.transactions(a.journal[kept].sent, discarded); len(listed) > 0 {
		t.Errorf("discarded transactions are listed: %+v", listed)
	}

	first := a.catalog().Backups[0].Name
	a.backUp("south-1")
	must(t, a.drivers["south-1"].Expire(t.Context(), a.stores[0], []string{first}))
	for _, pattern := range []string{"backup.manifest", "archive.info", "*F-*", "*.json"} {
		if names := a.objects("", pattern); len(names) != 1 {
			t.Errorf("after the expiry, the store has %v, want one of them", names)
		}
	}
	a.restoresJournal(a.stores[0], a.onlyInterval().To)
}

func TestWALArchiveLacksWhatTheSynchronousStandbyLacks(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1", "north-2"), s3store.Start(t, "north", false))
	a.formPair()
	a.backUp("north-1")
	before := a.onlyInterval()
	a.freeze("north-2", syscall.SIGSTOP)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	shipment, err := a.drivers["north-1"].Ship(ctx, a.config, a.stores[0])
	if after := a.onlyInterval(); err == nil || ctx.Err() != nil || !shipment.Primary || !shipment.ArchivedThrough.IsZero() || !after.To.Equal(before.To) {
		t.Errorf("without its standby, the primary reports %+v and %v, and the interval has changed from %+v to %+v", shipment, err, before, after)
	}

	// The archive follows a standby that always lags.
	a.freeze("north-2", syscall.SIGCONT)
	a.insert("north-1", 1)
	a.freeze("north-2", syscall.SIGSTOP)
	shipment = a.ship("north-1")
	if after := a.onlyInterval(); !after.To.Equal(shipment.ArchivedThrough) || !after.To.After(before.To) || after.To.After(a.journal[0].sent) {
		t.Errorf("with a lagging standby, the primary reports %+v, and the interval has changed from %+v to %+v", shipment, before, after)
	}
}

func TestWALArchiveReleasesALostStoreAtItsBudgetAndResumes(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	const lost, healthy = 0, 1
	a := newWALArchive(newFleet(t, "north-1", "north-2"), s3store.Start(t, "north", false), s3store.Start(t, "south", false))
	a.parameters, a.config.LogBudget = map[string]string{"wal_keep_size": "0"}, 70<<20
	a.formPair()
	stop := a.runSidecar("north-1")
	a.runSidecar("north-2")
	for store := range a.stores {
		a.awaitStatus("north-1", store, "the first base backup", func(s archive.StoreStatus) bool { return !s.Catalog.NeedsBackup() })
	}
	early := a.insert("north-1", 10)
	a.awaitRestorable("north-1", lost, early)

	a.servers[lost].Hang()
	var missed time.Time
	for range 6 {
		missed = a.fillSegments("north-1", 1)
		a.awaitRestorable("north-1", healthy, missed)
	}
	for _, name := range []string{"north-1", "north-2"} {
		a.rootSees(name, "SELECT max(coalesce(pg_last_wal_replay_lsn(), '0/0') - restart_lsn) < 32e6 AND max(restart_lsn) - min(restart_lsn) < 32e6 "+
			"FROM pg_replication_slots WHERE starts_with(slot_name, 'tripod_archive_')", "t")
		a.awaitStatus(name, lost, "the exceeded budget", func(s archive.StoreStatus) bool { return s.BudgetExceeded })
	}
	// A switchover does not wait for the upload that hangs.
	closed := a.must("north-1", agentv1.Verb_VERB_CLOSE, a.decide(func() {}))
	if elapsed := time.Duration(closed.GetElapsedMillis()) * time.Millisecond; elapsed > 20*time.Second {
		t.Errorf("the shutdown took %v", elapsed)
	}
	stop()
	a.powerOff("north-1")
	a.failOver("north-2")
	a.rootDoes("north-2", "postgres", "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE starts_with(slot_name, 'tripod_peer_')",
		"CHECKPOINT", "CHECKPOINT")

	a.servers[lost].Restart()
	status := a.awaitStatus("north-2", lost, "a second interval", func(s archive.StoreStatus) bool {
		return len(s.Catalog.Intervals) == 2 && !s.Catalog.NeedsBackup() && !s.BudgetExceeded
	})
	if first := status.Catalog.Intervals[0]; first.Gap == "" || !first.Contains(early) || first.Contains(missed) {
		t.Errorf("the first interval is %+v", first)
	}
	late := a.insert("north-2", 10)
	a.awaitRestorable("north-2", lost, late)
	if catalog := a.awaitRestorable("north-2", healthy, late); len(catalog.Intervals) != 1 {
		t.Errorf("the healthy store has the intervals %+v", catalog.Intervals)
	}
	a.restoresJournal(a.stores[lost], status.Catalog.Intervals[0].To)
	a.restoresJournal(a.stores[lost], late)
	a.restoresJournal(a.stores[healthy], missed)
}

// A second database in the same archive stands for a major upgrade, which changes the system identifier.
func TestWALArchiveKeepsTheIntervalOfAReplacedSystem(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	old := newWALArchive(newFleet(t, "north-1"), s3store.Start(t, "north", false))
	old.formPrimary(nil)
	old.backUp("north-1")
	before := old.insert("north-1", 10)
	old.ship("north-1")
	old.powerOff("north-1")

	a := newWALArchive(newFleet(t, "north-1"))
	a.config, a.stores = old.config, old.stores
	a.formPrimary(nil)
	a.ship("north-1")
	if catalog := a.catalog(); !catalog.NeedsBackup() || len(catalog.Intervals) != 1 {
		t.Fatalf("before the new system's first backup, the catalog is %+v", catalog)
	}
	a.backUp("north-1")
	after := a.insert("north-1", 4)
	a.ship("north-1")
	old.restoresJournal(a.stores[0], before)
	must(t, a.drivers["north-1"].Expire(t.Context(), a.stores[0], []string{a.catalog().Backups[0].Name}))
	if stanzas := a.objects("", "archive.info"); len(stanzas) != 1 || !a.onlyInterval().Contains(after) {
		t.Errorf("after the expiry, the store has the stanzas %v", stanzas)
	}
	a.restoresJournal(a.stores[0], after)

	// A volume that returns to a snapshot writes other WAL on the same timeline.
	a.powerOff("north-1")
	snapshot := a.volume("north-1") + ".snapshot"
	succeeds(t, exec.Command("cp", "-a", a.volume("north-1"), snapshot))
	a.comeBack("north-1")
	a.waitState("north-1", "Running")
	a.insert("north-1", 4)
	a.ship("north-1")
	a.powerOff("north-1")
	must(t, os.RemoveAll(a.volume("north-1")))
	must(t, os.Rename(snapshot, a.volume("north-1")))
	a.comeBack("north-1")
	a.waitState("north-1", "Running")
	a.insert("north-1", 200)
	parts := a.objects("tail/", "*")
	if _, err := a.drivers["north-1"].Ship(t.Context(), a.config, a.stores[0]); err == nil || strings.Join(a.objects("tail/", "*"), "") != strings.Join(parts, "") {
		t.Errorf("the archive mixes two histories: %v", err)
	}
}
