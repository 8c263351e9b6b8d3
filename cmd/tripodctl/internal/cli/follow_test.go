package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func TestTheExitCodeSaysWhatHasBecomeOfTheRun(t *testing.T) {
	for _, tc := range []struct {
		phase         v1alpha1.RunPhase
		reason, flags string
		code          int
		state         string
	}{
		{v1alpha1.RunCompleted, "", "", 0, "COMPLETED"},
		{v1alpha1.RunAborted, "Rejected", "", 2, "ABORTED"},
		{v1alpha1.RunPaused, v1alpha1.ReasonSomeFailed, "", 2, "WAITING_FOR_PERSON"},
		{v1alpha1.RunPaused, v1alpha1.ReasonHookFailed, "", 3, "WAITING_FOR_PERSON"},
		{v1alpha1.RunAwaitingApproval, "", "--until-asked", 3, "WAITING_FOR_PERSON"},
		{v1alpha1.RunAwaitingApproval, "", "--timeout 1h", 3, "WAITING_FOR_PERSON"},
		{v1alpha1.RunFencing, "", "--timeout 1h --until-asked", 4, "RUNNING"},
	} {
		for _, line := range []string{"failover pay/ledger", "switchover pay/ledger", "drill pay/ledger --plan city",
			"drill --plan city", "failback --plan city", "run retry first"} {
			synctest.Test(t, func(t *testing.T) {
				h := newLedgerHub(t, v1alpha1.RunAborted)
				h.verdict = v1alpha1.RecoveryRunStatus{Phase: tc.phase, Reason: tc.reason}
				for range 2 {
					var run struct{ Name, State string }
					begun := time.Now()
					out, _, err := h.enter(t, strings.Fields(line+" -o json "+tc.flags)...)
					if json.Unmarshal([]byte(out), &run) != nil || run.State != tc.state || exit.Code(err) != tc.code ||
						(time.Since(begun) == time.Hour) != strings.Contains(tc.flags, "1h") {
						t.Errorf("%s, %+v: %v after %v, %s", line, tc, err, time.Since(begun), out)
					}
					line = "run -w " + run.Name
				}
			})
		}
	}
}

func TestAKeyStartsOneRun(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	for _, step := range []struct {
		line       string
		code, runs int
	}{{"switchover pay/ledger --key a --dry-run", 0, 0}, {"switchover pay/ledger --key a", 0, 1}, {"switchover pay/ledger --key a", 0, 1},
		{"failover pay/ledger --key a", 1, 1}, {"switchover pay/ledger --key A", 0, 2}} {
		if _, _, err := h.enter(t, strings.Fields(step.line)...); exit.Code(err) != step.code || len(h.created) != step.runs {
			t.Errorf("%+v: %v, %d runs", step, err, len(h.created))
		}
	}
}

func TestAnOrderWithoutAnAnswerNamesItsKey(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	h.refusal = apierrors.NewTimeoutError("no answer", 0)
	if _, _, err := h.enter(t, "failover", "pay/ledger"); exit.Code(err) != exit.CodeUnknown || !strings.Contains(err.Error(), "--key") {
		t.Errorf("got %v", err)
	}
}

func TestAnApplicationThatDoesNotServeHasItsOwnExitCode(t *testing.T) {
	for serving, want := range map[v1alpha1.ServingResult]int{"": 0, v1alpha1.ResultServing: 0, v1alpha1.ResultNotServing: exit.CodeNotServing} {
		h := newLedgerHub(t, v1alpha1.RunCompleted)
		h.verdict = v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunCompleted, Serving: serving}
		if _, _, err := h.enter(t, "switchover", "pay/ledger"); exit.Code(err) != want {
			t.Errorf("with the result %q, the command ends with %v, want the exit code %d", serving, err, want)
		}
	}
}

func TestTheLogOfAJobIsPrintedAsText(t *testing.T) {
	var out strings.Builder
	run := &v1alpha1.RecoveryRun{Status: v1alpha1.RecoveryRunStatus{Steps: []v1alpha1.RunStep{{Name: "hook.smoke", Message: "its log: one\n\x1b[2Jtwo"}}}}
	if err := runs.PrintRun(&out, run); err != nil || !strings.HasSuffix(out.String(), "  | its log: one\n  | [2Jtwo\n") {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func TestAFailureInACalledPlanEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newLedgerHub(t, v1alpha1.RunPaused)
		h.first.Status.Reason = v1alpha1.ReasonHookFailed
		if err := h.Update(t.Context(), h.first); err != nil {
			t.Fatal(err)
		}
		h.verdict = v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunWaves, WaitingRuns: []string{"first"},
			Steps: []v1alpha1.RunStep{{Run: "first"}}, Applications: []v1alpha1.RunApplication{{}}}
		if out, _, err := h.enter(t, "drill", "--plan", "city"); exit.Code(err) != exit.CodeNeedsUser || !strings.Contains(out, "tripodctl run first") {
			t.Errorf("%v: %s", err, out)
		}
	})
}
