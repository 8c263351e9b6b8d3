package apps

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func TestAppsSaysWhyAnApplicationIsNotReady(t *testing.T) {
	app := func(name string, ready metav1.ConditionStatus) v1alpha1.Application {
		return v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}, Status: v1alpha1.ApplicationStatus{Conditions: []metav1.Condition{
			{Type: v1alpha1.ConditionAvailable, Status: metav1.ConditionTrue},
			{Type: v1alpha1.ConditionReady, Status: ready, Message: "tripodctl hold north-2 --clear"}}}}
	}
	var table, notes strings.Builder
	err := printApps(&table, &notes, []v1alpha1.Application{app("ledger", metav1.ConditionFalse), app("shop", metav1.ConditionTrue)}, false, false)
	if exit.Code(err) != exit.CodeNotReady || strings.Count(table.String(), "\n") != 3 ||
		notes.String() != "application pay/ledger is not Ready: tripodctl hold north-2 --clear\n" {
		t.Errorf("%q, %q, %v", table.String(), notes.String(), err)
	}
}
