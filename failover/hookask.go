package failover

import (
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// answersTo judges what people have said to the present attempt of a hook that asks.
func (c *Case) answersTo(s *v1alpha1.RunStep) Approved {
	run := c.was.Run
	return approvalsOf(c.planning().policyOf(run), &run.Spec, s.StartedAt.Time, nil).count(c.Snapshot, run.Name, func(a *v1alpha1.Approval) bool {
		return a.Spec.Step == s.Name && !followed(&run.Status, a)
	})
}

// asked is the result of a hook that asks, if there is one.
func (c *Case) asked(h *v1alpha1.PlanHook, s *v1alpha1.RunStep) (Result, bool) {
	said, limit := c.answersTo(s), time.Duration(h.Ask.WithinSeconds)*time.Second
	switch {
	case s.Asks == "":
	case said.Rejected != "":
		return Result{Outcome: Failed, Message: "rejected by " + said.Rejected}, true
	case said.Enough:
		return Result{Outcome: Done, Message: "approved by " + strings.Join(said.By, ", ")}, true
	case limit > 0 && c.Now.Sub(s.StartedAt.Time) > limit:
		return Result{Outcome: Failed, Message: fmt.Sprintf("not approved within %v: %s", limit, said.Missing)}, true
	}
	return Result{}, false
}

// askPeople opens a hook's question, and spends the answers when the attempt is over.
func (x hookRunner) askPeople(h *v1alpha1.PlanHook, committed *v1alpha1.RunStep, over bool) {
	s := journalled(x.status(), committed.Name, "")
	if s.Asks == "" {
		s.Asks, s.StartedAt, s.Message = h.Ask.Text, *x.mark(), ""
		x.note(NoteDecision, h.Name, "asks: "+s.Asks, 0)
	}
	if !x.was.Run.Spec.ForPlan() { // the account of a plan's run says it
		x.wait("", hookDoing(s))
	}
	for _, a := range x.indexed().approvals[x.was.Run.Name] {
		if over && a.Spec.Step == s.Name && !followed(x.status(), a) {
			x.follow(a)
		}
	}
}

// hookDoing says what a hook under way waits for.
func hookDoing(s *v1alpha1.RunStep) string {
	text := "hook " + strings.TrimPrefix(s.Name, hookStep)
	switch {
	case s.Asks != "":
		return fmt.Sprintf("%s asks %q", text, s.Asks)
	case s.Run != "":
		return text + " waits for run " + s.Run
	}
	return text + " runs"
}
