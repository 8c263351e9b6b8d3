package terminal

import (
	"net/http"
	"os"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// A session that ran while the hub had no quorum leaves all three files on the member's disk:
// the encrypted recording, its wrapped key, and the backlog entry with the recording's digest.
func TestReleasedRecordingAndBacklog(t *testing.T) {
	released.SampleDirectory(t, "tripod-hub-terminals.tar.xz", func(t *testing.T) string {
		r := newRig(t, "unrecorded: Allowed")
		member := r.members["a"]
		member.recordings.keys = ring("first")
		r.noMajority.Store(true)
		r.open("SPDY", "exec?command=ls").ends("")
		r.eventually("the session has ended", func() bool {
			member.mu.Lock()
			defer member.mu.Unlock()
			return len(member.open) == 0
		})
		return member.config.Folder
	}, func(t *testing.T, extract func(string)) {
		r := newRig(t, "unrecorded: Allowed")
		member := r.members["a"]
		member.recordings.keys = ring("first")
		if err := os.MkdirAll(member.config.Folder, 0o700); err != nil {
			t.Fatal(err)
		}
		extract(member.config.Folder)
		r.majorityReturns(0)
		session := r.session(v1alpha1.TerminalEnded)
		r.wants(r.ask("bob", http.MethodGet, about(session, "log"), ""), http.StatusOK, "ran [ls]")
		got, want := member.recordings.measure(t.Context(), session.Name), session.Status.Recording
		if got == nil || want == nil || *got != *want {
			t.Errorf("the recording has size and digest %+v, and the session says %+v", got, want)
		}
	})
}
