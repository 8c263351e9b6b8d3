package effector_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"

	"tripod.dev/tripod/failover/guard/process"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// runProgram has a database superuser run a shell script with COPY FROM PROGRAM, and reports whether the script succeeded.
func (f *fleet) runProgram(name, script string) bool {
	f.t.Helper()
	_, port, _ := net.SplitHostPort(f.centers[name].address)
	conn, err := pgx.Connect(f.t.Context(), fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres", f.volume(name, "run"), port))
	must(f.t, err)
	defer conn.Close(f.t.Context())
	_, err = conn.Exec(f.t.Context(), "COPY (SELECT WHERE false) TO PROGRAM $script$"+script+"$script$")
	return err == nil
}

// startPrimary starts north-1 as a primary without standbys.
func (f *fleet) startPrimary() {
	f.formAlone(nil)
	f.query("north-1", func(conn *pgx.Conn) error {
		_, err := conn.Exec(f.t.Context(), "CREATE TABLE transfer (id int PRIMARY KEY)")
		return err
	})
}

// expectPrograms runs each script against its own database, and expects the given outcome.
func (f *fleet) expectPrograms(succeed bool, scripts ...string) {
	f.t.Helper()
	paths := strings.NewReplacer("STATE", f.volume("north-1", "tripod", "state.json"), "VOLUME", f.volume("north-1"), "CENTER", f.centers["north-1"].dir)
	for _, script := range scripts {
		if f.runProgram("north-1", paths.Replace(script)) != succeed {
			f.t.Errorf("the superuser's program %q: want success %v", script, succeed)
		}
	}
}

// These programs would inspect or slow down the guard. They fail on every kernel.
var interferences = []string{"cat /proc/1/environ", "true </proc/1/mem", "true >/proc/1/oom_score_adj", "prlimit --pid 1 --nofile=3:3",
	"renice -n 19 -p 1", "renice -n 19 -u $(id -u)", "chrt --idle -p 0 1", "taskset -p 1 1", "ionice -c 3 -p 1"}

// Only Landlock makes these programs fail.
var fileAccesses = []string{"true <CENTER/credentials/tls.key", "true <CENTER/secrets/client-password", "true >>STATE", "truncate -s +0 STATE",
	"ln STATE link", "cp STATE copy && mv copy STATE", "mv VOLUME/tripod VOLUME/moved && mv VOLUME/moved VOLUME/tripod"}

func TestLandlockKeepsASuperuserAwayFromAGuardOfTheSameUser(t *testing.T) {
	t.Parallel()
	if !process.LandlockAvailable() {
		t.Skip("the kernel has no Landlock")
	}
	f := newFleet(t, "north-1").withoutRoot()
	f.guardFlags = []string{"--landlock=require"}
	f.startPrimary()
	f.expectPrograms(true, fmt.Sprintf("[ $(id -u) = %d ]", arbitraryUID), "mkdir a b && touch a/f && mv a/f b && rm -r a b", "cat STATE /etc/passwd",
		"nice -n 1 true", "ulimit -n 100", "grep -q 'NoNewPrivs:.1' /proc/self/status")
	f.expectPrograms(false, interferences...)
	f.expectPrograms(false, fileAccesses...)
	if warning := f.check("north-1", "GuardKey"); warning != nil {
		t.Errorf("preflight warns although the key is safe: %v", warning)
	}
	abi, _, _ := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	f.expectPrograms(abi < 6, "kill -CONT 1")
	f.commit(func() { f.primary, f.epoch = "north-2", 2 })
	f.must("north-1", agentv1.Verb_VERB_FENCE, nil)
	if _, err := f.connect("north-1"); err == nil {
		t.Error("the confined database survived the fence")
	}
}

func TestTheFenceHoldsWithoutLandlock(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1").withoutRoot() // The long lease survives a busy machine.
	f.guardFlags = []string{"--landlock=off"}
	f.startPrimary()
	f.expectPrograms(false, interferences...)
	f.expectPrograms(true, fileAccesses...)
	f.checks("north-1", "GuardKey", "Landlock")

	t.Log("the superuser signals the guard, detaches a process and forges the state file, and the lease still ends everything")
	l := &ledger{}
	defer close(f.start(l, "north-1"))
	const forge = `echo '{"incarnation": 1, "epoch": 1, "held": 1, "formed": true}' >STATE`
	f.expectPrograms(true, "for signal in STOP TSTP TTIN TTOU KILL; do kill -$signal 1; done", "setsid sleep 600 >/dev/null 2>&1 &", forge)
	f.mustDieAtDeadline(l, "north-1")
	guard := below(f.centers["north-1"].guard.Process.Pid)[0]
	wait(t, 5*time.Second, "only the guard is left", func() bool { return len(below(guard)) == 0 })

	t.Log("after a failover, a state file that still claims the old epoch starts no primary")
	f.commit(func() { f.primary, f.epoch = "north-2", 2 })
	f.powerOff("north-1")
	must(t, os.WriteFile(f.volume("north-1", "tripod", "state.json"), []byte(`{"incarnation": 1, "epoch": 1, "held": 1, "formed": true}`), 0o600))
	f.comeBack("north-1")
	wait(t, time.Minute, "a promotion at the old epoch is refused", func() bool { // It fails until the guard has reconnected.
		r := f.direct("north-1", agentv1.Verb_VERB_PROMOTE, 5*time.Second, func(d *agentv1.Directive) {
			d.Epoch, d.Role.Epoch, d.Role.Role, d.Role.Primary = 1, 1, agentv1.Role_ROLE_PRIMARY, "north-1"
		})
		if _, err := f.connect("north-1"); r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE || err == nil {
			t.Fatal("the former primary runs again")
		}
		return r.GetOutcome() == agentv1.Outcome_OUTCOME_REFUSED
	})
}

func TestASignalThatEndsTheGuardEndsTheDatabase(t *testing.T) {
	t.Parallel()
	exhaustive.Only(t)
	for _, signal := range []string{"TERM", "QUIT", "HUP", "SEGV"} {
		f := newFleet(t, "north-1").withoutRoot()
		f.guardFlags = []string{"--landlock=off"}
		f.startPrimary()
		processes := below(f.centers["north-1"].guard.Process.Pid)
		f.runProgram("north-1", "kill -"+signal+" 1") // The session may end before it gets the result.
		for _, pid := range processes {
			wait(t, 30*time.Second, "every process ends after SIG"+signal, func() bool { return syscall.Kill(pid, 0) != nil })
		}
	}
}

func TestPostgreSQLChangesOverAndFailsOverWithoutRoot(t *testing.T) {
	t.Parallel()
	exhaustive.Only(t)
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.centers["south-1"].uid = arbitraryUID
	f.form()
	f.changeOver("north-2")
	f.waitState("north-2", "Streaming")
	l := &ledger{}
	defer close(f.start(l, "north-1"))
	f.leaveUnacknowledgedTail("north-1", "north-2")
	f.powerOff("north-1")
	f.freeze("north-2", syscall.SIGCONT)
	<-l.done
	f.failOver("north-2")
	f.mustHold("north-2", l.acknowledged())
	f.changeOver("north-1")
	f.waitState("north-1", "Streaming")
	f.grow("north-2", "north-2", "north-1")
}

func TestAGuardExplainsAVolumeOfAnotherUser(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1")
	run := func() string {
		release := exec.Command(guardBinary, "release", "--volume", f.volume("north-1"))
		release.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: arbitraryUID}}
		out, _ := release.CombinedOutput()
		return string(out)
	}
	if out := run(); !strings.Contains(out, "fsGroup") {
		t.Errorf("a volume that only root can write to: %s", out)
	}
	must(t, os.Chmod(f.volume("north-1"), 0o777))
	must(t, os.Mkdir(filepath.Join(f.volume("north-1"), "data"), 0o700))
	if out := run(); !strings.Contains(out, "runAsUser") {
		t.Errorf("a data directory of another user: %s", out)
	}
}

func TestMariaDBChangesOverAndFailsOverWithoutRoot(t *testing.T) {
	beyondCI(t)
	formedMariaDBs(t).changesOverAndFailsOver()
}

func TestMySQLChangesOverAndFailsOverWithoutRoot(t *testing.T) {
	newMySQLs(t, "north-1", "north-2").form().changesOverAndFailsOver()
}

// changesOverAndFailsOver ends with a clone from one guard without root to another.
func (f *mariadbs) changesOverAndFailsOver() {
	f.changeOver("north-2")
	f.waitState("north-2", "Streaming")
	f.transfers("north-1", 10)
	f.powerOff("north-1")
	f.failOver("north-2")
	f.transfers("north-2", 10)
	f.eraseVolume("north-1")
	f.centers["north-1"].uid = arbitraryUID
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	f.agree("north-2", "north-1")
}
