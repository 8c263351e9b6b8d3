package main

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAWordIsForTheRunThatWasRead(t *testing.T) {
	for line, phase := range map[string]v1alpha1.RunPhase{"approve first": v1alpha1.RunAwaitingApproval, "attest first --powered-off north-1": v1alpha1.RunFencing,
		"run pause first": v1alpha1.RunFencing, "run resume first": v1alpha1.RunPaused, "run retry first": v1alpha1.RunPaused, "run abort first": v1alpha1.RunPaused} {
		h := newLedgerHub(t, phase)
		h.watched = func(_ *watch.Event, run *v1alpha1.RecoveryRun) { run.Status.Phase = v1alpha1.RunAborted }
		if _, _, err := h.enter(t, strings.Fields(line)...); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if uid := h.created[0].(*v1alpha1.Approval).Spec.RunUID; uid != h.first.UID {
			t.Errorf("%s is for %q, want %q", line, uid, h.first.UID)
		}
	}
}

func TestARunThatIsOrderedAgainHasNoParent(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunAborted)
	if _, _, err := h.enter(t, "run", "retry", "first"); err != nil {
		t.Fatal(err)
	}
	if spec := h.created[0].(*v1alpha1.RecoveryRun).Spec; spec.Parent != "" || spec.ParentUID != "" {
		t.Errorf("ordered again: %+v", spec)
	}
}

func TestFollowingEndsWithTheDeletionOfTheRun(t *testing.T) {
	for name, watched := range map[string]func(*watch.Event, *v1alpha1.RecoveryRun){
		"the watch tells the deletion": func(e *watch.Event, _ *v1alpha1.RecoveryRun) { e.Type = watch.Deleted },
		"another run has the name": func(_ *watch.Event, run *v1alpha1.RecoveryRun) {
			run.UID, run.Status.Phase = "another", v1alpha1.RunCompleted
		},
	} {
		h := newLedgerHub(t, v1alpha1.RunPreflight)
		h.watched = watched
		if out, _, err := h.enter(t, "run", "first", "-w"); exitCode(err) != exitUnknown || !strings.Contains(err.Error(), "was deleted") {
			t.Errorf("%s: %q, %v", name, out, err)
		}
	}
}
