package effector_test

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestMySQLSurvivesDamagedAndFullVolumes(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2")
	f.powerOff("north-1")
	must(t, syscall.Mount("tmpfs", f.volume("north-1"), "tmpfs", 0, "size=600m,mode=755"))
	defer syscall.Unmount(f.volume("north-1"), syscall.MNT_DETACH)
	f.comeBack("north-1")
	f.form()

	t.Log("an asynchronous replica loses the relay log that it has not flushed")
	f.awaits()
	f.awaitValue("north-2", "@@sync_relay_log", "0")
	f.transfers("north-1", 20)
	f.agree("north-1", "north-2")
	f.powerOff("north-2")
	relayLogs, _ := filepath.Glob(f.volume("north-2", "data", "relay.0*"))
	must(t, os.Truncate(slices.Max(relayLogs), 0))
	f.comeBack("north-2")
	f.transfers("north-1", 1)
	f.awaitValue("north-2", "SELECT count(*) FROM ledger.transfer", "21")
	f.awaits("north-2")

	t.Log("a standby that cannot apply a transaction is cloned again")
	unlogged := f.open(server.Login{Address: f.volume("north-2", "run", "mysql.sock"), Local: true, User: "root"})
	must(t, unlogged.All(t.Context(), "SET GLOBAL super_read_only = OFF", "INSERT INTO ledger.transfer VALUES (22)"))
	f.transfers("north-1", 1)
	f.waitState("north-2", "Copying")
	f.waitState("north-2", "Streaming")
	_, err := os.Stat(f.volume("north-2", "tripod", "aside", "apply-failure", "ibdata1"))
	must(t, err)

	t.Log("a primary with a missing file cannot start")
	dictionary := f.volume("north-1", "data", "mysql.ibd")
	must(t, os.Rename(dictionary, dictionary+".away"))
	f.signal("north-1", syscall.SIGKILL, 1, 2)
	f.hasFault("north-1", v1alpha1.FaultCannotStart)
	must(t, os.Rename(dictionary+".away", dictionary))
	f.awaitWrites("north-1")

	t.Log("the primary's volume fills up under load")
	ended := f.busy("north-1")
	filler := fillVolume(t, f.volume("north-1"))
	f.hasFault("north-1", v1alpha1.FaultDiskFull)
	f.powerOff("north-1")
	ended()
	f.failOver("north-2")
	must(t, os.Remove(filler))
	f.comeBack("north-1")
	f.rejoinsWithApproval("north-1")
	f.agree("north-2", "north-1")

	t.Log("the standby is promoted while it tries to reconnect to a frozen primary")
	f.awaits("north-1")
	ended = f.busy("north-2")
	f.signal("north-2", syscall.SIGSTOP, 0, 2)
	f.waitState("north-1", "Detached")
	t.Logf("promoted in %d ms", f.failOver("north-1").GetElapsedMillis())
	f.powerOff("north-2")
	ended()
	f.agree("north-1")
}

// fillVolume writes a file until no space is left, and returns its path.
func fillVolume(t *testing.T, directory string) string {
	file, err := os.Create(filepath.Join(directory, "filler"))
	must(t, err)
	defer file.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = file.Write(block)
	}
	return file.Name()
}

// rejoinsWithApproval waits until a replica streams, and approves its clone if it has errant transactions.
func (f *mariadbs) rejoinsWithApproval(name string) {
	f.until(name, "it streams", func(o *agentv1.DatasetObservation) bool {
		if o.GetState() == "Diverged" {
			f.direct(name, agentv1.Verb_VERB_DISCARD, 3*time.Minute, nil)
		}
		return o.GetState() == "Streaming"
	})
}
