package effector_test

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var newer = flag.String("newer", "", "folder with the programs of PostgreSQL 17; `make test-postgresql` sets it")

func thorough(t *testing.T) {
	if *newer == "" {
		t.Skip("`make test-postgresql` runs it")
	}
}

// programs are PostgreSQL 15's, or the newer ones where `make test-postgresql` has hidden those.
func programs() string {
	if _, err := os.Stat("/usr/lib/postgresql/15/bin"); err != nil {
		return *newer
	}
	return "/usr/lib/postgresql/15/bin"
}

func major(t *testing.T) int {
	n, err := strconv.Atoi(filepath.Base(filepath.Dir(programs())))
	must(t, err)
	return n
}

// plainly prepares one of PostgreSQL's programs for its user, with process numbers of its own as in a container.
func plainly(t *testing.T, program string, args ...string) *exec.Cmd {
	who, err := user.Lookup("postgres")
	must(t, err)
	uid, _ := strconv.Atoi(who.Uid)
	gid, _ := strconv.Atoi(who.Gid)
	command := exec.Command(filepath.Join(programs(), program), args...)
	command.Dir, command.Env = "/", append(os.Environ(), "LC_ALL=C.UTF-8", "HOME=/")
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	return command
}

func succeeds(t *testing.T, command *exec.Cmd) string {
	t.Helper()
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v: %s", command.Args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// plain is a PostgreSQL without a guard, at a center's address.
type plain struct {
	f         *fleet
	name      string
	superuser string
	server    *exec.Cmd
}

func (f *fleet) runPlain(name, data, superuser string, settings ...string) *plain {
	f.t.Helper()
	_, port, _ := net.SplitHostPort(f.centers[name].address)
	p := &plain{f, name, superuser, plainly(f.t, "postgres", append([]string{"-D", data, "-p", port, "-k", "", "-h", "127.0.0.1"}, settings...)...)}
	p.server.Stderr = f.t.Output()
	must(f.t, p.server.Start())
	f.t.Cleanup(func() { p.end(syscall.SIGKILL) })
	wait(f.t, time.Minute, "the plain database takes writes", func() bool {
		<-time.After(100 * time.Millisecond)
		out, _ := p.psql("postgres", "SELECT pg_is_in_recovery()").Output()
		return string(out) == "f\n"
	})
	return p
}

func (p *plain) psql(database, statements string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(p.f.centers[p.name].address)
	psql := exec.Command("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", host, "-p", port, "-U", p.superuser, "-d", database)
	psql.Stdin = strings.NewReader(statements)
	return psql
}

func (p *plain) end(signal syscall.Signal) {
	_ = p.server.Process.Signal(signal)
	_ = p.server.Wait()
}

// existing leaves a database in north-1 as a killed pod does, and has every guard take that folder over.
func (f *fleet) existing(folder string) {
	f.t.Helper()
	data := f.volume("north-1", folder)
	succeeds(f.t, exec.Command("install", "-d", "-o", "postgres", "-m", "700", data))
	succeeds(f.t, plainly(f.t, "initdb", "-N", "-D", data, "-U", "admin", "--auth=trust"))
	p := f.runPlain("north-1", data, "admin", "--max_prepared_transactions=3")
	succeeds(f.t, p.psql("postgres", `CREATE ROLE ledger LOGIN PASSWORD 'it''s a secret'; CREATE DATABASE ledger OWNER ledger;
		REVOKE CONNECT ON DATABASE postgres FROM PUBLIC; ALTER SYSTEM SET work_mem = '5MB'; ALTER SYSTEM SET synchronous_standby_names = 'gone';
		\c ledger
		SET ROLE ledger; CREATE TABLE transfer (id int PRIMARY KEY); INSERT INTO transfer VALUES (-1);
		BEGIN; INSERT INTO transfer VALUES (-2); PREPARE TRANSACTION 'xa';`))
	p.end(syscall.SIGKILL)
	f.adopts(folder)
}

func (f *fleet) adopts(folder string) {
	for name, c := range f.centers {
		c.flags = []string{"--adopt", f.volume(name, folder)}
		for _, key := range []string{"client-user", "client-password"} {
			must(f.t, os.Remove(filepath.Join(c.dir, "secrets", key)))
		}
	}
}

func TestADatabaseIsTakenOverInPlaceAndGivenBack(t *testing.T) {
	t.Parallel()
	for layout, folder := range map[string]string{"the volume's root": ".", "a folder": "pgdata", "Bitnami's": "data"} {
		t.Run(layout, func(t *testing.T) {
			if folder != "." {
				thorough(t)
			}
			f := newFleet(t, "north-1", "north-2")
			f.existing(folder)
			tables, err := os.Stat(f.volume("north-1", folder, "base"))
			must(t, err)
			f.begin(map[string]string{"max_prepared_transactions": "3"})
			if now, err := os.Stat(f.volume("north-1", "data", "base")); err != nil || !os.SameFile(tables, now) {
				t.Errorf("the tables are not the same files: %v", err)
			}
			f.exec("north-1", "COMMIT PREPARED 'xa'")
			l := &ledger{}
			f.start(l, "north-1")
			kept := f.neverCopied("north-1")
			f.off("north-1")
			<-l.done
			f.failOver("north-2")
			f.answers("north-2", "SHOW work_mem", "5MB")
			f.comeBack("north-1")
			f.waitState("north-1", "Streaming")
			kept()

			f.off("north-1")
			f.off("north-2")
			release := func(name string) *exec.Cmd {
				return exec.Command(guardBinary, append([]string{"release", "--epoch=2", "--volume", f.volume(name)}, f.centers[name].flags...)...)
			}
			if out, _ := release("north-1").CombinedOutput(); !strings.Contains(string(out), "not the writable primary") {
				t.Errorf("the release of a standby: %s", out)
			}
			succeeds(t, release("north-2"))
			succeeds(t, release("north-2"))
			p := f.runPlain("north-2", f.volume("north-2", folder), "admin")
			if held := succeeds(t, p.psql("ledger", fmt.Sprintf("SELECT count(*) FROM transfer WHERE id <= %d", l.count()))); held != fmt.Sprint(l.count()+2) {
				t.Errorf("%s transfers of %d are there", held, l.count()+2)
			}
			if left := succeeds(t, p.psql("postgres", `SELECT * FROM (SELECT rolname FROM pg_roles UNION SELECT nspname FROM pg_namespace
				UNION SELECT slot_name FROM pg_replication_slots) n WHERE rolname LIKE 'tripod%'`)); left != "" {
				t.Errorf("left in the database: %s", left)
			}
		})
	}
}

func TestATakeoverIsKilledAgainAndAgain(t *testing.T) {
	thorough(t)
	f := newFleet(t, "north-1")
	f.existing(".")
	f.commit(func() {
		f.primary, f.epoch, f.parameters = "north-1", 1, map[string]string{"max_prepared_transactions": "3"}
	})
	for _, sign := range []string{"tripod/adopting", "data/global", "tripod/trial", "tripod/postgresql.conf", "data/postmaster.pid", "tripod/tripod_commits.so"} {
		f.comeBack("north-1")
		done := make(chan *agentv1.DirectiveResult)
		go func() { done <- f.direct("north-1", agentv1.Verb_VERB_PROMOTE, time.Minute, nil) }()
		for started := time.Now(); ; {
			if _, err := os.Stat(f.volume("north-1", sign)); err == nil || time.Since(started) > 20*time.Second {
				break
			}
		}
		f.off("north-1")
		t.Logf("killed at %s: %s", sign, (<-done).GetMessage())
		if sign == "data/global" { // a person gives up, and tries again
			succeeds(t, exec.Command(guardBinary, append([]string{"release", "--volume", f.volume("north-1")}, f.centers["north-1"].flags...)...))
			succeeds(t, plainly(t, "pg_controldata", f.volume("north-1")))
		}
	}
	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	f.exec("north-1", "COMMIT PREPARED 'xa'")
	f.mustHold("north-1", []int{-1, -2})
}

func TestOnlyTheFirstMemberTakesOverAndOnlyWhatIsThere(t *testing.T) {
	thorough(t)
	f := newFleet(t, "north-1", "north-2")
	f.existing("data")
	f.commit(func() { f.primary, f.epoch = "north-2", 1 })
	f.comeBack("north-2")
	f.direct("north-2", agentv1.Verb_VERB_PROMOTE, time.Minute, nil)
	f.says("north-2", "List the cluster that has the database first")
	if o := f.observed("north-2"); strings.Contains(o.GetMessage(), "is empty") {
		t.Errorf("the hub is told %q", o.GetMessage())
	}
	f.off("north-2")
	f.centers["north-2"].flags = nil
	f.rotate("north-2", map[string]string{"client-user": "ledger", "client-password": "other"})
	f.comeBack("north-2")
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	kept := f.neverCopied("north-1")
	f.comeBack("north-1")
	f.says("north-1", "a standby needs an empty volume")
	kept()
}

// The steps of docs/databases.md, "Archive and restore".
func TestAnArchiveLeadsBackToAMomentAfterAFailover(t *testing.T) {
	thorough(t)
	f, restored := newFleet(t, "north-1", "north-2"), newFleet(t, "north-1", "north-2")
	archive, data := filepath.Join(f.dir, "archive"), restored.volume("north-1", "pgdata")
	succeeds(t, exec.Command("install", "-d", "-o", "postgres", "-m", "700", archive, data))
	t.Setenv("ARCHIVE", archive)
	f.begin(map[string]string{"archive_mode": "always",
		"archive_command": `cmp -s %p "$ARCHIVE/%f" || { test ! -e "$ARCHIVE/%f" && cp %p "$ARCHIVE/%f.$$" && mv "$ARCHIVE/%f.$$" "$ARCHIVE/%f"; }`,
		"pg_hba.conf":     "hostssl replication backup all scram-sha-256\nhostssl all all all scram-sha-256"})
	f.rootDoes("north-1", "postgres", "CREATE ROLE backup LOGIN REPLICATION PASSWORD 'b'")
	succeeds(t, plainly(t, "pg_basebackup", "-D", data, "-c", "fast", "-d", f.url("north-1", "user=backup password=b")))
	f.exec("north-1", "CREATE TABLE transfer AS SELECT 1 AS id")
	f.off("north-1")
	f.failOver("north-2")
	f.exec("north-2", "INSERT INTO transfer VALUES (2)")
	moment := f.rootDoes("north-2", "postgres", "SELECT clock_timestamp()")
	f.exec("north-2", "DROP TABLE transfer")
	last := f.rootDoes("north-2", "postgres", "SELECT pg_walfile_name(pg_switch_wal())")
	f.rootSees("north-2", "SELECT last_archived_wal FROM pg_stat_archiver", last)

	must(t, os.WriteFile(filepath.Join(data, "recovery.signal"), nil, 0o644))
	must(t, os.WriteFile(filepath.Join(data, "pg_hba.conf"), []byte("host all all 127.0.0.1/32 trust\n"), 0o644))
	restored.runPlain("north-1", data, "postgres", `--restore_command=cp "$ARCHIVE/%f" %p`, "--recovery_target_time="+moment,
		"--recovery_target_action=promote", "--hot_standby=off").end(syscall.SIGINT)
	restored.adopts("pgdata")
	restored.begin(nil)
	restored.mustHold("north-2", []int{1, 2})
}

// The deprecated script deploy/postgresql/upgrade.sh was released, so it must keep working.
func TestAMajorUpgradeLosesNothing(t *testing.T) {
	if thorough(t); programs() == *newer {
		t.Skip("it needs both versions")
	}
	old, next := newFleet(t, "north-1", "north-2"), newFleet(t, "north-1", "north-2")
	for _, c := range next.centers {
		c.flags = []string{"--programs", *newer}
	}
	old.begin(map[string]string{"wal_level": "logical"})
	next.begin(nil)
	old.exec("north-1", "CREATE TABLE transfer (id int PRIMARY KEY, n bigserial); CREATE TABLE keyless (n int)")
	old.rootDoes("north-1", "postgres", "CREATE ROLE auditor LOGIN", "ALTER DATABASE ledger SET work_mem = '3MB'")
	for _, f := range []*fleet{old, next} {
		f.rootDoes("north-1", "postgres", "ALTER ROLE postgres PASSWORD 'upgrade'")
	}
	upgrade := func(step string) *exec.Cmd {
		script := exec.Command("../../deploy/postgresql/upgrade.sh", step)
		script.Env = append(os.Environ(), "PATH="+*newer+":"+os.Getenv("PATH"),
			"OLD="+old.url("north-1", "user=postgres password=upgrade"), "NEW="+next.url("north-1", "user=postgres password=upgrade"))
		return script
	}
	refused := func(step, words string) {
		t.Helper()
		if out, err := upgrade(step).CombinedOutput(); err == nil || !strings.Contains(string(out), words) {
			t.Fatalf("%s is not refused with %q: %v: %s", step, words, err, out)
		}
	}
	refused("copy", "keyless")
	old.exec("north-1", "ALTER TABLE keyless REPLICA IDENTITY FULL")
	l := &ledger{}
	old.start(l, "north-1")
	t.Log(succeeds(t, upgrade("copy")))
	old.rootDoes("north-1", "ledger", "SELECT lo_create(4711)")
	refused("switch", "large objects")
	old.rootDoes("north-1", "ledger", "SELECT lo_unlink(4711)")
	for _, f := range []*fleet{next, old} {
		f.rootDoes("north-1", "ledger", "CREATE TABLE late (id int PRIMARY KEY)")
	}
	refused("switch", "other tables than NEW follows")
	old.rootDoes("north-1", "ledger", "DROP TABLE late")
	switched := upgrade("switch")
	switched.Stdout, switched.Stderr = t.Output(), t.Output()
	must(t, switched.Start())
	<-l.done
	closed := time.Now()
	must(t, switched.Wait())
	next.exec("north-1", fmt.Sprintf("INSERT INTO transfer VALUES (%d)", l.sent+1))
	t.Logf("writes paused for %v; %d transfers", time.Since(closed), l.count())
	if conn, err := old.connect("north-1"); err == nil {
		conn.Close(t.Context())
		t.Error("the old database lets clients in")
	}
	if out, _ := old.asRoot("north-1", "ledger", "INSERT INTO keyless VALUES (1)"); !strings.Contains(out, "read-only") {
		t.Errorf("a superuser's write to the old database: %q", out)
	}
	succeeds(t, upgrade("switch"))
	refused("copy", "OLD is closed")
	old.rootDoes("north-1", "postgres", "ALTER DATABASE ledger CONNECTION LIMIT -1")
	refused("copy", "NEW has rows already, and nothing was changed: transfer")
	next.answers("north-2", "SELECT concat_ws(' ', count(*) = count(DISTINCT n), max(id), left(current_setting('server_version'), "+
		"2), current_setting('work_mem'), to_regrole('auditor')) FROM transfer",
		fmt.Sprint("t ", l.sent+1, " 17 3MB auditor"))
	next.mustHold("north-2", l.acknowledged())
}
