package failover

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAMisspeltPlanMovesNothing(t *testing.T) {
	for text, says := range map[string]string{
		"applications: {names: [{namespace: pay, name: ledger}, {namespace: pay, name: shpo}]}":      "plan city refers to application pay/shpo",
		"waves: [{name: a, applications: {names: [{namespace: pya, name: ledger}]}}]":                "wave a refers to application pya/ledger",
		"hooks: [{name: a, at: BeforeRun, applications: {names: [{namespace: pay, name: legder}]}}]": "hook a refers to application pay/legder",
		"hooks: [{name: a, at: BeforeWave, wave: dtaa}]":                                             "no wave dtaa",
		"hooks: [{name: a, at: AfterRun, scale: {in: Named, cluster: nroth-1}}]":                     "no cluster nroth-1",
		"hooks: [{name: a, at: AfterRun, weights: {service: legder}}]":                               "pay/legder does not exist",
		"hooks: [{name: a, at: AfterRun, weights: {service: ledger, clusters: {nroth-1: 0}}}]":       "no endpoint in cluster nroth-1",
		"hooks: [{name: a, at: AfterPlan, plan: {name: ctiy}}]":                                      "plan ctiy does not exist",
		"hooks: [{name: a, at: AfterPlan, plan: {name: city}}]":                                      "in a cycle",
	} {
		d := newDay(t)
		d.runbook(v1alpha1.PlanOrdered)
		if err := yaml.UnmarshalStrict([]byte(text), &d.s.Plans[0].Spec); err != nil {
			t.Fatal(err)
		}
		d.evacuate("all", v1alpha1.ActionSwitchover, "city")
		d.move("one", v1alpha1.ActionSwitchover, "north-2", "city")
		d.play(time.Second)
		d.wantRun("all", v1alpha1.RunAborted, ReasonPlanNames, says)
		d.wantRun("one", v1alpha1.RunAborted, ReasonPlanNames, says)
		if ready := d.s.Plans[0].Status.Conditions[0]; ready.Status != metav1.ConditionFalse || !strings.Contains(ready.Message, says) {
			t.Errorf("%s: %+v", text, ready)
		}
		d.evacuate("disaster", v1alpha1.ActionFailover, "city")
		d.play(4 * time.Second)
		d.wantRun("disaster", v1alpha1.RunCompleted, d.s.FindRun("disaster").Status.Reason, says)
	}
	d := newDay(t)
	d.move("one", v1alpha1.ActionFailover, "north-2", "nothere")
	d.play(time.Second)
	d.wantRun("one", v1alpha1.RunAborted, ReasonPlanMissing, "")
}

func TestASecondAutomaticPlanIsNotReady(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanAutomatic)
	d.writePlan("town", d.s.Plans[0].Spec)
	d.play(time.Second)
	if first, second := d.s.Plans[0].Status.Conditions[0], d.s.Plans[1].Status.Conditions[0]; first.Reason != "PlanReady" || second.Reason != "Overlap" {
		t.Errorf("%+v, %+v", first, second)
	}
}
