package apiserver

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func testMaintenances(t *testing.T, h *hub) {
	bindings := in(h.admin(), schema.GroupVersionResource{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "clusterrolebindings"}, "")
	for group, role := range map[string]string{"shift-approvers": RoleApprover, "shift-operators": RoleOperator} {
		apply(t, bindings,
			fmt.Sprintf("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: %s}, roleRef: "+
				"{kind: ClusterRole, name: '%s'}, subjects: [{kind: Group, name: %[1]s}]}", group, role), "test")
	}
	start := func(name string, from, to v1alpha1.Place) error {
		return h.typed(t, h.as("day", "shift-operators")).Create(t.Context(),
			&v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionMaintenance, From: from, To: to}})
	}
	end := func(user, group string) error {
		return h.typed(t, h.as(user, group)).Create(t.Context(),
			&v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{GenerateName: "end-"},
				Spec: v1alpha1.ApprovalSpec{Run: "works", Step: v1alpha1.StepEnd, Decision: v1alpha1.DecisionApprove}})
	}
	north, south, region := v1alpha1.Place{Center: "north-1"}, v1alpha1.Place{Cluster: "south-1"}, v1alpha1.Place{Region: "north"}
	eventually(t, "an operator may start a maintenance", func(context.Context) string {
		if err := start("works", north, north); err != nil {
			return err.Error()
		}
		return ""
	})
	for _, err := range []error{start("no-target", north, v1alpha1.Place{}), start("region", region, region)} {
		if !apierrors.IsInvalid(err) {
			t.Errorf("%v, want an invalid run", err)
		}
	}
	h.comesTo(t, "works", "phase: Drained, maintenance: {}")
	if err := start("second", south, south); !apierrors.IsConflict(err) || !strings.Contains(err.Error(), "tripodctl maintenance end north-1") {
		t.Errorf("a second maintenance: %v", err)
	}
	if err := end("anna", "shift-approvers"); !apierrors.IsForbidden(err) {
		t.Errorf("an approver ends the maintenance: %v", err)
	}
	succeeds(t, end("day", "shift-operators"))
	succeeds(t, end("night", "shift-operators"))
	h.comesTo(t, "works", "phase: Completed")
	if err := end("night", "shift-operators"); !apierrors.IsConflict(err) {
		t.Errorf("the end of a completed maintenance: %v", err)
	}
}
