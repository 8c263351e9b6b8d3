package terminal

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const shell = "exec?command=sh&stdin=true"

func inBoth(t *testing.T, rule string, test func(r *rig, protocol string)) {
	t.Parallel()
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) { test(newRig(t, rule), protocol) })
	}
}

func TestWhatIsShownIsRecordedAndWhatIsTypedIsNot(t *testing.T) {
	inBoth(t, "runAs: {user: dba}", func(r *rig, protocol string) {
		t, ann := r.t, r.open(protocol, shell+"&tty=true")
		ann.sees("is recorded, and ends after 1h0m0s.\r\nran [sh]")
		ann.types("a password\nsay 余额 100\nexit")
		ann.ends("")
		session := r.session(v1alpha1.TerminalEnded)
		cast := r.wants(r.ask("bob", http.MethodGet, about(session, "log"), ""), http.StatusOK, `"o","余额 100\n"]`)
		if strings.Contains(cast, "password") || !strings.Contains(cast, `"r","120x40"]`) || !strings.HasPrefix(r.arrivals()[0], "dba ") {
			t.Errorf("the cluster got %q, and the recording is\n%s", r.arrivals(), cast)
		}
		digest, last := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(cast))), r.audited[len(r.audited)-1]
		if session.Status.Recording.Digest != digest || last[v1alpha1.AnnotationTerminalDigest] != digest ||
			!strings.Contains(r.audited[0][annotationRequest], `"command":["sh"]`) {
			t.Errorf("the recording has %s; the session %+v; the audit log %v", digest, session.Status.Recording, r.audited)
		}
		path := r.members["a"].recordings.path(session.Name, suffixRecording)
		stored, _ := os.ReadFile(path)
		if info, _ := os.Stat(path); info.Mode() != 0o600 || bytes.Contains(stored, []byte("余额")) {
			t.Errorf("the file has mode %v, or plain text", info.Mode())
		}
		stored[len(stored)-1]++
		_ = os.WriteFile(path, stored, 0o600)
		r.wants(r.ask("bob", http.MethodGet, about(session, "log"), ""), http.StatusOK, "the rest of the recording cannot be read")
	})
}

func TestPipedInputIsRecordedOrCounted(t *testing.T) {
	t.Parallel()
	for rule, recorded := range map[string]bool{"": true, "pipedInput: Counted": false} {
		t.Run(rule, func(t *testing.T) {
			inBoth(t, rule, func(r *rig, protocol string) {
				ann := r.open(protocol, shell)
				ann.types("drop table 余额;\nexit")
				ann.ends("")
				cast := r.wants(r.ask("bob", http.MethodGet, about(r.session(v1alpha1.TerminalEnded), "log"), ""), http.StatusOK, `"m","input: 24 bytes`)
				if strings.Contains(cast, `"i","drop table 余额;`) != recorded || !strings.Contains(cast, "exit code 0") {
					r.t.Errorf("the recording is\n%s", cast)
				}
			})
		})
	}
}

func TestARuleCanDenyPipedInput(t *testing.T) {
	r := newRig(t, "pipedInput: Denied")
	r.open("SPDY", shell).ends("does not allow piped input")
	r.open("SPDY", shell+"&tty=true").sees("ran")
}

func TestErrorsAreRecordedToo(t *testing.T) {
	inBoth(t, "", func(r *rig, protocol string) {
		r.open(protocol, "exec?command=ls&stderr=true").ends("")
		r.wants(r.ask("bob", http.MethodGet, about(r.session(v1alpha1.TerminalEnded), "log"), ""), http.StatusOK, `"o","a complaint\n"`)
	})
}

func TestASecondPersonWatchesAndEndsThroughAnotherMember(t *testing.T) {
	inBoth(t, "", func(r *rig, protocol string) {
		ann := r.open(protocol, shell)
		ann.sees("ran")
		session := r.session(v1alpha1.TerminalRunning)
		watched := bufio.NewScanner(r.ask("bob", http.MethodGet, about(session, "log?follow=true"), "").Body)
		watches := func(text string) {
			for watched.Scan() && !strings.Contains(watched.Text(), text) {
			}
			if !strings.Contains(watched.Text(), text) {
				r.t.Fatalf("the watcher never sees %q", text)
			}
		}
		ann.types("say drop table")
		watches("drop table")
		r.wants(r.ask("bob", http.MethodPost, about(session, "end"), `{"reason":"\u001b[2J"}`), http.StatusBadRequest, "one line")
		r.wants(r.ask("bob", http.MethodPost, about(session, "end"), `{"reason":"not that one"}`), http.StatusOK, "")
		ann.ends("ended by bob: not that one")
		watches("end: ended by bob")
		if ended := r.session(v1alpha1.TerminalEnded); ended.Status.EndedBy != "bob" || watched.Scan() {
			r.t.Errorf("got %+v", ended.Status)
		}
	})
}

func TestASessionEndsWithItsTime(t *testing.T) {
	inBoth(t, "maxDuration: 2s", func(r *rig, protocol string) {
		r.open(protocol, shell).ends("the session's time limit of 2s was reached")
	})
}

func TestASessionEndsWithItsRule(t *testing.T) {
	r := newRig(t, "")
	ann := r.open("SPDY", shell)
	ann.sees("ran")
	r.rule("namespaces: [web]")
	ann.ends("no longer allows this session")
}

func TestAShellThatIsOlderThanThePolicyIsCut(t *testing.T) {
	r := newRig(t, "")
	r.policies.Store(new(policyOf(t, "clusters: [south]")))
	ann := r.open("SPDY", shell)
	ann.sees("ran")
	r.members["a"].cutUngoverned(*r.policies.Load())
	ann.types("say still here")
	ann.sees("still here")
	r.members["a"].cutUngoverned(policyOf(t, "clusters: [north]"))
	if err := <-ann.ended; errors.Is(err, context.DeadlineExceeded) {
		t.Error("the shell goes on")
	}
}

func TestNothingIsShownThatTheRecordingHasNoRoomFor(t *testing.T) {
	inBoth(t, "", func(r *rig, protocol string) {
		ann := r.open(protocol, shell)
		ann.types("flood")
		ann.ends("terminal.maxSizeMB")
		shown := strings.Fields(ann.shown())
		r.wants(r.ask("bob", http.MethodGet, about(r.session(v1alpha1.TerminalEnded), "log"), ""), http.StatusOK, " "+shown[len(shown)-1]+`\n`)
	})
}

func TestASessionThatCannotBeRecordedBeginsOnlyIfItsRuleSaysSo(t *testing.T) {
	t.Parallel()
	for says, hinder := range map[string]func(r *rig){
		"the TerminalSession cannot be stored":  func(r *rig) { r.noMajority.Store(true) },
		"could not be written to the audit log": func(r *rig) { r.auditFull.Store(true) },
		"not a directory":                       func(r *rig) { _ = os.WriteFile(r.members["a"].config.Folder, nil, 0o600) },
		"recordings have filled the 1 MiB":      func(r *rig) { r.members["a"].recordings.used.Store(1 << 20) },
	} {
		t.Run(says, func(t *testing.T) {
			r := newRig(t, "")
			hinder(r)
			r.open("SPDY", "exec?command=ls").ends(says)
			if sessions, _ := r.members["a"].list(t.Context()); len(r.arrivals()) > 0 || len(sessions) > 0 {
				t.Errorf("the cluster got %q; sessions: %v", r.arrivals(), sessions)
			}
			r.rule("unrecorded: Allowed")
			r.open("SPDY", "exec?command=ls").ends("")
			if !r.noMajority.Load() && !strings.Contains(r.session(v1alpha1.TerminalEnded).Status.Unrecorded, says) {
				t.Error("the session does not say that it is not recorded")
			}
		})
	}
}

func TestAnApprovalIsASecondPersonsForOneCommandOnce(t *testing.T) {
	r := newRig(t, "approval: {groups: [security]}")
	const command = "exec?command=psql&container=old"
	for _, protocol := range protocols {
		r.open(protocol, command).ends("requires approval by a second user")
	}
	if sessions, _ := r.members["a"].list(t.Context()); len(sessions) != 1 {
		t.Fatalf("one request has made %d sessions", len(sessions))
	}
	approval := about(r.session(v1alpha1.TerminalPending), "approve")
	for who, says := range map[string]string{"ann,security": "a different user", "bob": "only from the groups security",
		"system:serviceaccount:pay:robot,security": "a user must"} {
		r.wants(r.ask(who, http.MethodPost, approval, ""), http.StatusForbidden, says)
	}
	r.wants(r.ask("bob,security", http.MethodPost, approval, ""), http.StatusOK, `"phase":"Approved"`)
	for _, other := range []string{command + "&stdin=true", command + "&command=-c", "exec?command=psql"} {
		r.open("SPDY", other).ends("requires approval by a second user")
	}
	if len(r.arrivals()) > 0 {
		t.Fatalf("the cluster got %q", r.arrivals())
	}
	r.open("WebSocket", command).ends("no WebSocket")
	r.session(v1alpha1.TerminalApproved)
	r.open("SPDY", command).ends("")
	if ended := r.session(v1alpha1.TerminalEnded); ended.Status.Approver != "bob" {
		t.Errorf("got %+v", ended.Status)
	}
	r.open("SPDY", command).ends("requires approval by a second user")
	r.wants(r.ask("bob,security", http.MethodPost, approval, ""), http.StatusConflict, "Its phase is Ended")
}

func TestOnePersonCannotFillTheHubWithRequests(t *testing.T) {
	r := newRig(t, "approval: {}")
	for i := range mostWaiting {
		r.wants(r.ask("ann", http.MethodGet, fmt.Sprint(thePod, "/exec?command=", i), ""), http.StatusForbidden, string(v1alpha1.CauseTerminalApproval))
	}
	r.wants(r.ask("ann", http.MethodGet, thePod+"/exec?command=more", ""), http.StatusForbidden, "are already waiting")
}

func TestDebugAttachesOnlyToThePersonsOwnContainer(t *testing.T) {
	r := newRig(t, "ways: [Debug], images: ['tools:*'], approval: {}")
	add := func(contentType, container string) *http.Response {
		return r.ask("ann", http.MethodPatch, thePod+"/ephemeralcontainers", `{"spec":{"ephemeralContainers":[`+container+`]}}`,
			"Content-Type", "application/"+contentType+"+json")
	}
	r.wants(add("merge-patch", `{"name":"d","image":"tools:1"}`), http.StatusForbidden, "add ephemeral containers with kubectl debug")
	r.wants(add("strategic-merge-patch", `{"name":"d","image":"tools:1"},{"name":"e","image":"other"}`), http.StatusForbidden, "one container per request")
	r.wants(add("strategic-merge-patch", `{"name":"d","image":"other","Image":"tools:1"}`), http.StatusForbidden, "only the images tools:*")
	r.wants(add("strategic-merge-patch", `{"name":"first","image":"tools:1"}`), http.StatusForbidden, "requires approval by a second user")
	r.wants(r.ask("bob", http.MethodPost, about(r.session(v1alpha1.TerminalPending), "approve"), ""), http.StatusOK, "")
	r.wants(add("strategic-merge-patch", `{"name":"second","image":"tools:1","securityContext":{"privileged":true}}`), http.StatusForbidden, "requires approval")
	r.wants(add("strategic-merge-patch", `{"name":"second","image":"other","image":"tools:1"}`), http.StatusOK, "")
	if got := r.arrivals(); len(got) != 1 || strings.Contains(got[0], "other") {
		t.Errorf("the cluster got %q", got)
	}
	added := r.session(v1alpha1.TerminalEnded)
	added.Status.StartedAt.Time = added.Status.StartedAt.Add(-50 * time.Minute)
	if err := r.api.Update(t.Context(), &added); err != nil {
		t.Fatal(err)
	}
	r.open("SPDY", "attach?container=database").ends("does not allow the access method Attach")
	ann := r.open("WebSocket", "attach?container=second&stdin=true")
	ann.sees("ran")
	attached := r.session(v1alpha1.TerminalRunning)
	if limit := attached.Spec.MaxDuration.Duration; limit > 10*time.Minute {
		t.Errorf("50 minutes after the container was added, attaching gives another %v", limit)
	}
	r.wants(r.ask("bob", http.MethodPost, about(attached, "end"), ""), http.StatusOK, `"approver":"bob"`)
	ann.ends("ended by bob")
	r.open("SPDY", "attach?container=second").ends("does not allow the access method Attach")
}

// Kubernetes refuses a change of an ephemeral container, and accepts a patch that changes nothing.
func TestDebugCannotClaimAContainerThatIsThere(t *testing.T) {
	r := newRig(t, "ways: [Debug]")
	const bobs = `{"spec":{"ephemeralContainers":[{"env":[{"name":"` + sessionVariable + `","value":"t-bob"}],"image":"tools","name":"bobs","resources":{}}]}}`
	add := func(query string) *http.Response {
		return r.ask("ann", http.MethodPatch, thePod+"/ephemeralcontainers"+query, bobs, "Content-Type", "application/strategic-merge-patch+json")
	}
	r.wants(add("?dryRun=All"), http.StatusForbidden, "without dry run")
	r.wants(add(""), http.StatusOK, "")
	patched, err := strategicpatch.StrategicMergePatch([]byte(bobs), []byte(strings.SplitN(r.arrivals()[0], " ", 3)[2]), corev1.Pod{})
	if want := strings.Replace(bobs, "t-bob", r.session(v1alpha1.TerminalEnded).Name, 1); err != nil || string(patched) != want {
		t.Errorf("the pod would be %s (%v), want %s", patched, err, want)
	}
}

func TestNoOtherWayLeadsIntoAPod(t *testing.T) {
	r := newRig(t, "programs: [{command: [ls]}]")
	const core = "/clusters/north/api/v1/"
	upgrade := []string{"Connection", "Upgrade", "Upgrade", "websocket"}
	closed := []struct {
		method, path string
		header       []string
	}{
		{"GET", thePod + "/exec?command=sh", upgrade}, {"POST", thePod + "/exec/?command=sh", nil}, {"GET", thePod + "/exec?command=ls&stdin=", upgrade},
		{"GET", thePod + "/ex%65c?command=sh&watch=true", upgrade}, {"GET", core + "watch/namespaces/pay/pods/db-0/exec?command=sh", upgrade},
		{"GET", thePod + "/exec?command=ls", append([]string{headerSubprotocol, "base64.channel.k8s.io"}, upgrade...)},
		{"GET", thePod + "/attach", upgrade}, {"GET", thePod + "/portforward", upgrade}, {"PUT", thePod + "/ephemeralcontainers", nil},
		{"POST", thePod + ":10250/proxy/run/pay/db-0/db", nil}, {"GET", core + "namespaces/pay/services/ssh/proxy/", upgrade},
		{"POST", core + "nodes/n1/proxy/run/pay/db-0/db", nil}, {"GET", core + "nodes/n1/proxy/exec/pay/db-0/db", nil},
		{"GET", core + "nodes/n1/proxy/metrics", upgrade}, {"GET", core + "nodes/n1/proxy/logs/%252e%252e/exec", nil}, {"GET", core + "proxy/nodes/n1/metrics", nil},
		{"GET", "/clusters/north/apis/machines.example.test/v1/namespaces/pay/machines/m/console", upgrade},
	}
	for _, c := range closed {
		r.wants(r.ask("ann", c.method, c.path, "", c.header...), http.StatusForbidden, "erminal") // "terminal" or "TerminalPolicy"
	}
	if len(r.arrivals()) > 0 {
		t.Fatalf("the cluster got %q", r.arrivals())
	}
	for _, path := range []string{core + "nodes/n1/proxy/metrics/cadvisor", thePod + "/proxy/healthz", thePod + "/ephemeralcontainers"} {
		r.wants(r.ask("ann", http.MethodGet, path, ""), http.StatusOK, "")
	}
	for _, path := range []string{thePod + "/log", core + "pods?watch=true"} {
		r.wants(r.ask("ann", http.MethodGet, path, "", upgrade...), http.StatusOK, "")
	}

	r.policies.Store(new(policyOf(t, "clusters: [south]")))
	before := len(r.arrivals())
	for _, c := range closed {
		r.ask("ann", c.method, c.path, "", c.header...)
	}
	if sessions, _ := r.members["a"].list(t.Context()); len(r.arrivals())-before != len(closed) || len(sessions)+len(r.audited) > 0 {
		t.Errorf("without a policy for the cluster it got %d of %d requests; sessions: %v", len(r.arrivals())-before, len(closed), sessions)
	}
}

func TestTheSweepEndsWhatNobodyServes(t *testing.T) {
	r := newRig(t, "")
	a, long := r.members["a"], new(metav1.NewTime(time.Now().Add(-2*time.Hour)))
	spec := v1alpha1.TerminalSessionSpec{MaxDuration: metav1.Duration{Duration: time.Hour},
		Approval: &v1alpha1.TerminalApproval{ValidFor: &metav1.Duration{Duration: time.Hour}}}
	wants := map[string]string{}
	for reason, status := range map[string]v1alpha1.TerminalSessionStatus{
		"hub member a was interrupted while it served the session":                                     {Phase: v1alpha1.TerminalRunning, Member: "a", StartedAt: new(metav1.Now())},
		"the session is past its time limit, and hub member b has not reported the end of the session": {Phase: v1alpha1.TerminalRunning, Member: "b", StartedAt: long},
		"the session request expired unused":                                                           {Phase: v1alpha1.TerminalApproved, ApprovedAt: long},
		"":                                                                                             {Phase: v1alpha1.TerminalRunning, Member: "b", StartedAt: new(metav1.Now())},
	} {
		object := newObject(spec)
		object.Status, wants[object.Name] = status, reason
		if err := a.store(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	ann := r.open("SPDY", shell)
	ann.sees("ran")
	if _, err := a.sweep(t.Context()); err != nil {
		t.Fatal(err)
	}
	sessions, _ := a.list(t.Context())
	for _, s := range sessions {
		if s.Status.Reason != wants[s.Name] {
			t.Errorf("%+v, want the reason %q", s.Status, wants[s.Name])
		}
	}
	a.config.MaxAge = -time.Hour
	if err := a.prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	files, _ := a.recordings.entries()
	if sessions, _ = a.list(t.Context()); len(sessions) != 3 || len(files) > 0 || a.recordings.used.Load() != 0 {
		t.Errorf("%d sessions, the files %v and %d bytes are left", len(sessions), files, a.recordings.used.Load())
	}
}
