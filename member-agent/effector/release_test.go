package effector_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard/unguarded"
)

func TestAReleasedPrimaryRunsWithoutAnythingOfTripod(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	volume := func(name string) string { return filepath.Join(f.centers[name].dir, "volume") }
	release := func(name, refusal string, flags ...string) []byte {
		t.Helper()
		out, err := exec.Command(guardBinary, append([]string{"release", "--epoch=1", "--volume", volume(name)}, flags...)...).CombinedOutput()
		if (err != nil) != (refusal != "") || !strings.Contains(string(out), refusal) {
			t.Fatalf("release %s: %v: %s", name, err, out)
		}
		return out
	}
	count := func(query string) (n int) {
		f.query("north-1", func(c *pgx.Conn) error { return c.QueryRow(t.Context(), query).Scan(&n) })
		return n
	}
	count("INSERT INTO transfer (id) VALUES (1001) RETURNING id")
	wait(t, 30*time.Second, "the primary has slots", func() bool { return count("SELECT count(*) FROM pg_replication_slots") > 0 })
	var plain unguarded.Database
	must(t, json.Unmarshal(release("north-1", "", "--check"), &plain))
	release("north-1", "locked by another tripod-guard")
	for name, c := range f.centers {
		first := below(c.guard.Process.Pid)[0]
		f.powerOff(name)
		wait(t, 10*time.Second, "the guard has ended", func() bool { return len(below(first)) == 0 && unlocked(volume(name)) })
	}
	release("north-2", "not the writable primary")
	release("north-1", "")
	release("north-1", "")

	// As in a container, where the process numbers in old lock files mean nothing.
	database := exec.Command(plain.Start[0], plain.Start[1:]...)
	database.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID,
		Credential: &syscall.Credential{Uid: uint32(*plain.UID), Gid: uint32(*plain.GID)}}
	database.Stderr = t.Output()
	must(t, database.Start())
	defer database.Wait()
	defer database.Process.Signal(syscall.SIGINT)
	f.letIn("north-1")
	count("INSERT INTO transfer (id) VALUES (1002) RETURNING id")
	f.mustHold("north-1", []int{1001, 1002})
	_, err := os.Stat(filepath.Join(volume("north-1"), "tripod"))
	if n := count("SELECT count(*) FROM (SELECT rolname FROM pg_roles UNION SELECT slot_name FROM pg_replication_slots) n WHERE rolname LIKE 'tripod%'"); n > 0 ||
		err == nil {
		t.Errorf("%d roles and slots are left; the guard's folder: %v", n, err)
	}
}

func unlocked(volume string) bool {
	return exec.Command("flock", "--nonblock", filepath.Join(volume, "tripod", "lock"), "true").Run() == nil
}
