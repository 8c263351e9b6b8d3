package effector_test

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

var standstill = flag.Duration("standstill", 0, "how long a replay, a base copy and a reader stand still; `make test-stalled-transfers` sets it")

func (f *fleet) volume(name string, path ...string) string {
	return filepath.Join(append([]string{f.centers[name].dir, "volume"}, path...)...)
}

// until waits for a condition on a copy's observation, and shows the last one on a failure.
func (f *fleet) until(name, what string, met func(*agentv1.DatasetObservation) bool) {
	f.t.Helper()
	defer func() {
		if f.t.Failed() {
			f.t.Logf("%s: %v", name, f.observed(name))
		}
	}()
	wait(f.t, 3*time.Minute, name+": "+what, func() bool { return met(f.observed(name)) })
}

func (f *fleet) says(name, words string) {
	f.t.Helper()
	f.until(name, words, func(o *agentv1.DatasetObservation) bool { return strings.Contains(o.GetWaits(), words) })
}

// checks waits until a check has a problem with the words, or has passed if there are none.
func (f *fleet) checks(name, check, words string) {
	f.t.Helper()
	f.until(name, check+" "+words, func(o *agentv1.DatasetObservation) bool {
		return slices.ContainsFunc(o.GetChecks(), func(c *agentv1.CopyCheck) bool {
			return c.GetName() == check && strings.Contains(c.GetProblem(), words) && (c.GetProblem() == "") == (words == "")
		})
	})
}

// answers waits until a client of the copy gets want for a query of one text.
func (f *fleet) answers(name, query, want string) {
	f.t.Helper()
	f.until(name, query+" is "+want, func(*agentv1.DatasetObservation) bool {
		conn, err := f.connect(name)
		if err != nil {
			return false
		}
		defer conn.Close(f.t.Context())
		var got string
		return conn.QueryRow(f.t.Context(), query).Scan(&got) == nil && got == want
	})
}

func (f *fleet) exec(name, statement string) {
	f.t.Helper()
	conn := f.enter(name)
	defer conn.Close(f.t.Context())
	_, err := conn.Exec(f.t.Context(), statement)
	must(f.t, err)
}

// hold stops the processes of a center whose title has the words. release fails the test if
// one of them has ended meanwhile.
func (f *fleet) hold(name, words string) (release func()) {
	f.t.Helper()
	resume := f.suspend(name, words)
	return func() {
		f.t.Helper()
		<-time.After(*standstill)
		resume()
	}
}

// suspend is hold without a minimum duration.
func (f *fleet) suspend(name, words string) (resume func()) {
	f.t.Helper()
	pids := slices.DeleteFunc(below(f.centers[name].guard.Process.Pid), func(pid int) bool {
		title, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return !strings.Contains(string(title), words)
	})
	if len(pids) == 0 {
		f.t.Fatalf("no process %q in %s", words, name)
	}
	for _, pid := range pids {
		// A process that sleeps holds no spinlock.
		wait(f.t, time.Minute, words+" sleeps", func() bool {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			return strings.Contains(string(stat), ") S ")
		})
		must(f.t, syscall.Kill(pid, syscall.SIGSTOP))
	}
	return func() {
		f.t.Helper()
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
				f.t.Fatalf("%q in %s was killed: %v", words, name, err)
			}
		}
	}
}

// off cuts a center's power, and returns when its guard has ended.
func (f *fleet) off(name string) {
	f.t.Helper()
	pids := below(f.centers[name].guard.Process.Pid)
	f.powerOff(name)
	f.until(name, "the guard is gone", func(o *agentv1.DatasetObservation) bool {
		return !o.GetGuardKnown() && !slices.ContainsFunc(pids, func(pid int) bool {
			_, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
			return err == nil
		})
	})
}

// neverCopied returns a check that the copy's folder is still the same one.
func (f *fleet) neverCopied(name string) func() {
	f.t.Helper()
	folder, err := os.Open(f.volume(name, "data")) // keeps its inode from being used again
	must(f.t, err)
	return func() {
		f.t.Helper()
		defer folder.Close()
		before, _ := folder.Stat()
		if now, err := os.Stat(f.volume(name, "data")); err != nil || !os.SameFile(before, now) {
			f.t.Errorf("%s was copied whole", name)
		}
	}
}

const eightMegabytes = "INSERT INTO bulk SELECT g, repeat(md5(g::text), 30) FROM generate_series(1, 8000) g"

func TestPatienceWithALongReplay(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	release := f.hold("north-2", ": startup")
	f.exec("north-1", eightMegabytes)
	f.until("north-2", "a long replay is told beforehand", func(o *agentv1.DatasetObservation) bool {
		return o.GetReplayMillis() > 60_000 && strings.Contains(o.GetWaits(), "MiB of WAL")
	})
	f.off("north-1")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	attempt := func() {
		if r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, time.Second, nil); r.GetOutcome() != failed {
			t.Fatalf("promoted before the replay: %v", r)
		}
	}
	f.until("north-2", "the promotion has begun", func(o *agentv1.DatasetObservation) bool { attempt(); return o.GetHeldEpoch() == 2 })
	attempt()
	release()
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.answers("north-2", "SELECT count(*)::text FROM bulk", "8000")
}

func TestPatienceWithASlowCopyAndASlowReader(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2")
	f.commit(func() {
		f.primary, f.epoch, f.syncSet, f.parameters = "north-1", 1, []string{"north-1"}, map[string]string{"copyRate": "64k"}
	})
	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	f.answers("north-1", "SHOW tcp_user_timeout", "0")
	f.comeBack("north-2")
	f.says("north-2", " MiB, about ")

	conn := f.enter("north-1")
	defer conn.Close(t.Context())
	rows, sink := io.Pipe()
	go func() {
		_, err := conn.PgConn().CopyTo(t.Context(), sink, "COPY (SELECT repeat('x', 999) FROM generate_series(1, 50000)) TO STDOUT")
		sink.CloseWithError(err)
	}()
	const senders = "SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_replication WHERE application_name = 'copy:north-2'"
	before := f.superuser("north-1", senders)
	f.hold("north-2", "pg_basebackup")()
	if n, err := io.Copy(io.Discard, rows); err != nil || n != 50_000_000 {
		t.Errorf("the reader got %d bytes: %v", n, err)
	}
	if after := f.superuser("north-1", senders); after != before || len(strings.Fields(after)) != 2 {
		t.Errorf("the copy's senders were %q, and are %q", before, after)
	}
}

func TestACopyThatWasAwayOrKilledIsNotCopiedWhole(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.commit(func() { f.parameters = map[string]string{"wal_keep_size": "0"} })
	f.form()
	defer f.neverCopied("south-1")()
	defer f.neverCopied("north-1")()
	for _, name := range []string{"north-1", "north-2"} {
		f.answers(name, "SELECT count(restart_lsn)::text FROM pg_replication_slots WHERE NOT temporary", "2")
	}
	f.off("south-1")
	for range 4 {
		f.superuser("north-1", "SELECT pg_switch_wal(); CHECKPOINT")
	}
	f.exec("north-1", "INSERT INTO transfer VALUES (1)")
	f.comeBack("south-1")
	f.answers("south-1", "SELECT count(*)::text FROM transfer", "1")
	f.answers("north-1", "SELECT bool_and(pg_current_wal_lsn() - restart_lsn < 1e6)::text FROM pg_replication_slots", "true")
	f.superuser("north-1", "CHECKPOINT") // recycles the segments
	f.exec("north-1", "INSERT INTO transfer VALUES (2)")

	f.off("north-2")
	f.leaveWaiting("north-1", 3)
	f.answers("south-1", "SELECT count(*)::text FROM transfer", "3")
	f.off("south-1")
	// PostgreSQL refuses an empty lock file always, and one whose pid is in use again by chance.
	must(t, os.Truncate(f.volume("south-1", "data", "postmaster.pid"), 0))
	f.off("north-1")
	f.comeBack("north-2")
	f.failOver("north-2")
	for _, name := range []string{"south-1", "north-1"} {
		f.comeBack(name)
		f.waitState(name, "Streaming")
		f.answers(name, "SELECT count(*)::text FROM transfer", "2")
		if kept, _ := filepath.Glob(f.volume(name, "tripod/aside/*/0*")); len(kept) != 1 {
			t.Errorf("%s keeps %v aside, want the one segment with log", name, kept)
		}
	}
}

func TestNoDatabaseIsMadeWhereAnotherOneIs(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-1", 1, []string{"north-1"} })
	plant := func(name, folder string) string {
		must(t, os.MkdirAll(f.volume(name, folder), 0o755))
		must(t, os.WriteFile(f.volume(name, folder, "PG_VERSION"), []byte("15\n"), 0o600))
		return f.volume(name, folder, "PG_VERSION")
	}
	f.comeBack("north-1")
	for _, folder := range []string{"pgdata", ".", "15/main"} {
		file := plant("north-1", folder)
		if r := f.direct("north-1", agentv1.Verb_VERB_PROMOTE, time.Minute, nil); r.GetOutcome() != failed {
			t.Fatalf("beside %s: %v", folder, r)
		}
		f.says("north-1", "contains a PostgreSQL database")
		must(t, os.Remove(file))
	}
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	files := []string{plant("north-2", "data"), plant("north-2", "data.old")}
	f.comeBack("north-2")
	f.says("north-2", "contains a PostgreSQL database")
	for _, file := range files {
		must(t, os.Remove(file))
	}
}

func TestAVolumeWithoutRoomSaysSo(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2")
	must(t, syscall.Mount("tmpfs", f.volume("north-2"), "tmpfs", 0, "size=8m,mode=755"))
	defer syscall.Unmount(f.volume("north-2"), syscall.MNT_DETACH)
	must(t, os.WriteFile(f.volume("north-2", "filler"), make([]byte, 7500<<10), 0o600))
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-1", 1, []string{"north-1"} })
	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	f.comeBack("north-2")
	f.checks("north-2", "Room", "free on the database volume")
	f.says("north-2", "Expand the volume")
	must(t, syscall.Mount("", f.volume("north-2"), "", syscall.MS_REMOUNT, "size=512m"))
	f.waitState("north-2", "Streaming")
	f.checks("north-2", "Room", "")
}
