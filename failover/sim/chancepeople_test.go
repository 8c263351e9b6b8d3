package sim

import (
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (c *chance) place() v1alpha1.Place {
	cl := one(c, fleet...)
	return one(c, v1alpha1.Place{Cluster: cl.Name}, v1alpha1.Place{Center: cl.Center}, v1alpha1.Place{Region: cl.Region}, v1alpha1.Place{})
}

// order has somebody order a run: of an application or a plan, anywhere, and perhaps
// instead of another one.
func (c *chance) order() {
	r := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("ordered%d", c.written)}}
	app := one(c, c.s.Applications...)
	r.Spec = v1alpha1.RecoveryRunSpec{Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: app.Name}, Requester: one(c, "ann", "bob"),
		Action: one(c, v1alpha1.ActionFailover, v1alpha1.ActionSwitchover, v1alpha1.ActionSwitchover, v1alpha1.ActionFailback, v1alpha1.ActionDrill),
		From:   c.place(), To: c.place(), PauseLimitSeconds: one[int32](c, 0, 2, 60)}
	for _, d := range c.s.Datasets {
		if len(app.Spec.Datasets) > 0 && d.Name == app.Spec.Datasets[0] && c.is(0.8) {
			r.Spec.From = v1alpha1.Place{Cluster: d.Status.Primary}
		}
	}
	for _, other := range c.s.Runs {
		if other.Status.Phase == v1alpha1.RunPaused && c.is(0.5) && !other.Spec.ForPlan() {
			r.Spec.InsteadOf, r.Spec.Application, r.Spec.Action, r.Spec.From = other.Name, other.Spec.Application, v1alpha1.ActionFailover, v1alpha1.Place{}
		}
	}
	if len(c.s.Plans) > 0 && c.is(0.3) {
		r.Spec.Plan = one(c, c.s.Plans...).Name
		if c.is(0.8) {
			r.Spec.Application, r.Spec.InsteadOf = v1alpha1.ApplicationReference{}, ""
		}
	}
	c.s.Runs = append(c.s.Runs, c.made(r))
}

// say has somebody say something about a run that is under way, or a copy.
func (c *chance) say() {
	a := &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("word%d", c.written),
		CreationTimestamp: metav1.NewTime(c.s.Now.Truncate(time.Second))}}
	a.Spec = v1alpha1.ApprovalSpec{Approver: one(c, "ann", "bob", "eve", "tom"), ApproverGroups: []string{"dba"}[:c.IntN(2)],
		Comment: one(c, "", "so it is"), Decision: v1alpha1.DecisionApprove, PoweredOff: c.cluster(),
		AcceptLoss: &v1alpha1.AcceptedLoss{Seconds: one[int64](c, 0, 20, 1000, v1alpha1.UnknownLossSeconds), Extent: one(c, "", v1alpha1.LossUnknown)}}
	a.Spec.Step = one(c, "", "approve", "approve", v1alpha1.StepResume, v1alpha1.StepResume, v1alpha1.StepPause,
		v1alpha1.StepRetry, v1alpha1.StepAbort, v1alpha1.StepAttest, v1alpha1.StepAttest)
	if a.Spec.Step == v1alpha1.StepPause || a.Spec.Step == v1alpha1.StepAbort || c.ill(0.05) {
		a.Spec.Decision = v1alpha1.DecisionReject
	}
	if !c.ill(1) && a.Spec.Step != "approve" && a.Spec.Step != v1alpha1.StepResume {
		return
	}
	for _, r := range c.s.Runs {
		if p := r.Status.Phase; p != v1alpha1.RunCompleted && p != v1alpha1.RunAborted && (a.Spec.Run == "" || c.is(0.5)) {
			a.Spec.Run = r.Name
		}
	}
	if len(c.s.Datasets) > 0 && c.is(0.1) {
		d := one(c, c.s.Datasets...)
		a.Spec.Run, a.Spec.Step = v1alpha1.Discard{Namespace: d.Namespace, Dataset: d.Name, Cluster: c.cluster(), Epoch: d.Status.Epoch}.Subject(), ""
	}
	c.stamp(a)
	c.s.Approvals = append(c.s.Approvals, a)
}
