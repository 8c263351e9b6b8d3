package effector_test

import (
	"errors"
	"os"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// strand stops south-1, and removes from it and from the primary a WAL segment without which it is not consistent.
// It returns the backup label that pg_rewind would write for that replica.
func (f *fleet) strand() (label string) {
	f.form()
	f.superuser("north-1", "SELECT pg_switch_wal()")
	f.exec("north-1", "INSERT INTO transfer VALUES (1)")
	segment := f.superuser("north-1", "SELECT pg_walfile_name(pg_current_wal_lsn())")
	f.answers("south-1", "SELECT count(*)::text FROM transfer", "1")
	f.superuser("south-1", "CHECKPOINT") // advances the minimum recovery point
	label = f.superuser("south-1", `SELECT format(E'START WAL LOCATION: %s (file %s)\nCHECKPOINT LOCATION: %s\nBACKUP METHOD: pg_rewind\nBACKUP FROM: standby',
		redo_lsn, redo_wal_file, checkpoint_lsn) FROM pg_control_checkpoint()`)
	f.off("south-1")
	f.superuser("north-1", "SELECT pg_switch_wal()")
	f.superuser("north-1", "CHECKPOINT")
	f.exec("north-1", "INSERT INTO transfer VALUES (2)")
	for _, name := range []string{"north-1", "south-1"} {
		must(f.t, os.Remove(f.volume(name, "data", "pg_wal", segment)))
	}
	return label + "\n"
}

func TestARewoundStandbyThatCannotBecomeConsistentIsRecloned(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	label := f.strand()
	file := f.volume("south-1", "data", "backup_label")
	must(t, errors.Join(os.WriteFile(file, []byte(label), 0o600), os.Chmod(file, 0o666))) // the database's user opens it for writing
	f.comeBack("south-1")
	f.answers("south-1", "SELECT count(*)::text FROM transfer", "2")
}

func TestAnEstablishedStandbyThatCannotBecomeConsistentWaitsForApproval(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.strand()
	f.comeBack("south-1")
	f.waitState("south-1", "Diverged")
	f.must("south-1", agentv1.Verb_VERB_DISCARD, nil)
	f.answers("south-1", "SELECT count(*)::text FROM transfer", "2")
}
