package hooks

import (
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CountApprovals counts the approvals for the current attempt of an approval hook.
func CountApprovals(c *runstate.Case, s *v1alpha1.RunStep) approvals.Approved {
	run := c.Committed.Run
	return approvals.NewRequest(planning.ApprovalPolicy(c.Snapshot, run), &run.Spec, s.StartedAt.Time, nil).Count(c.Snapshot,
		run.Name, func(a *v1alpha1.Approval) bool {
			return a.Spec.Step == s.Name && !runstate.ActionApplied(&run.Status, a)
		})
}

// approvalResult returns the result of an approval hook, if there is one.
func approvalResult(c *runstate.Case, h *v1alpha1.PlanHook, s *v1alpha1.RunStep) (snapshot.Result, bool) {
	answers, limit := CountApprovals(c, s), time.Duration(h.Ask.WithinSeconds)*time.Second
	switch {
	case s.Asks == "":
	case answers.Rejected != "":
		return snapshot.Result{Outcome: snapshot.Failed, Message: "rejected by " + answers.Rejected}, true
	case answers.Enough:
		return snapshot.Result{Outcome: snapshot.Done, Message: "approved by " + strings.Join(answers.By, ", ")}, true
	case limit > 0 && c.Now.Sub(s.StartedAt.Time) > limit:
		return snapshot.Result{Outcome: snapshot.Failed, Message: fmt.Sprintf("the step was not approved within %v: %s", limit, answers.Missing)}, true
	}
	return snapshot.Result{}, false
}

// requestApproval opens a hook's approval request, and consumes the approvals when the attempt ends.
func requestApproval(x *runstate.Step, h *v1alpha1.PlanHook, committed *v1alpha1.RunStep, over bool) {
	s := snapshot.FindStep(x.Status(), committed.Name, "")
	if s.Asks == "" {
		s.Asks, s.StartedAt, s.Message = h.Ask.Text, *x.Timestamp(), ""
		x.Note(snapshot.NoteDecision, h.Name, "the hook asks for an approval: "+s.Asks, 0)
	}
	if !x.Committed.Run.Spec.ForPlan() { // a plan run reports this in its progress
		x.Wait("", DescribeWait(s))
	}
	for _, a := range x.Index().Approvals[x.Committed.Run.Name] {
		if over && a.Spec.Step == s.Name && !runstate.ActionApplied(x.Status(), a) {
			x.RecordAction(a)
		}
	}
}

// DescribeWait describes what a running hook waits for.
func DescribeWait(s *v1alpha1.RunStep) string {
	text := "hook " + strings.TrimPrefix(s.Name, snapshot.StepHook)
	switch {
	case s.Asks != "":
		return fmt.Sprintf("%s asks %q", text, s.Asks)
	case s.Run != "":
		return text + " waits for run " + s.Run
	}
	return text + " is running"
}
