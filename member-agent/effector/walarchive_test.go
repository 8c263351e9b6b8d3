package effector_test

import (
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/s3store"
)

const archiveSlotCount = "SELECT count(*) FROM pg_replication_slots WHERE starts_with(slot_name, 'tripod_archive_')"

// formPair makes north-1 the primary, with north-2 as its synchronous standby.
func (f *fleet) formPair() {
	f.t.Helper()
	f.formAlone(f.parameters)
	f.comeBack("north-2")
	f.rootDoes("north-1", "ledger", "SET ROLE ledger", "CREATE TABLE transfer (id int PRIMARY KEY)")
	f.waitState("north-2", "Streaming")
	f.grow("north-1", "north-1", "north-2")
}

func (a *walArchive) transactions(from, to time.Time) (all []archive.Transaction) {
	a.t.Helper()
	must(a.t, a.drivers["north-1"].Transactions(a.t.Context(), a.stores[0], from, to, func(tx archive.Transaction) { all = append(all, tx) }))
	return all
}

func TestWALArchiveRestoresADroppedTableAcrossAFailover(t *testing.T) {
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1", "north-2"), s3store.Start(t, "north", false))
	a.formPair()
	stopPrimary := a.runSidecar("north-1")
	a.runSidecar("north-2")
	a.awaitStatus("north-1", 0, "the first base backup", func(s archive.StoreStatus) bool { return !s.Catalog.NeedsBackup() })

	// Only the standby can archive these rows.
	stopPrimary()
	a.fillSegments("north-1", 1)
	a.insert("north-1", 5)
	a.powerOff("north-1")
	a.failOver("north-2")
	before := a.insert("north-2", 5)
	xid := a.rootDoes("north-2", "ledger", "BEGIN", "DROP TABLE transfer", "SELECT pg_current_xact_id()", "COMMIT")
	dropped := time.Now()
	if catalog := a.awaitRestorable("north-2", 0, dropped); len(catalog.Intervals) != 1 || len(catalog.Backups) != 1 {
		t.Fatalf("the catalog is %+v, want one interval and one backup", catalog)
	}

	var drop archive.Transaction
	for _, tx := range a.transactions(before, dropped) {
		if strings.HasPrefix(tx.Summary, "drops 2 relations") {
			drop = tx
		}
	}
	if drop.ID != xid {
		t.Fatalf("the transaction that dropped the table is listed as %+v, want the ID %s", drop, xid)
	}
	r := a.prepareRestore(a.stores[0], archive.Target{Time: drop.CommittedAt, BeforeTransaction: drop.ID}, false)
	must(t, r.start())
	a.compareWithJournal(r, drop.CommittedAt)
	if got := r.rootDoes(restoredName, "postgres", "SHOW archive_mode", "SHOW max_worker_processes", archiveSlotCount); got != "off\n0\n0" {
		t.Errorf("the restored database is not isolated: %q", got)
	}
	if done, total, _ := strings.Cut(r.progress[archive.StepBackup], " "); done != total || done == "0" {
		t.Errorf("the progress ended with %v", r.progress)
	}
}
