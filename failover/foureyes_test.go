package failover

import (
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// asked is a day on which run "one" waits for the two approvals of its plan.
func asked(t *testing.T) *day {
	d := newDay(t)
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Approvals: v1alpha1.ApprovalPolicy{Required: 2}})
	d.move("one", v1alpha1.ActionFailover, "south-1", "city").Spec.Impersonator = "eve"
	d.play(time.Second)
	return d
}

func (d *day) approveAs(name string) {
	d.say("one", "", v1alpha1.DecisionApprove, name)
	d.s.Approvals[len(d.s.Approvals)-1].Spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: v1alpha1.UnknownLossSeconds, Extent: v1alpha1.LossUnknown}
	d.play(3 * time.Second)
}

func TestTwoApprovalsStayTwoOtherPeople(t *testing.T) {
	for name, shortcut := range map[string]func(*day){
		"the plan asks for less":    func(d *day) { d.s.Plans[0].Spec.Approvals.Required = 1 },
		"the plan is deleted":       func(d *day) { d.s.Plans = nil },
		"the impersonator approves": func(d *day) { d.approveAs("eve") },
	} {
		t.Run(name, func(t *testing.T) {
			d := asked(t)
			d.approveAs("bob")
			shortcut(d)
			d.play(3 * time.Second)
			d.wantRun("one", v1alpha1.RunAwaitingApproval, ReasonApproval, "")
			d.approveAs("carol")
			d.wantAt("ledger", "south-1")
		})
	}
}

func TestTheEvidenceHasTheRuleAndBothNames(t *testing.T) {
	const want = "the run was requested by eve on behalf of ann. Approvers required for each step that needs approval: 2"
	if d := asked(t); !slices.ContainsFunc(d.notes, func(n Note) bool { return n.Text == want }) {
		t.Errorf("no note says %q: %+v", want, d.notes)
	}
}

func TestAJobIsToldThatItsPlanSelectsOthers(t *testing.T) {
	d := newDay(t)
	d.writePlan("city",
		v1alpha1.RecoveryPlanSpec{Applications: named("other"), Hooks: []v1alpha1.PlanHook{{Name: "check", At: "BeforeRun", Job: &v1alpha1.JobHook{}}}})
	d.s.Plans[0].Annotations = map[string]string{v1alpha1.AnnotationJudged: "true"}
	d.move("one", v1alpha1.ActionFailover, "north-2", "city")
	d.play(time.Second)
	if len(d.calls) != 1 || !d.calls[0].Judged || !d.calls[0].Unselected {
		t.Errorf("calls: %+v", d.calls)
	}
}
