package terminal

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// majorityReturns waits until member a serves so many sessions, and lets it report its backlog.
func (r *rig) majorityReturns(served int) {
	r.t.Helper()
	a := r.members["a"]
	r.eventually("sessions have ended", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.open) == served
	})
	r.noMajority.Store(false)
	if err := a.reportBacklog(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

func TestASessionOfAnOutageCanBePlayedAfterwards(t *testing.T) {
	r := newRig(t, "unrecorded: Allowed")
	r.noMajority.Store(true)
	r.open("SPDY", "exec?command=ls").ends("")
	r.majorityReturns(0)
	session := r.session(v1alpha1.TerminalEnded)
	r.wants(r.ask("bob", http.MethodGet, about(session, "log"), ""), http.StatusOK, "ran [ls]")
	if _, err := os.Stat(r.members["a"].backlogPath(session.Name)); err == nil || session.Status.Recording == nil {
		t.Errorf("the backlog keeps the session, or the hub lacks its digest: %+v", session.Status)
	}
}

func TestASessionOfAnOutageCanBeEndedOnceTheMajorityIsBack(t *testing.T) {
	r := newRig(t, "unrecorded: Allowed")
	r.noMajority.Store(true)
	ann := r.open("SPDY", shell)
	ann.sees("ran")
	r.majorityReturns(1)
	r.wants(r.ask("bob", http.MethodPost, about(r.session(v1alpha1.TerminalRunning), "end"), ""), http.StatusOK, "")
	ann.ends("ended by bob")
	r.majorityReturns(0)
	if ended := r.session(v1alpha1.TerminalEnded); ended.Status.EndedBy != "bob" {
		t.Errorf("got %+v", ended.Status)
	}
}

func TestAnEndWithoutAMajorityKeepsItsReasonAndItsHole(t *testing.T) {
	r := newRig(t, "unrecorded: Allowed")
	ann := r.open("SPDY", shell)
	ann.sees("ran")
	r.noMajority.Store(true)
	ann.types("flood\nexit")
	ann.ends("")
	r.majorityReturns(0)
	if ended := r.session(v1alpha1.TerminalEnded).Status; !strings.Contains(ended.Reason, "exit code 0") ||
		!strings.Contains(ended.Unrecorded, "terminal.maxSizeMB") {
		t.Errorf("got %+v", ended)
	}
}

func TestADeletedSessionEndsAndComesBack(t *testing.T) {
	r := newRig(t, "")
	ann := r.open("SPDY", shell)
	ann.sees("ran")
	if err := r.api.Delete(t.Context(), new(r.session(v1alpha1.TerminalRunning))); err != nil {
		t.Fatal(err)
	}
	ann.ends("was deleted")
	r.wants(r.ask("bob", http.MethodGet, about(r.session(v1alpha1.TerminalEnded), "log"), ""), http.StatusOK, "ran [sh]")
}

func TestASessionThatNobodyCouldEndIsEnded(t *testing.T) {
	r := newRig(t, "")
	s := &session{terminals: r.members["a"], object: newObject(v1alpha1.TerminalSessionSpec{})}
	s.stored.Store(true)
	r.noMajority.Store(true)
	for blind, ends := range map[time.Duration]bool{0: false, blindLimit + time.Second: true} {
		if err := s.stillWanted(t.Context(), new(time.Now().Add(-blind))); (err != nil) != ends {
			t.Errorf("after %v without a majority: %v", blind, err)
		}
	}
}
