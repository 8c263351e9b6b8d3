package effector_test

import (
	"context"
	"testing"
	"time"
)

// A standby reconnects under another account when the primary stops waiting for it.
func TestMariaDBKeepsAStandbyRunningWhileABackupDelaysItsReconnection(t *testing.T) {
	beyondCI(t)
	f, ctx := formedMariaDBs(t), t.Context()
	for _, unapplied := range []int{3, 0} {
		t.Logf("the backup holds back %d transfers", unapplied)
		f.agree("north-1", "north-2")
		backup, err := f.root("north-2").Session(ctx)
		must(t, err)
		run := func(statement string) {
			if _, err := backup.ExecContext(ctx, statement); err != nil {
				t.Fatalf("the backup's session has failed in %s: %v", statement, err)
			}
		}
		run("FLUSH TABLES WITH READ LOCK")
		f.transfers("north-1", unapplied)
		f.awaits()
		run("DO SLEEP(6)")

		limited, cancel := context.WithTimeout(ctx, 4*time.Second)
		r, err := f.root("north-2").Replication(limited)
		if cancel(); err != nil || r.Receives {
			t.Fatalf("want the status of a replica that waits for the backup, got %+v, %v", r, err)
		}
		run("UNLOCK TABLES")
		f.waitState("north-2", "Streaming")
		run("DO 0")
		must(t, backup.Close())
		f.awaits("north-2")
	}
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
}
