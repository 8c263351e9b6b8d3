package controller

import (
	"context"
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
