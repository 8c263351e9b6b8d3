package failover

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Ready is True exactly where the loss that follows is answered by itself.
func TestReadySaysWhetherTheNextLossIsAnswered(t *testing.T) {
	job := v1alpha1.PlanHook{Name: "fails", At: "BeforeRun", Job: &v1alpha1.JobHook{In: v1alpha1.HookActive}}
	for name, tc := range map[string]struct {
		prepare      func(*day)
		reason, says string
	}{
		"all is well": {prepare: func(*day) {}},
		"Manual": {func(d *day) { d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverManual },
			ReasonManual, "tripodctl failover pay/ledger --to north-2"},
		"by approval": {func(d *day) { d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverApproval },
			ReasonApproval, `{"withinRegion":"Automatic"}`},
		"a far standby":                   {func(d *day) { d.s.Fleet.Clusters[1].Region = "east" }, ReasonApproval, `{"acrossRegions":"Automatic"}`},
		"a hold":                          {func(d *day) { d.s.Fleet.Clusters[1].Hold = "work" }, "NoTargetReady", "tripodctl hold north-2 --clear"},
		"a hub member is away":            {func(d *day) { d.s.Fleet.Members[2].Reported = time.Hour }, "TooFewVantages", "tripodctl hub status"},
		"another center was just lost":    {func(d *day) { d.blackout("south-1"); d.dark = nil; d.play(2 * time.Second) }, ReasonBreaker, "south-1 was lost"},
		"another center is lost for long": {prepare: func(d *day) { d.blackout("south-1"); d.play(time.Minute) }},
		"a Job in the lost cluster":       {func(d *day) { d.runbook(v1alpha1.PlanAutomatic, job) }, "PlanWouldStop", "kubectl edit recoveryplan city"},
		"such a Job that may fail": {prepare: func(d *day) {
			d.runbook(v1alpha1.PlanAutomatic, job)
			d.s.Plans[0].Spec.Hooks[0].OnFailure = v1alpha1.HookContinue
		}},
		"a safety rule": {func(d *day) {
			d.runbook(v1alpha1.PlanAutomatic)
			d.s.Plans[0].Spec.Safety.MinActiveCenters = 3
		}, "PlanWouldStop", "minActiveCenters"},
		"a dependency that is Manual": {func(d *day) {
			d.add("core").Spec.Failover.WithinRegion = v1alpha1.FailoverManual
			d.app().Spec.DependsOn = named("core").Names
		}, "DependencyNotReady", "tripodctl preflight pay/core"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDay(t)
			tc.prepare(d)
			d.play(time.Second)
			after := "north-2"
			if tc.reason != "" {
				d.wantNotReady(tc.reason, tc.says)
				after = "north-1"
			} else if !meta.IsStatusConditionTrue(d.app().Status.Conditions, v1alpha1.ConditionReady) {
				d.failf("not Ready: %v", d.app().Status.Conditions)
			}
			d.blackout(append(d.dark, "north-1")...)
			d.wantAt("ledger", after)
		})
	}
}

func TestPreflightNamesHooksThatCanStopAnAutomaticPlan(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanAutomatic,
		v1alpha1.PlanHook{Name: "batch", At: "BeforeRun", Job: &v1alpha1.JobHook{In: v1alpha1.HookActive}},
		v1alpha1.PlanHook{Name: "ask", At: "BeforePlan"},
		v1alpha1.PlanHook{Name: "notice", At: "BeforePlan", OnFailure: v1alpha1.HookContinue},
		v1alpha1.PlanHook{Name: "inventory", At: "AfterRun"})
	d.play(time.Second)
	var got []string
	for _, c := range d.s.Plans[0].Status.Preflight {
		if c.Check == "Hook" {
			got = append(got, c.Target+" "+string(c.Result))
		}
	}
	if want := []string{"batch Failed", "ask Warning", "notice Passed", "inventory Passed"}; !slices.Equal(got, want) {
		t.Errorf("checks %q, want %q", got, want)
	}
}
