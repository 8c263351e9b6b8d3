package effector_test

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// snapshotVolume copies the volume of a center during a short power loss. restore replaces the volume during another.
func (f *fleet) snapshotVolume(name string) (restore func()) {
	f.t.Helper()
	snapshot := f.volume(name) + ".snapshot"
	f.off(name)
	must(f.t, exec.Command("cp", "--archive", f.volume(name), snapshot).Run())
	f.comeBack(name)
	return func() {
		f.t.Helper()
		f.off(name)
		must(f.t, os.RemoveAll(f.volume(name)))
		must(f.t, os.Rename(snapshot, f.volume(name)))
		f.comeBack(name)
	}
}

// requireRefusedRestart waits for the fault on which the hub fails over.
func (f *fleet) requireRefusedRestart(name string) {
	f.t.Helper()
	f.hasFault(name, v1alpha1.FaultCannotStart)
	if o := f.observed(name); !strings.Contains(o.String(), "docs/failures.md") {
		f.t.Fatalf("%s does not report the loss: %v", name, o)
	}
}

// commitOnBoth returns when the standby has applied the transfer.
func (f *fleet) commitOnBoth(id string) {
	f.t.Helper()
	f.letIn("north-1")
	f.exec("north-1", "INSERT INTO transfer VALUES ("+id+")")
	f.answers("north-2", "SELECT max(id)::text FROM transfer", id)
}

// newLosingFleet has the transfer 7 on north-2, and lets damage remove it from the primary north-1. It then fails over.
func newLosingFleet(t *testing.T, damage func(*fleet)) *fleet {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	damage(f)
	f.failOver("north-2")
	f.exec("north-2", "INSERT INTO transfer VALUES (8)")
	f.mustHold("north-2", []int{7, 8})
	return f
}

func (f *fleet) hasBothTransfers(name string) {
	f.t.Helper()
	f.answers(name, "SELECT sum(id)::text FROM transfer", "15")
}

func (f *fleet) reclonesAfterApproval(name string) {
	f.t.Helper()
	f.waitState(name, "Diverged")
	f.must(name, agentv1.Verb_VERB_DISCARD, nil)
	f.hasBothTransfers(name)
}

func TestLostWALOfARestoredVolumeBlocksTheRestart(t *testing.T) {
	newLosingFleet(t, func(f *fleet) {
		restore := f.snapshotVolume("north-1")
		f.commitOnBoth("7")
		restore()
		f.requireRefusedRestart("north-1")
	}).hasBothTransfers("north-1")
}

func TestLostWALOfADeletedSegmentBlocksTheRestart(t *testing.T) {
	newLosingFleet(t, func(f *fleet) {
		f.superuser("north-1", "SELECT pg_switch_wal()")
		f.commitOnBoth("7")
		must(t, os.Remove(f.volume("north-1", "data", "pg_wal", f.superuser("north-1", "SELECT pg_walfile_name(pg_current_wal_lsn())"))))
		f.crash("north-1")
		f.requireRefusedRestart("north-1")
	}).hasBothTransfers("north-1")
}

func TestLostWALStopsThePrimaryWhenAHangingStandbyReturns(t *testing.T) {
	newLosingFleet(t, func(f *fleet) {
		f.off("south-1")
		restore := f.snapshotVolume("north-1")
		f.letIn("north-1")
		f.exec("north-1", "CREATE TABLE filler AS SELECT md5(g::text) FROM generate_series(1, 5000) g")
		f.commitOnBoth("7")
		f.freeze("north-2", syscall.SIGSTOP)
		restore()
		f.mustTurnAway("north-1", 7)
		f.freeze("north-2", syscall.SIGCONT)
		f.requireRefusedRestart("north-1")
	}).reclonesAfterApproval("north-1")
}

func TestLostWALKeepsAStoppedStandbyFromAttaching(t *testing.T) {
	f := newLosingFleet(t, func(f *fleet) {
		f.off("south-1")
		restore := f.snapshotVolume("north-1")
		f.commitOnBoth("7")
		f.off("north-2")
		restore()
		f.mustTurnAway("north-1", 7)
		// The primary writes past the standby's position.
		f.superuser("north-1", "BEGIN; CREATE TABLE filler AS SELECT md5(g::text) FROM generate_series(1, 20000) g; ROLLBACK; CHECKPOINT")

		f.comeBack("north-2")
		f.waitState("north-2", "Diverged")
		if o := f.observed("north-2"); !strings.Contains(o.GetMessage(), "restored") {
			t.Errorf("the standby does not report the loss: %v", o)
		}
		f.mustTurnAway("north-1", 7)
		f.off("north-1")
	})
	f.comeBack("north-1")
	f.reclonesAfterApproval("north-1")
}

func TestMariaDBDoesNotRestartAPrimaryFromARestoredVolume(t *testing.T) {
	testRestoredPrimary(t, server.Name)
}
func TestMySQLDoesNotRestartAPrimaryFromARestoredVolume(t *testing.T) {
	testRestoredPrimary(t, "mysql")
}

func testRestoredPrimary(t *testing.T, driver string) {
	f := newAdministeredPair(t, driver)
	restore := f.snapshotVolume("north-1")
	f.awaitCommit("north-1")
	f.transfers("north-1", 20)
	f.agree("north-1", "north-2")
	restore()
	f.requireRefusedRestart("north-1")

	f.failOver("north-2")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
}

func TestMariaDBKeepsClientsFromARestoredPrimaryWhoseStandbyHung(t *testing.T) {
	testRestoredPrimaryWithoutAnswer(t, server.Name)
}

func TestMySQLKeepsClientsFromARestoredPrimaryWhoseStandbyHung(t *testing.T) {
	testRestoredPrimaryWithoutAnswer(t, "mysql")
}

func testRestoredPrimaryWithoutAnswer(t *testing.T, driver string) {
	f := newAdministeredPair(t, driver)
	restore := f.snapshotVolume("north-1")
	f.awaitCommit("north-1")
	f.transfers("north-1", 20)
	f.agree("north-1", "north-2")
	f.signal("north-2", syscall.SIGSTOP, 0, 2)
	restore()
	f.until("north-1", "it waits for its standby", func(o *agentv1.DatasetObservation) bool { return len(o.GetClientsAwait()) > 0 })
	f.signal("north-2", syscall.SIGCONT, 0, 2)
	f.until("north-2", "it is diverged", func(o *agentv1.DatasetObservation) bool {
		if ids, err := f.shown("north-1"); err == nil {
			t.Fatalf("the primary shows a client %d of %d transfers", len(ids), len(f.acknowledged()))
		}
		return o.GetState() == "Diverged"
	})
}
