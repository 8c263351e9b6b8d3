package effector_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// formAlone makes north-1 a primary without standbys.
func (f *fleet) formAlone(parameters map[string]string) {
	f.t.Helper()
	f.commit(func() { f.primary, f.epoch, f.syncSet, f.parameters = "north-1", 1, []string{"north-1"}, parameters })
	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
}

// check returns the last observed result of a check, or nil.
func (f *fleet) check(name, check string) *agentv1.CopyCheck {
	for _, c := range f.observed(name).GetChecks() {
		if c.GetName() == check {
			return c
		}
	}
	return nil
}

// A takeover moves the data directory, and pgBackRest rejects WAL from any directory but its pg1-path.
func TestFailingWALArchivingFailsACheck(t *testing.T) {
	if major(t) > 15 {
		t.Skip("Debian 12's pgBackRest does not support this version of PostgreSQL")
	}
	t.Parallel()
	f := newFleet(t, "north-1")
	repository, config := filepath.Join(f.dir, "repository"), filepath.Join(f.dir, "pgbackrest.conf")
	succeeds(t, exec.Command("install", "-d", "-o", "postgres", repository))
	_, port, _ := net.SplitHostPort(f.centers["north-1"].address)
	configure := func(paths ...string) {
		must(t, os.WriteFile(config,
			fmt.Appendf(nil, "[global]\nrepo1-path=%s\nlock-path=%[1]s/lock\nlog-level-file=off\ncompress-type=lz4\n[ledger]\npg1-port=%s\n%s\n",
				repository, port, strings.Join(paths, "\n")), 0o644))
	}
	pgbackrest := func(command string) {
		succeeds(t, exec.Command("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", "pgbackrest",
			"--config="+config, "--stanza=ledger", command))
	}
	switchWAL := func() { f.rootDoes("north-1", "postgres", "SELECT txid_current()", "SELECT pg_switch_wal()") }

	configure("pg1-path="+f.volume("north-1", "data"), "pg1-socket-path="+f.volume("north-1", "run"))
	f.formAlone(map[string]string{"archive_mode": "on", "archive_command": "pgbackrest --config=" + config + " --stanza=ledger archive-push %p"})
	pgbackrest("stanza-create")
	f.checks("north-1", "WALArchiving", "")

	succeeds(t, exec.Command("install", "-d", "-o", "postgres", f.volume("north-1", "pgdata")))
	configure("pg1-path=" + f.volume("north-1", "pgdata"))
	switchWAL()
	f.checks("north-1", "WALArchiving", "WAL archiving is failing")
	failed := f.check("north-1", "WALArchiving")
	if message := f.observed("north-1").GetMessage(); failed.GetAdvisory() || message != failed.GetProblem() {
		t.Errorf("the primary reports the check %v and the message %q", failed, message)
	}

	// The options that the message names are the whole fix.
	configure(regexp.MustCompile(`pg1-[a-z-]+=\S+`).FindAllString(failed.GetProblem(), -1)...)
	pgbackrest("check")
	f.checks("north-1", "WALArchiving", "")

	// A command that is not found ends the archiver, and pg_stat_archiver does not count that.
	f.commit(func() {
		f.parameters = map[string]string{"archive_mode": "on", "archive_command": "not-in-this-image %p"}
	})
	f.rootSees("north-1", "SHOW archive_command", "not-in-this-image %p")
	switchWAL()
	f.until("north-1", "a WAL file waits for the archiver", func(*agentv1.DatasetObservation) bool {
		waiting, _ := filepath.Glob(f.volume("north-1", "data/pg_wal/archive_status/*.ready"))
		return len(waiting) > 0 && os.Chtimes(waiting[0], time.Time{}, time.Now().Add(-time.Hour)) == nil
	})
	f.checks("north-1", "WALArchiving", "WAL has waited more than 5 minutes")
}
