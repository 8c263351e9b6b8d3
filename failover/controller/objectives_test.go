package controller

import (
	"context"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestMissedObjectivesAreAlarmedOn(t *testing.T) {
	events := 0
	r := &readiness{metrics: newMetrics(), known: map[types.NamespacedName]published{},
		announce: func(context.Context, string, types.NamespacedName, string, string, string) { events++ }}
	with := func(met string) []*v1alpha1.Application {
		return []*v1alpha1.Application{{ObjectMeta: metav1.ObjectMeta{Name: "ledger", ResourceVersion: met}, Status: v1alpha1.ApplicationStatus{
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionObjectivesMet, Status: metav1.ConditionStatus(met), Message: met}}}}}
	}
	if r.publish(t.Context(), with("True"), with("False")); testutil.ToFloat64(r.metrics.objectives) != 1 {
		t.Error("met objectives are not 1")
	}
	if r.publish(t.Context(), with("False"), with("False")); testutil.ToFloat64(r.metrics.objectives) != 0 || events != 1 {
		t.Errorf("missed objectives are not 0, or were told %d times", events)
	}
	if r.publish(t.Context(), with("Unknown"), nil); testutil.CollectAndCount(r.metrics.objectives) != 0 {
		t.Error("objectives that were not measured have a value")
	}
}

func TestUnknownAvailabilityIsNotAnnouncedAsARecovery(t *testing.T) {
	var reasons []string
	r := &readiness{announce: func(_ context.Context, _ string, _ types.NamespacedName, _, reason, _ string) {
		reasons = append(reasons, reason)
	}}
	with := func(state v1alpha1.HealthState, available metav1.ConditionStatus) *v1alpha1.Application {
		return &v1alpha1.Application{Status: v1alpha1.ApplicationStatus{
			Health:     &v1alpha1.ApplicationHealth{State: state, Problems: []v1alpha1.HealthProblem{{State: state}}},
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionAvailable, Status: available}}}}
	}
	history := []*v1alpha1.Application{with(v1alpha1.HealthProgressing, metav1.ConditionFalse), with(v1alpha1.HealthUnavailable, metav1.ConditionFalse),
		with(v1alpha1.HealthUnknown, metav1.ConditionUnknown), with(v1alpha1.HealthDegraded, metav1.ConditionTrue), with(v1alpha1.HealthUnknown, metav1.ConditionTrue)}
	for i := range history[1:] {
		r.announceHealth(t.Context(), types.NamespacedName{}, history[i], history[i+1])
	}
	if want := []string{"Unavailable", "AvailabilityUnknown", "Available"}; !slices.Equal(reasons, want) {
		t.Errorf("the Events have the reasons %v, want %v", reasons, want)
	}
}
