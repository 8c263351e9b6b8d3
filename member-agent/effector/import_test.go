package effector_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/podexectest"
	pgimport "tripod.dev/tripod/internal/imports/postgresql"
	"tripod.dev/tripod/internal/imports/workflow"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// importRig imports between two guarded databases, each of which has a synchronous standby. The target has the newer version.
type importRig struct {
	pgimport.Importer
	t              *testing.T
	source, target *fleet
	targetPrimary  string
	// onPause runs once, just before the cutover closes the source.
	onPause func()
}

func newImportRig(t *testing.T, sourcePrograms string, sourceParameters map[string]string) *importRig {
	thorough(t)
	r := &importRig{t: t, source: newFleet(t, "north-1", "north-2"), target: newFleet(t, "north-1", "north-2"), targetPrimary: "north-1"}
	for name := range r.source.centers {
		r.source.centers[name].flags = []string{"--programs", sourcePrograms}
		r.target.centers[name].flags = []string{"--programs", *newer}
	}
	r.source.begin(sourceParameters)
	r.target.begin(nil)
	r.source.exec("north-1", "CREATE TABLE transfer (id int PRIMARY KEY, n bigserial)")
	r.source.rootDoes("north-1", "postgres", "ALTER ROLE postgres PASSWORD 'import'", "CREATE ROLE auditor LOGIN", "ALTER DATABASE ledger SET work_mem = '3MB'")
	password := filepath.Join(t.TempDir(), workflow.PasswordKey)
	must(t, os.WriteFile(password, []byte("import"), 0o600))
	r.Importer = pgimport.Importer{Out: r, Primary: func(context.Context) (podexec.Pod, error) {
		return podexec.Pod{Volume: r.target.volume(r.targetPrimary), Programs: *newer, PasswordFile: password, Exec: podexectest.Exec}, nil
	}}
	return r
}

func (r *importRig) Write(line []byte) (int, error) {
	if r.onPause != nil && strings.HasPrefix(string(line), "Closing the source") {
		r.onPause()
		r.onPause = nil
	}
	return r.t.Output().Write(line)
}

func (r *importRig) start(clusters ...string) error {
	var hosts []string
	for _, name := range clusters {
		hosts = append(hosts, r.source.centers[name].address)
	}
	from, err := pgimport.ParseAddress("postgresql://postgres@" + strings.Join(hosts, ",") + "/ledger")
	must(r.t, err)
	return r.Start(r.t.Context(), pgimport.StartOptions{From: from})
}

func (r *importRig) cutover() error {
	return r.Cutover(r.t.Context(), "ledger", workflow.CutoverOptions{MaxPause: time.Minute, RecoveryTimeout: time.Minute})
}

func (r *importRig) fails(err error, text string) {
	r.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		r.t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// finish cuts over under load, and checks the target in north-2.
func (r *importRig) finish(l *ledger, sourcePrimary string) {
	r.t.Helper()
	r.source.start(l, sourcePrimary)
	must(r.t, r.cutover())
	<-l.done
	r.target.exec(r.targetPrimary, fmt.Sprintf("INSERT INTO transfer VALUES (%d)", l.sent+1))
	r.target.rootSees("north-2", "SELECT datconnlimit FROM pg_database WHERE datname = 'ledger'", "-1")
	r.target.answers("north-2", "SELECT concat_ws(' ', count(*) = count(DISTINCT n), max(id), current_setting('work_mem'), to_regrole('auditor')) FROM transfer",
		fmt.Sprint("t ", l.sent+1, " 3MB auditor"))
	r.target.mustHold("north-2", l.acknowledged())
	r.source.rootSees(sourcePrimary, "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'", "0")
}

// The steps of docs/databases.md, "A major upgrade".
func TestImportForAMajorUpgradeSurvivesATargetFailoverInThePause(t *testing.T) {
	r, l := newImportRig(t, programs(), map[string]string{"wal_level": "logical"}), &ledger{}
	r.source.start(l, "north-1")
	must(t, r.start("north-1"))
	r.onPause = func() {
		r.target.off("north-1")
		r.target.failOver("north-2")
		r.targetPrimary = "north-2"
	}
	r.fails(r.cutover(), "rolled back")
	<-l.done
	r.finish(l, "north-1")
	r.source.rootSees("north-2", "SELECT datallowconn FROM pg_database WHERE datname = 'ledger'", "f")
}

func TestImportStartsOverAfterASourceFailoverLosesTheSlot(t *testing.T) {
	r, l := newImportRig(t, programs(), map[string]string{"wal_level": "logical"}), &ledger{}
	r.source.start(l, "north-1")
	must(t, r.start("north-1"))
	r.source.off("north-1")
	r.source.failOver("north-2")
	<-l.done
	r.fails(r.start("north-2"), "lost replication slot")
	r.fails(r.cutover(), "lost replication slot")
	must(t, r.Abort(t.Context(), "ledger", workflow.AbortOptions{}))
	must(t, r.start("north-2"))
	r.finish(l, "north-2")
}

func TestImportFollowsASourceFailoverWithSynchronizedSlots(t *testing.T) {
	r, l := newImportRig(t, *newer, map[string]string{"wal_level": "logical", "sync_replication_slots": "on"}), &ledger{}
	r.source.start(l, "north-1")
	must(t, r.start("north-2", "north-1"))
	r.source.until("north-2", "has the slot", func(*agentv1.DatasetObservation) bool {
		r.source.rootDoes("north-1", "ledger", "SELECT pg_log_standby_snapshot()", "SELECT pg_sleep(0.3)")
		return r.source.rootDoes("north-2", "ledger", "SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == "1"
	})
	r.onPause = func() {
		r.source.off("north-1")
		r.source.failOver("north-2")
	}
	r.fails(r.cutover(), "rolled back")
	<-l.done
	r.finish(l, "north-2")
}
