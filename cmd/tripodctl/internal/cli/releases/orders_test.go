package releases

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/releaseorder/report"
)

const awaitingApproval = `phase: Paused, reason: ApprovalRequired, digest: abc, message: "a\e[2Jb",
  steps: [
    {name: beta/web/canary, stage: beta, type: Update, application: web, clusters: [north], phase: Succeeded},
    {name: all, stage: all, type: Approval, phase: Progressing, approvers: [bob]},
    {name: all/web/100, stage: all, type: Update, application: web, clusters: [north, south], phase: Pending}],
  applications: [{name: web, clusters: [
    {cluster: north, revision: 1, candidate: {revision: 2, canary: {trafficPercent: 10}}, state: Ready, replicas: 4, updatedPods: 1},
    {cluster: south, revision: 1, state: Ready, replicas: 4}]}],
  checks: [{name: errors, application: web, cluster: north, last: {result: Passed, value: "0.01", stableValue: "0.02", message: "\e[2J"}}]`

// fakeHub has the order pay/friday and the Placement pay/web, and no controllers.
type fakeHub struct {
	client.WithWatch
	t         *testing.T
	order     v1alpha1.ReleaseOrder
	placement v1alpha1.Placement
	stdin     string
	// failingWatches is the number of watches that fail as they do without a leader.
	failingWatches int
}

func withHub(t *testing.T, status string, test func(*fakeHub)) {
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHub{t: t}
		h.must(yaml.UnmarshalStrict([]byte(`{metadata: {namespace: pay, name: friday, uid: uid-1}, status: {`+status+`},
  spec: {requester: alice, applications: [{name: web, revision: 2}], stages: [{name: all, approval: {required: 2, groups: [sre]}}]}}`), &h.order))
		h.must(yaml.UnmarshalStrict([]byte(`{metadata: {namespace: pay, name: web}, spec: {release: {trigger: Manual}},
  status: {release: {phase: Succeeded, latestRevision: 2, stableRevision: 2, previousRevision: 1, revisions: [{number: 2}]}}}`), &h.placement))
		h.WithWatch = fake.NewClientBuilder().WithScheme(kinds.Scheme()).WithObjects(&h.order, &h.placement).Build()
		test(h)
	})
}

func (h *fakeHub) Watch(ctx context.Context, list client.ObjectList, _ ...client.ListOption) (watch.Interface, error) {
	if h.failingWatches--; h.failingWatches >= 0 {
		return nil, apierrors.NewServiceUnavailable("no leader")
	}
	events, err := h.WithWatch.Watch(ctx, list)
	if err == nil {
		context.AfterFunc(ctx, events.Stop)
	}
	return events, err
}

func (h *fakeHub) must(err error) {
	if h.t.Helper(); err != nil {
		h.t.Fatal(err)
	}
}

// run checks a command's exit code and parts of its output, in which runs of white space count as one space.
func (h *fakeHub) run(line string, code int, parts ...string) string {
	h.t.Helper()
	var out strings.Builder
	c := NewCommand(&hubconn.Connection{Fake: h})
	c.SilenceUsage = true
	c.SetIn(strings.NewReader(h.stdin))
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(strings.Fields(line))
	if got := exit.Code(c.ExecuteContext(h.t.Context())); got != code || strings.Contains(out.String(), "\x1b") {
		h.t.Errorf("%s exited with %d, want %d and no control characters:\n%q", line, got, code, &out)
	}
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), part) {
			h.t.Errorf("%s did not print %q:\n%s", line, part, &out)
		}
	}
	return out.String()
}

func TestShowAndList(t *testing.T) {
	withHub(t, awaitingApproval, func(h *fakeHub) {
		h.t.Log(h.run("show pay/friday", 0, "CLUSTER beta all REVISION", "web north Succeeded Pending 1, canary 2 (10% of requests) 1/4 Ready",
			"web south - Pending 1 0/4", "errors web north Passed 0.01 0.02", "1 of 2, and waits for approvers in sre except alice",
			"tripodctl release approve pay/friday --stage all --digest abc"))
		h.run("show friday -n pay -o jsonpath=<{.status.digest}>", 0, "<abc>")
		h.run("list", 0, "pay/friday Paused ApprovalRequired")
		h.run("show pay/monday", 1, "does not exist")
		h.run("show pay/a/b", 1, "NAMESPACE/NAME")
	})
}

func TestApprovalIsBoundToStageAndDigest(t *testing.T) {
	withHub(t, awaitingApproval, func(h *fakeHub) {
		h.run("approve pay/friday --digest other", 1, "does not have the digest")
		h.run("approve pay/friday --digest=", 1, "no digest")
		h.run("approve pay/friday --stage beta", 1, "not waiting for an approval")
		h.run("reject pay/friday --comment slow", 0, "revision 2 of placement pay/web", "Digest: abc")
		var approvals v1alpha1.ApprovalList
		h.must(h.List(h.t.Context(), &approvals))
		want := v1alpha1.ApprovalSpec{Run: releaseorder.ResourceName(&h.order), RunUID: "uid-1", Step: "all", Digest: "abc", Decision: "Reject", Comment: "slow"}
		if len(approvals.Items) != 1 || fmt.Sprint(approvals.Items[0].Spec) != fmt.Sprint(want) {
			h.t.Errorf("got %+v, want one Approval with %+v", approvals.Items, want)
		}
	})
}

func TestResumeSendsTheTokenOnlyWithConsent(t *testing.T) {
	for _, c := range []struct {
		reason, flags string
		code          int
		wantControl   string
	}{
		{"PausedAfterStage", "", 0, "resume-1"},
		{"PausedAfterStage", "--waive-checks", 1, ""},
		{"AnalysisNoData", "", 1, ""},
		{"AnalysisNoData", "--retry", 1, ""},
		{"AnalysisNoData", "--skip-unavailable", 0, "Skip"},
		{"AnalysisFailed", "--waive-checks", 0, "resume-1"},
		{"MigrationFailed", "", 1, ""},
		{"MigrationFailed", "--retry", 0, "resume-1"},
		{"ClusterUnavailable", "--skip-unavailable", 0, "Skip"},
		{"ReleaseFrozen", "", 1, ""},
	} {
		withHub(t, "phase: Paused, resumeToken: resume-1, reason: "+c.reason, func(h *fakeHub) {
			h.run("resume pay/friday "+c.flags, c.code)
			h.must(h.Get(h.t.Context(), client.ObjectKeyFromObject(&h.order), &h.order))
			if got := h.order.Spec.Control; got.ResumeToken+string(got.WhenUnavailable) != c.wantControl {
				h.t.Errorf("%+v: spec.control is %+v", c, got)
			}
		})
	}
}

func TestAbortIsRepeatableAndFinal(t *testing.T) {
	withHub(t, "phase: Progressing", func(h *fakeHub) {
		h.run("pause pay/friday --comment wait", 0)
		h.run("abort pay/friday", 0)
		h.run("abort pay/friday", 0)
		h.run("resume pay/friday", 1, "was aborted")
		h.run("show pay/friday -o jsonpath={.spec.control}", 0, `{"state":"Aborted"}`)
	})
}

func TestWatchExitCodes(t *testing.T) {
	for status, code := range map[string]int{
		"phase: Succeeded": 0, "phase: Failed": 2, "phase: Aborted": 2, awaitingApproval: 3, "phase: Paused, reason: ReleaseFrozen": 4, "phase: RollingBack": 4,
	} {
		withHub(t, status, func(h *fakeHub) { h.run("watch pay/friday --timeout 1m", code) })
	}
	withHub(t, awaitingApproval, func(h *fakeHub) { h.run("watch pay/friday --until-asked", 3) })
	withHub(t, "phase: Paused, reason: MigrationFailed", func(h *fakeHub) { h.run("watch pay/friday", 3) })
}

func TestWatchSurvivesALeaderChange(t *testing.T) {
	withHub(t, awaitingApproval, func(h *fakeHub) {
		h.failingWatches, h.order.Status.Phase = 3, v1alpha1.ReleaseSucceeded
		time.AfterFunc(time.Minute, func() { h.must(h.Update(h.t.Context(), &h.order)) })
		if out := h.run("watch pay/friday --timeout 1h", 0); strings.Count(out, "step beta/web/canary: Succeeded") != 1 {
			h.t.Errorf("each step must be printed once:\n%s", out)
		}
	})
}

func TestCreate(t *testing.T) {
	const manifest = "apiVersion: tripod.dev/v1alpha1\nkind: ReleaseOrder\nmetadata: {namespace: pay, name: next}\nspec: {applications: [{name: web}]}\n"
	withHub(t, "", func(h *fakeHub) {
		for text, problem := range map[string]string{
			"": "no objects", manifest + "---\n" + manifest: "several objects", "kind: Placement": `"Placement"`, manifest + "stages: []": "unknown field",
		} {
			h.stdin = text
			h.run("create -f -", 1, problem)
		}
		h.stdin = "\uFEFF# A comment.\r\n---\r\n" + manifest
		h.run("create -f - -n other", 1, "--namespace")
		h.run("create -f - --dry-run", 0, "revision 2 of")

		h.placement.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReleased, Reason: v1alpha1.ReasonCollectingChanges}}
		h.must(h.Update(h.t.Context(), &h.placement))
		h.placement.Status.Conditions, h.placement.Status.Release.LatestRevision = nil, 3
		time.AfterFunc(5*time.Second, func() { h.must(h.Update(h.t.Context(), &h.placement)) })
		h.run("create -f - --wait=false", 0, "revision 3 of")
		h.run("create -f -", 1, "tripodctl release watch pay/next")
	})
}

func TestPlacementCommandsExplainOrders(t *testing.T) {
	for want, change := range map[string]func(*v1alpha1.ReleaseStatus){
		"release abort pay/friday": func(s *v1alpha1.ReleaseStatus) {
			s.Order = &v1alpha1.ReleaseOrderReference{Namespace: "pay", Name: "friday"}
		},
		"is halted":                     func(s *v1alpha1.ReleaseStatus) { s.Phase = v1alpha1.ReleaseHalted },
		"incompatible with a migration": func(s *v1alpha1.ReleaseStatus) { s.MinRevision = 2 },
	} {
		withHub(t, "", func(h *fakeHub) {
			change(h.placement.Status.Release)
			h.must(h.Update(h.t.Context(), &h.placement))
			h.run("status pay/web", 0, want)
			h.run("rollback pay/web", 1, want)
		})
	}
}

func TestReportVerifiesOfflineAndAfterDeletion(t *testing.T) {
	t.Chdir(t.TempDir())
	withHub(t, "phase: Succeeded", func(h *fakeHub) {
		ctx := h.t.Context()
		public, private, _ := ed25519.GenerateKey(nil)
		der, _ := x509.MarshalPKIXPublicKey(public)
		key := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
		h.must(os.WriteFile("key.pem", key, 0o600))
		h.must(h.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: evidence.Namespace, Name: evidence.KeyConfigMap},
			Data: map[string]string{evidence.KeyConfigMapKey: string(key)}}))

		journal := report.Journal{Hub: h, Member: "hub-1", Signer: private}
		h.must(journal.Append(&h.order, time.Now(), releaseorder.Entry{Kind: releaseorder.EntryControl, Subject: "alice", Text: "\x1b[2J"}))
		h.must(h.Update(ctx, &h.order))
		h.run("report pay/friday", 0, "partial")
		h.must(journal.Append(&h.order, time.Now(), releaseorder.Entry{Kind: releaseorder.EntryPhase, Subject: "Succeeded"}))
		_, err := journal.Archive(ctx, &h.order)
		h.must(err)
		h.must(h.Delete(ctx, &h.order))
		h.run("report pay/friday", 1, "--uid")

		h.stdin = h.run("report pay/friday --uid uid-1 -o json", 0)
		h.run("verify - --key key.pem", 0, "verified and complete")
		h.stdin = strings.Replace(h.stdin, "alice", "bob", 1)
		h.run("verify - --key key.pem", 2, "failed verification")
	})
}
