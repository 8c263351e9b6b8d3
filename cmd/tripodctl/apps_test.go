package main

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAppsSaysWhyAnApplicationIsNotReady(t *testing.T) {
	app := func(name string, ready metav1.ConditionStatus) v1alpha1.Application {
		return v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}, Status: v1alpha1.ApplicationStatus{Conditions: []metav1.Condition{
			{Type: v1alpha1.ConditionAvailable, Status: metav1.ConditionTrue},
			{Type: v1alpha1.ConditionReady, Status: ready, Message: "tripodctl hold north-2 --clear"}}}}
	}
	var table, notes strings.Builder
	err := printApps(&table, &notes, []v1alpha1.Application{app("ledger", metav1.ConditionFalse), app("shop", metav1.ConditionTrue)})
	if exitCode(err) != exitNotReady || strings.Count(table.String(), "\n") != 3 || notes.String() != "pay/ledger is not Ready: tripodctl hold north-2 --clear\n" {
		t.Errorf("%q, %q, %v", table.String(), notes.String(), err)
	}
}

func TestPreflightSaysNotReadyThoughEveryCheckPasses(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "shop"}, Status: v1alpha1.ApplicationStatus{
		Preflight:  []v1alpha1.PreflightCheck{{Result: v1alpha1.PreflightPassed}},
		Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Message: "the policy is Manual"}}}}
	if err := h.Create(t.Context(), app); err != nil {
		t.Fatal(err)
	}
	if _, notes, err := h.enter(t, "preflight", "pay/shop"); err != nil || notes != "pay/shop is not Ready: the policy is Manual\n" {
		t.Errorf("%q, %v", notes, err)
	}
}
