package v1alpha1

import (
	"strings"
	"testing"
)

func TestAnAbortThatComesTooLateSaysHowToGoBack(t *testing.T) {
	for name, tc := range map[string]struct {
		action Action
		phase  RunPhase
		want   string
	}{
		"a run that waits":                       {ActionFailover, RunAwaitingApproval, ""},
		"a run that has not begun":               {ActionSwitchover, RunPending, ""},
		"a switchover that closes":               {ActionSwitchover, RunClosing, ""},
		"a switchover that promotes":             {ActionSwitchover, RunPromoting, ""},
		"a switchover that returns":              {ActionSwitchover, RunReturning, ""},
		"a switchover whose target is open":      {ActionSwitchover, RunVerifying, "tripodctl switchover pay/ledger --to north-1"},
		"a run that is completed":                {ActionSwitchover, RunCompleted, "tripodctl switchover pay/ledger --to north-1"},
		"a run that is aborted":                  {ActionSwitchover, RunAborted, "aborted already"},
		"a failover whose source may be lost":    {ActionFailover, RunFencing, "cannot be undone"},
		"a failover that waits for its old side": {ActionFailover, RunPaused, "cannot be undone"},
	} {
		t.Run(name, func(t *testing.T) {
			run := &RecoveryRun{}
			run.Name, run.Spec.Action, run.Status.Phase = "run-1", tc.action, tc.phase
			run.Spec.Application = ApplicationReference{Namespace: "pay", Name: "ledger"}
			run.Spec.From.Cluster, run.Status.ResumePhase = "north-1", RunFencing
			why := run.Refuses(&ApprovalSpec{Step: StepAbort, Decision: DecisionReject})
			if (why == "") != (tc.want == "") || !strings.Contains(why, tc.want) {
				t.Errorf("got %q, want %q", why, tc.want)
			}
		})
	}
}
