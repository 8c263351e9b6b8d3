package effector_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// hangingArchive is a WAL archive whose command hangs while the file gate exists.
type hangingArchive struct {
	*fleet
	directory, gate string
}

// formWithHangingArchive returns when north-1 has WAL segments that it cannot archive. prefix starts the archive command.
func formWithHangingArchive(t *testing.T, mode, prefix string) hangingArchive {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	a := hangingArchive{f, filepath.Join(f.dir, "archive"), filepath.Join(f.dir, "gate")}
	succeeds(t, exec.Command("install", "-d", "-o", "postgres", a.directory))
	command := fmt.Sprintf(`%swhile [ -e %s ]; do sleep 0.2; done; cmp -s %%p %[3]s/%%f || { t=$(mktemp %[3]s/.XXXXXX) && cp %%p $t && ln $t %[3]s/%%f; }`,
		prefix, a.gate, a.directory)
	f.commit(func() { f.parameters = map[string]string{"archive_mode": mode, "archive_command": command} })
	f.form()
	must(t, os.WriteFile(a.gate, nil, 0o644))
	for range 2 {
		f.rootDoes("north-1", "postgres", "SELECT txid_current()", "SELECT pg_switch_wal()")
	}
	f.exec("north-1", "INSERT INTO bulk VALUES (1)")
	return a
}

// unarchived returns the content of the segments that a stopped replica has not archived.
func (a hangingArchive) unarchived(name string) map[string][]byte {
	a.t.Helper()
	ready, _ := filepath.Glob(a.volume(name, "data/pg_wal/archive_status/????????????????????????.ready"))
	segments := map[string][]byte{}
	for _, path := range ready {
		segment := strings.TrimSuffix(filepath.Base(path), ".ready")
		content, err := os.ReadFile(a.volume(name, "data/pg_wal", segment))
		must(a.t, err)
		segments[segment] = content
	}
	if len(segments) < 2 {
		a.t.Fatalf("%s has only %d unarchived segments", name, len(segments))
	}
	return segments
}

// mustCatchUp checks that north-1 reports the segments, and archives them when the command works again.
func (a hangingArchive) mustCatchUp(segments map[string][]byte) {
	a.t.Helper()
	a.waitState("north-1", "Streaming")
	a.checks("north-1", "WALArchiving", a.volume("north-1", "tripod", "unarchived"))
	must(a.t, os.Remove(a.gate))
	a.checks("north-1", "WALArchiving", "")
	for name, want := range segments {
		if got, err := os.ReadFile(filepath.Join(a.directory, name)); !bytes.Equal(got, want) {
			a.t.Errorf("the archive lacks the segment %s, or has other content: %v", name, err)
		}
	}
}

func TestAHangingArchiveCommandDoesNotStopASwitchover(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	for name, tc := range map[string]struct{ mode, prefix string }{
		"only the primary archives":                             {"on", ""},
		"all replicas archive, and the command ignores signals": {"always", "trap '' TERM INT QUIT; "},
	} {
		t.Run(name, func(t *testing.T) {
			a, l := formWithHangingArchive(t, tc.mode, tc.prefix), &ledger{}
			a.start(l, "north-1")
			closed := a.direct("north-1", agentv1.Verb_VERB_CLOSE, time.Minute, a.decide(func() {}))
			if closed.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
				t.Fatalf("the primary was not shut down: %v", closed)
			}
			<-l.done
			segments := a.unarchived("north-1")
			a.must("north-2", agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = closed.GetObservation().GetPositionBytes() })
			a.takeOver("north-1", "north-2")
			a.openAlone("north-2")
			a.mustHold("north-2", l.acknowledged())
			a.grow("north-2", "north-2", "south-1") // south-1 is restarted for that, which its archiver must not prevent
			a.mustCatchUp(segments)
		})
	}
}

func TestAFormerPrimaryArchivesItsWALAfterARewindOrAReclone(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	for name, verb := range map[string]agentv1.Verb{"rewind": agentv1.Verb_VERB_FOLLOW, "re-clone": agentv1.Verb_VERB_RECLONE} {
		t.Run(name, func(t *testing.T) {
			a := formWithHangingArchive(t, "on", "")
			segments := a.unarchived("north-1")
			a.off("south-1")
			a.off("north-2")
			a.leaveWaiting("north-1", 1)
			diverged := a.superuser("north-1", "SELECT pg_walfile_name(pg_switch_wal())")
			a.off("north-1")
			leaseExpired := time.After(a.lease) // until then, the agent would start the old primary again
			a.comeBack("north-2")
			<-leaseExpired
			a.failOver("north-2")

			a.powerOn("north-1") // without grants, its agent does not choose the method
			a.awaitGuard("north-1")
			a.must("north-1", verb, nil)
			a.silence("north-1", false)
			a.mustCatchUp(segments)
			if _, err := os.Stat(filepath.Join(a.directory, diverged)); err == nil {
				t.Errorf("the segment %s was archived, although it has WAL that the new primary lacks", diverged)
			}
		})
	}
}
