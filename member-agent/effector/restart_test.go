package effector_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// leaveWaiting has a client's commit wait for a standby that is away; it returns when the
// commit is in the primary's log. The client hangs up when the primary ends.
func (f *fleet) leaveWaiting(primary string, id int) {
	f.t.Helper()
	conn, err := f.connect(primary)
	must(f.t, err)
	done := make(chan struct{})
	f.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		defer conn.Close(context.Background())
		if _, err := conn.Exec(context.Background(), "INSERT INTO transfer (id) VALUES ($1)", id); err == nil {
			f.t.Errorf("transfer %d was acknowledged, which only the primary has", id)
		}
	}()
	wait(f.t, 10*time.Second, "the commit waits for the standby", func() bool { return f.waiting(primary) > 0 })
}

// mustTurnAway tries to read as a client until the running database has refused that a few
// times.
func (f *fleet) mustTurnAway(name string, id int) {
	f.t.Helper()
	refused := 0
	wait(f.t, 20*time.Second, name+" refuses clients", func() bool {
		conn, err := f.connect(name)
		var answer *pgconn.PgError
		if errors.As(err, &answer) && answer.Code == "28000" {
			refused++
		}
		if err != nil {
			return refused >= 5
		}
		defer conn.Close(context.Background())
		var found bool
		if err := conn.QueryRow(context.Background(), "SELECT EXISTS (SELECT FROM transfer WHERE id = $1)", id).Scan(&found); err == nil {
			f.t.Fatalf("a client was let in, and found %d: %v", id, found)
		}
		return false
	})
}

// letIn waits until a client can read.
func (f *fleet) letIn(name string) (took time.Duration) {
	f.t.Helper()
	started := time.Now()
	wait(f.t, 20*time.Second, name+" lets clients in", func() bool {
		conn, err := f.connect(name)
		if err == nil {
			conn.Close(context.Background())
		}
		return err == nil
	})
	return time.Since(started)
}

// PostgreSQL's recovery makes every commit visible, also one that still waited for a standby.
func TestARestartedPrimaryShowsNothingThatItsStandbyLacks(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()

	t.Run("after a power loss", func(t *testing.T) {
		f.powerOff("north-2")
		f.leaveWaiting("north-1", 1001)
		f.powerOff("north-1")
		f.comeBack("north-1")
		f.mustTurnAway("north-1", 1001)
		f.waitState("north-1", "Running")
		if o := f.observed("north-1"); !slices.Equal(o.GetClientsAwait(), []string{"north-2"}) {
			t.Errorf("it says that clients wait for %v: %q", o.GetClientsAwait(), o.GetMessage())
		}
		f.comeBack("north-2")
		f.waitState("north-2", "Streaming")
		f.letIn("north-1")
		f.mustHold("north-1", []int{1001})
		f.mustHold("north-2", []int{1001})
	})
	t.Run("after a process of the database crashed", func(t *testing.T) {
		f.freeze("north-2", syscall.SIGSTOP)
		f.leaveWaiting("north-1", 1002)
		f.crash("north-1")
		f.mustTurnAway("north-1", 1002)
		f.freeze("north-2", syscall.SIGCONT)
		t.Logf("clients came in %v after the standby went on", f.letIn("north-1"))
		f.waitState("north-2", "Streaming")
		f.letIn("north-2")
		f.mustHold("north-2", []int{1002})
	})
	t.Run("until the standby is left out", func(t *testing.T) {
		f.superuser("north-1", "REVOKE tripod_monitor FROM tripod_replication") // as an earlier guard formed it
		f.powerOff("north-2")
		f.leaveWaiting("north-1", 1003)
		f.crash("north-1")
		f.mustTurnAway("north-1", 1003)
		wait(t, 10*time.Second, "the database has what this guard needs, without its standby", func() bool {
			return f.superuser("north-1", "SELECT pg_has_role('tripod_replication', 'tripod_monitor', 'MEMBER')") == "t"
		})
		f.must("north-1", agentv1.Verb_VERB_SET_SYNC_SET, func(d *agentv1.Directive) {
			d.Role.SyncSet, d.Role.Protection = []string{"north-1"}, agentv1.Protection_PROTECTION_MAX_AVAILABILITY
		})
		t.Logf("clients came in %v after the sync set was made smaller", f.letIn("north-1"))
		f.mustHold("north-1", []int{1003})
	})
}

// superuser runs a statement on the machine itself.
func (f *fleet) superuser(name, statement string) string {
	f.t.Helper()
	c := f.centers[name]
	who, err := user.Lookup("postgres")
	must(f.t, err)
	uid, _ := strconv.Atoi(who.Uid)
	gid, _ := strconv.Atoi(who.Gid)
	_, port, _ := net.SplitHostPort(c.address)
	psql := exec.Command("psql", "-XAtq", "-h", filepath.Join(c.dir, "volume/run"), "-p", port, "-U", "postgres", "-c", statement)
	psql.Dir, psql.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	out, err := psql.CombinedOutput()
	if err != nil {
		f.t.Fatalf("%s: %v: %s", statement, err, out)
	}
	return strings.TrimSpace(string(out))
}

// crash kills a process of the running database that serves a client, as a lack of memory does.
func (f *fleet) crash(name string) {
	f.t.Helper()
	var pid int
	f.query(name, func(conn *pgx.Conn) error {
		err := conn.QueryRow(context.Background(), "SELECT pg_backend_pid()").Scan(&pid)
		if err != nil {
			return err
		}
		guard := f.centers[name].guard.Process.Pid
		for _, p := range below(guard) {
			if inside(p) == pid {
				return syscall.Kill(p, syscall.SIGKILL)
			}
		}
		return errors.New("the database has no such process")
	})
}

// inside is the number of a process in its own namespace.
func inside(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(status)) {
		if numbers, ok := strings.CutPrefix(line, "NSpid:"); ok {
			fields := strings.Fields(numbers)
			own, _ := strconv.Atoi(fields[len(fields)-1])
			return own
		}
	}
	return 0
}
