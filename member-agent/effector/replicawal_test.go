package effector_test

import (
	"os"
	"path/filepath"
	"testing"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/test/exhaustive"
)

func TestAReplicaKeepsItsWALOnTheWALVolume(t *testing.T) {
	exhaustive.Only(t)
	f := newFleet(t, "north-1", "north-2")
	walVolume := filepath.Join(f.dir, "wal")
	must(t, os.Mkdir(walVolume, 0o750)) // only root may enter, as some storage classes make it
	t.Setenv(parameters.WALVolumeVariable, walVolume)
	f.begin(nil)
	if target, err := os.Readlink(f.volume("north-2", "data", "pg_wal")); filepath.Dir(target) != walVolume {
		t.Fatalf("the replica's pg_wal leads to %q: %v", target, err)
	}
	f.exec("north-1", "CREATE TABLE transfer AS SELECT 1 AS id")
	f.off("north-1")
	f.failOver("north-2")
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	f.mustHold("north-1", []int{1})
}
