package effector_test

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/test/exhaustive"
)

// hasNoFaultFor fails if a replica reports a fault within the period.
func (f *fleet) hasNoFaultFor(name string, period time.Duration) {
	f.t.Helper()
	end := time.Now().Add(period)
	wait(f.t, 2*period, "the period ends", func() bool {
		if fault := f.observed(name).GetFault(); fault != nil {
			f.t.Fatalf("%s reports the fault %v", name, fault)
		}
		return time.Now().After(end)
	})
}

// With commit_delay, a session sleeps while it holds the lock WALWrite.
func TestPostgreSQLFailsOverWhenAStoppedSessionHoldsTheWALLock(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	l := &ledger{}
	stop := f.start(l, "north-1")
	f.superuser("north-1", "ALTER SYSTEM SET commit_siblings = 0")
	f.superuser("north-1", "ALTER SYSTEM SET commit_delay = 100000")
	f.superuser("north-1", "SELECT pg_reload_conf()")
	t.Log("slow commits are no fault")
	f.hasNoFaultFor("north-1", 5*time.Second)

	t.Log("a session is stopped during its commit")
	wait(t, time.Minute, "the stopped session holds the lock", func() bool {
		resume := f.suspend("north-1", " "+passwords["client-user"]+" ")
		hangs := f.writes("north-1") != nil
		if !hangs {
			resume()
		}
		return hangs
	})
	f.hasFault("north-1", v1alpha1.FaultCommitsHang)
	f.mustFence("north-1")
	close(stop)
	<-l.done
	f.failOver("north-2")
	f.mustHold("north-2", l.acknowledged())
	must(t, f.writes("north-2"))
}

// blockBinlog begins a rotation of the binlog that keeps the binlog's lock, because it cannot open a file on which the test
// has a lease. The kernel revokes that lease after 45 seconds.
func (f *mariadbs) blockBinlog(name string) {
	f.t.Helper()
	path := f.volume(name, "data", "binlog.~rec~")
	must(f.t, os.WriteFile(path, nil, 0o600))
	must(f.t, os.Chmod(path, 0o666))
	file, err := os.Open(path)
	must(f.t, err)
	f.t.Cleanup(func() { file.Close() })
	_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	must(f.t, err)
	root := f.root(name)
	go func() { _ = root.Exec(f.t.Context(), "FLUSH LOCAL BINARY LOGS") }()
	wait(f.t, time.Minute, "the rotation waits for the lease", func() bool {
		lease, err := unix.FcntlInt(file.Fd(), unix.F_GETLEASE, 0)
		return err == nil && lease == unix.F_UNLCK
	})
}

func TestMariaDBFailsOverWhenItsCommitsHang(t *testing.T) { testHangingCommits(t, server.Name) }
func TestMySQLFailsOverWhenItsCommitsHang(t *testing.T)   { testHangingCommits(t, "mysql") }

func testHangingCommits(t *testing.T, driver string) {
	f := newAdministeredPair(t, driver)
	f.transfers("north-1", 2)
	t.Log("a commit that waits for the standby is no fault of the primary")
	f.powerOff("north-2")
	waiting := f.stuck("north-1", "")
	f.hasNoFaultFor("north-1", 8*time.Second)
	f.comeBack("north-2")
	must(t, <-waiting)
	f.agree("north-1", "north-2")

	f.blockBinlog("north-1")
	client, hanging := f.client("north-1"), make(chan error, 1)
	go func() { hanging <- f.transfer(t.Context(), client, "") }()
	f.hasFault("north-1", v1alpha1.FaultCommitsHang)
	f.mustFence("north-1")
	if <-hanging == nil {
		t.Fatal("the commit did not hang")
	}
	f.failOver("north-2")
	f.transfers("north-2", 1)
	f.agree("north-2")
}
