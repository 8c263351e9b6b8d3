package apiserver

import (
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func testOneMoveAtATime(t *testing.T, h *hub) {
	const (
		failover, switchover, drill = v1alpha1.ActionFailover, v1alpha1.ActionSwitchover, v1alpha1.ActionDrill
		other, same                 = v1alpha1.ReasonOtherRun, v1alpha1.ReasonSameOrder
	)
	person, engine := h.typed(t, h.admin()), h.typed(t, h.server.Loopback())
	for name, tc := range map[string]struct {
		first, second              v1alpha1.Action
		phase, want                string
		back, plan, named, instead bool
	}{
		"the opposite move":                     {first: switchover, second: switchover, back: true, want: other},
		"the same order":                        {first: failover, second: failover, want: same},
		"the same order of a plan":              {first: switchover, phase: "Waves", second: switchover, plan: true, want: same},
		"the same order after the end":          {first: switchover, phase: "Completed", second: switchover},
		"a drill during a move":                 {first: switchover, second: drill, want: other},
		"a move during a drill":                 {first: drill, phase: "Drilling", second: switchover},
		"a failover before any change":          {first: switchover, phase: "Preflight", second: failover},
		"a failover after a change":             {first: switchover, phase: "Closing", second: failover, want: other},
		"a failover when the journal is behind": {first: switchover, phase: "Preflight", named: true, second: failover, want: other},
		"a failover instead":                    {first: failover, phase: "Promoting", second: failover, instead: true},
	} {
		t.Run(name, func(t *testing.T) {
			first := testRun(strings.ReplaceAll(name, " ", "-"))
			first.Spec.Action, first.Spec.Requester = tc.first, "alice"
			if tc.plan {
				first.Spec.Plan, first.Spec.Application = "twice", v1alpha1.ApplicationReference{}
			}
			h.standing(t, first, fmt.Sprintf("phase: %q", tc.phase))
			second := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{GenerateName: "second-"}, Spec: first.Spec}
			second.Spec.Action = tc.second
			switch {
			case tc.back:
				second.Spec.From, second.Spec.To = first.Spec.To, first.Spec.From
			case tc.named:
				h.datasetNames(t, first)
			case tc.instead:
				second.Spec.InsteadOf = first.Name
			}
			err := person.Create(t.Context(), second)
			if tc.want == "" {
				succeeds(t, err)
				return
			}
			_, message := second.Spec.RefusedFor(first)
			if cause, _ := apierrors.StatusCause(err, metav1.CauseType(tc.want)); !apierrors.IsConflict(err) || cause.Message != first.Name || err.Error() != message {
				t.Fatalf("%#v, want a conflict for %s that says %q", err, tc.want, message)
			}
			succeeds(t, engine.Create(t.Context(), second))
		})
	}
}

func testOrderUnderItsOwnName(t *testing.T, h *hub) {
	const text = "{apiVersion: tripod.dev/v1alpha1, kind: RecoveryRun, metadata: {name: applied}, spec: {application: " +
		"{namespace: pay, name: applied}, action: Switchover, from: {cluster: north-1}, to: {}}}"
	runs := in(h.admin(), runsResource, "")
	apply(t, runs, text, "test")
	apply(t, runs, text, "test")
	if _, err := runs.Create(t.Context(), object(t, text), metav1.CreateOptions{}); !apierrors.IsAlreadyExists(err) {
		t.Errorf("created again: %v, want AlreadyExists", err)
	}
}

// BenchmarkOrder is the admission of an order whose rival is stored behind finished runs.
func BenchmarkOrder(b *testing.B) {
	h := startHub(b, nil)
	person, engine := h.typed(b, h.admin()), h.typed(b, h.server.Loopback())
	order := testRun("rival")
	succeeds(b, person.Create(b.Context(), order.DeepCopy()))
	order.Name = "again"
	made := 0
	for _, finished := range []int{0, 1000, 5000} {
		for ; made < finished; made++ {
			run := testRun(fmt.Sprint("finished-", made))
			succeeds(b, engine.Create(b.Context(), run))
			run.Status = journal()
			run.Status.Phase = v1alpha1.RunCompleted
			succeeds(b, h.server.Statuses().Update(b.Context(), run))
		}
		b.Run(fmt.Sprint(finished), func(b *testing.B) {
			for b.Loop() {
				if err := person.Create(b.Context(), order, client.DryRunAll); !apierrors.IsConflict(err) {
					b.Fatal(err)
				}
			}
		})
	}
}
