package effector_test

import (
	"os"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/test/exhaustive"
)

// The test crashes the server whenever it answers on a marked data directory, as a failed assertion in InnoDB did.
func TestMariaDBClonesAReplicaWhoseDataCrashesEveryStart(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := formedMariaDBs(t)
	f.transfers("north-1", 5)
	f.powerOff("north-2")
	marker := f.volume("north-2", "data", "damaged")
	must(t, os.WriteFile(marker, nil, 0o644))
	f.comeBack("north-2")
	wait(t, time.Minute, "a clone replaces the data of north-2", func() bool {
		if _, err := os.Stat(marker); err != nil {
			return true
		}
		// A clone runs a server too, on another directory.
		if pid := f.process("north-2", "mariadbd"); pid != 0 && f.value("north-2", "@@datadir") == f.volume("north-2", "data")+"/" {
			_ = syscall.Kill(pid, syscall.SIGABRT) // it may have ended
		}
		return false
	})
	f.transfers("north-1", 5)
	f.agree("north-1", "north-2")
	if _, err := os.Stat(f.volume("north-2", "tripod", "aside", "apply-failure", "damaged")); err != nil {
		t.Errorf("the former data is not kept: %v", err)
	}
}
