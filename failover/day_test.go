package failover

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// day is a world in which objects have UIDs and are deleted, centers are lost and come
// back, and hooks do what their names say: fails, hangs, or anything else to succeed.
type day struct {
	*world
	dark  []string
	calls []HookCall
}

// newDay has the application ledger with a name that leads to it, and no hold after a loss.
func newDay(t *testing.T) *day {
	d := &day{world: newPlanWorld(t)}
	d.answer = func(c Command) (Result, bool) {
		return Result{Outcome: Done, Position: "0/3000000", PositionBytes: 0x3000000, Timeline: 2}, !slices.Contains(d.dark, c.Cluster)
	}
	app := d.add("ledger")
	app.Spec.Services, app.Spec.Failover.HoldSeconds = []string{"ledger"}, 0
	d.s.Services = newWorld(t).s.Services
	d.play(time.Second)
	return d
}

func (d *day) play(length time.Duration) {
	for range length / (100 * time.Millisecond) {
		for _, r := range d.s.Runs {
			r.UID = cmp.Or(r.UID, types.UID("uid-"+r.ResourceVersion))
		}
		e := d.turn()
		for _, p := range e.Plans {
			replace(d.s.Plans, p)
		}
		for _, c := range e.Hooks {
			d.call(c)
		}
		d.pass(100*time.Millisecond, d.dark...)
		for _, db := range d.s.Datasets {
			if db.Status.Phase == v1alpha1.DatasetSteady && !slices.Contains(d.dark, db.Status.Primary) {
				d.observe(db)
			}
		}
	}
}

func (d *day) call(c HookCall) {
	if !slices.ContainsFunc(d.calls, func(old HookCall) bool { return old.ID == c.ID }) {
		d.calls = append(d.calls, c)
	}
	switch c.Hook.Name {
	case "hangs":
	case "fails":
		d.s.Results[c.ID] = Result{Outcome: Failed, Message: "500"}
	default:
		d.s.Results[c.ID] = Result{Outcome: Done}
	}
}

// blackout lasts for longer than a failover takes; without a cluster all power is back.
func (d *day) blackout(clusters ...string) {
	d.dark = clusters
	d.play(9 * time.Second)
}

func (d *day) runbook(use v1alpha1.PlanUse, hooks ...v1alpha1.PlanHook) {
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Use: use, Hooks: hooks})
}

// move orders a move of the ledger from its primary.
func (d *day) move(name string, action v1alpha1.Action, to, plan string) *v1alpha1.RecoveryRun {
	return d.start(name, v1alpha1.RecoveryRunSpec{Application: named("ledger").Names[0], Action: action, Plan: plan,
		From: v1alpha1.Place{Cluster: d.db().Status.Primary}, To: v1alpha1.Place{Cluster: to}})
}

func (d *day) evacuate(name string, action v1alpha1.Action, plan string) {
	d.start(name, v1alpha1.RecoveryRunSpec{Action: action, Plan: plan, From: v1alpha1.Place{Center: "north-1"}})
}

// word is said by bob, and stamped as the hub's admission does.
func (d *day) word(run, step string, decision v1alpha1.Decision) {
	d.say(run, step, decision, "bob")
	d.s.Approvals[len(d.s.Approvals)-1].Spec.RunUID = d.s.FindRun(run).UID
	d.play(300 * time.Millisecond)
}

// accept approves a run with the loss that it shows, and lets it go on.
func (d *day) accept(run string) {
	d.t.Helper()
	d.wantRun(run, v1alpha1.RunAwaitingApproval, ReasonApproval, "possible loss")
	d.say(run, "", v1alpha1.DecisionApprove, "bob")
	loss := d.s.FindRun(run).Status.Loss
	d.s.Approvals[len(d.s.Approvals)-1].Spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: loss.Seconds, Extent: loss.Extent}
	d.play(3 * time.Second)
}

func (d *day) remove(run string) {
	d.s.Runs = slices.DeleteFunc(d.s.Runs, func(r *v1alpha1.RecoveryRun) bool { return r.Name == run })
}

func (d *day) failf(format string, args ...any) {
	d.t.Helper()
	for _, r := range d.s.Runs[:min(10, len(d.s.Runs))] {
		d.t.Logf("run %s: %s %s %s", r.Name, r.Status.Phase, r.Status.Reason, r.Status.Message)
	}
	d.t.Fatalf(format, args...)
}

func (d *day) wantAt(app, cluster string) {
	d.t.Helper()
	if st := d.dbOf(app).Status; st.Primary != cluster || st.Phase != v1alpha1.DatasetSteady {
		d.failf("%s is %s at %s, want Steady at %s", app, st.Phase, st.Primary, cluster)
	}
}

func (d *day) wantRun(name string, phase v1alpha1.RunPhase, reason, says string) {
	d.t.Helper()
	if r := d.s.FindRun(name); r == nil || r.Status.Phase != phase || r.Status.Reason != reason || !strings.Contains(r.Status.Message, says) {
		d.failf("want run %s to be %s %s and say %q", name, phase, reason, says)
	}
}

func (d *day) wantNotReady(reason, says string) {
	d.t.Helper()
	c := meta.FindStatusCondition(d.app().Status.Conditions, v1alpha1.ConditionReady)
	if c.Status != metav1.ConditionFalse || c.Reason != reason || !strings.Contains(c.Message, says) {
		d.failf("Ready is %s %s %q, want False %s with %q", c.Status, c.Reason, c.Message, reason, says)
	}
}

func (d *day) wantPlanRuns(n int) {
	d.t.Helper()
	if got := len(d.s.Index().PlanRuns); got != n {
		d.failf("%d runs of the plan, want %d", got, n)
	}
}
