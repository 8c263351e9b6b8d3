package effector_test

import (
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// hasFault waits until a copy has had a fault for a second, or, without a reason, until it runs without one.
func (f *fleet) hasFault(name string, reason v1alpha1.FaultReason) {
	f.t.Helper()
	f.until(name, "the fault "+string(reason), func(o *agentv1.DatasetObservation) bool {
		if reason == "" {
			return o.GetFault() == nil && o.GetState() == "Running"
		}
		return o.GetFault().GetReason() == string(reason) && o.GetFault().GetMillis() >= 1000
	})
}

// signal sends a signal to a range of a center's processes: the guard is the first, and the
// database's main process the second.
func (f *fleet) signal(name string, signal syscall.Signal, from, to int) {
	f.t.Helper()
	processes := below(f.centers[name].guard.Process.Pid)
	for _, pid := range processes[from:min(to, len(processes))] {
		_ = syscall.Kill(pid, signal) // a session may have ended
	}
}

// findsFaultsOfProcesses breaks a running primary in the ways that every database shares.
func (f *fleet) findsFaultsOfProcesses(name string) {
	const all = 1 << 20
	for _, hang := range []struct {
		from, to int
		want     v1alpha1.FaultReason
	}{{1, 2, v1alpha1.FaultUnresponsive}, {1, all, v1alpha1.FaultUnresponsive}, {0, all, v1alpha1.FaultUnreachable}} {
		f.signal(name, syscall.SIGSTOP, hang.from, hang.to)
		f.hasFault(name, hang.want)
		f.signal(name, syscall.SIGCONT, hang.from, hang.to)
		f.hasFault(name, "")
	}
	f.signal(name, syscall.SIGSTOP, 0, 1)
	f.until(name, "a silent guard whose database answers is no fault", func(o *agentv1.DatasetObservation) bool {
		return o.GetGuardSilent() && !o.GetGuarded() && o.GetFault() == nil
	})
	f.signal(name, syscall.SIGCONT, 0, 1)
	f.hasFault(name, "")

	test := f.volume(name, "tripod", "write-test")
	must(f.t, os.Symlink("/dev/full", test+".new"))
	must(f.t, os.Rename(test+".new", test))
	f.hasFault(name, v1alpha1.FaultStorageError)
	must(f.t, os.Remove(test))
	f.hasFault(name, "")
}

func TestTheFaultsOfAPostgreSQLPrimaryAreFound(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1")
	f.formAlone(nil)
	f.findsFaultsOfProcesses("north-1")

	f.crash("north-1")
	f.until("north-1", "one crash", func(o *agentv1.DatasetObservation) bool { return o.GetCrashes() == 1 && o.GetState() == "Running" })

	control := f.volume("north-1", "data", "global", "pg_control")
	must(t, os.Rename(control, control+".away"))
	f.signal("north-1", syscall.SIGKILL, 1, 2)
	f.hasFault("north-1", v1alpha1.FaultCannotStart)
	must(t, os.Rename(control+".away", control))
	f.hasFault("north-1", "")

	f.powerOff("north-1")
	f.silence("north-1", false)
	f.hasFault("north-1", v1alpha1.FaultPodMissing)
}

func TestTheFaultsOfAMariaDBPrimaryAreFound(t *testing.T) {
	beyondCI(t)
	formedMariaDBs(t).findsFaultsOfProcesses("north-1")
}

// The hub adds the stand-in while commits wait for the lost standby, and removes that one afterwards.
func TestARemoteReplicaTakesThePlaceOfAFrozenStandby(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	l := &ledger{}
	stop := f.start(l, "north-1")
	f.freeze("north-2", syscall.SIGSTOP)
	f.until("north-1", "north-2 no longer streams", func(o *agentv1.DatasetObservation) bool {
		return slices.Equal(o.GetStreaming(), []string{"south-1"})
	})
	stalled := l.count()
	f.grow("north-1", "north-1", "north-2", "south-1")
	if l.count() != stalled {
		t.Error("a commit was acknowledged while the sync set still had the frozen standby")
	}
	f.grow("north-1", "north-1", "south-1")
	wait(t, time.Minute, "commits go on", func() bool { return l.count() > stalled+50 })
	f.powerOff("north-1")
	close(stop)
	<-l.done
	f.failOver("south-1")
	f.mustHold("south-1", l.acknowledged())
}
