package postgresql

import (
	"errors"
	"io"
	"regexp"
	"testing"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
)

// changes matches the requests that change a server or take a lock on a table.
var changes = regexp.MustCompile(`(?m)^(\\; )?(CREATE|ALTER|DROP|UPDATE|DELETE|LOCK) |\\gexec|pg_restore|setval|_replication_slot\(|pg_terminate_backend`)

// killAt runs a command that loses all its sessions while its nth change is in flight. It returns false if the command finished first.
func (r *rig) killAt(n int, command func() error) bool {
	r.t.Helper()
	previous := ""
	r.intercept(func(request string, disconnect func()) {
		if changes.MatchString(request) && request != previous {
			if n--; n == 0 {
				disconnect()
			}
		}
		previous = request
	})
	err := command()
	if r.intercept(nil); n > 0 {
		r.must(err)
	}
	return n <= 0
}

func TestStartIsKilledAtEveryChange(t *testing.T) {
	r := thoroughRig(t)
	r.Out = io.Discard
	check := r.write()
	n := 1
	for ; r.killAt(n, r.start); n++ {
		r.must(r.abortIfStarted())
		r.isAborted()
		r.killAt(n, r.start)
		r.must(r.start())
		r.must(r.abort())
	}
	t.Logf("%d interruptions", n-1)
	r.must(r.cutover())
	check()
}

func TestAbortIsKilledAtEveryChange(t *testing.T) {
	r := thoroughRig(t)
	r.Out = io.Discard
	n := 0
	for killed := true; killed; n++ {
		r.must(r.start())
		killed = r.killAt(n+1, r.abort)
		r.must(r.abortIfStarted())
		r.isAborted()
	}
	t.Logf("%d interruptions", n-1)
}

func TestCutoverIsKilledAtEveryChange(t *testing.T) {
	r := thoroughRig(t)
	r.Out = io.Discard
	withoutRecovery := func() error { return r.Cutover(t.Context(), "app", workflow.CutoverOptions{MaxPause: time.Minute}) }
	outcomes := map[string]int{}
	for n, killed := 1, true; killed; n++ {
		check := r.write()
		r.must(r.start())
		killed = r.killAt(n, withoutRecovery)
		outcomes[r.openDatabases()]++
		r.must(r.cutover())
		check()
		name := r.status().Slot
		r.admin(r.target, "DROP DATABASE app WITH (FORCE)")
		r.admin(r.source, reopenStatement("app"))
		r.query(r.source.SuperuserDSN(), "DROP PUBLICATION IF EXISTS "+name+"; DROP SCHEMA IF EXISTS "+name+" CASCADE")
	}
	if t.Logf("open databases after the kills: %v", outcomes); outcomes["targetsource"] > 0 || len(outcomes) != 3 {
		t.Error("want kills before, during and after the pause, and never two open databases")
	}

	r.must(r.start())
	r.before("setval", func(disconnect func()) { disconnect() })
	r.fails(withoutRecovery(), "both databases may be closed")
	r.must(r.abort())
	r.equal("open databases", r.openDatabases(), "source")
	r.hasNoReplication()
}

func (r *rig) abortIfStarted() error {
	if err := r.abort(); !errors.Is(err, workflow.ErrNoImport) {
		return err
	}
	return nil
}
