package cli

import (
	"errors"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func TestAWordIsForTheRunThatWasRead(t *testing.T) {
	for line, phase := range map[string]v1alpha1.RunPhase{"approve first": v1alpha1.RunAwaitingApproval, "attest first --powered-off north-1": v1alpha1.RunFencing,
		"run pause first": v1alpha1.RunFencing, "run resume first": v1alpha1.RunPaused, "run retry first": v1alpha1.RunPaused,
		"run abort first": v1alpha1.RunPaused} {
		h := newLedgerHub(t, phase)
		h.watched = func(_ *watch.Event, run *v1alpha1.RecoveryRun) { run.Status.Phase = v1alpha1.RunAborted }
		var want error
		if line == "run retry first" { // it waits for the run, which is aborted
			want = exit.ErrNotReady
		}
		if _, _, err := h.enter(t, strings.Fields(line)...); !errors.Is(err, want) {
			t.Fatalf("%s: got %v, want %v", line, err, want)
		}
		if uid := h.created[0].(*v1alpha1.Approval).Spec.RunUID; uid != h.first.UID {
			t.Errorf("%s is for %q, want %q", line, uid, h.first.UID)
		}
	}
}

func TestRetryReportsTheResultOfTheNewAttempt(t *testing.T) {
	failed := v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunPaused, ResumePhase: v1alpha1.RunWaves, Reason: v1alpha1.ReasonSomeFailed,
		Applications: []v1alpha1.RunApplication{{State: v1alpha1.ApplicationFailed}}}
	for name, tc := range map[string]struct {
		result  v1alpha1.RecoveryRunStatus
		applied bool
		want    error
		waits   bool
	}{
		"it succeeds":                   {result: v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunCompleted}, applied: true},
		"it fails again":                {result: failed, applied: true, want: exit.ErrNotReady},
		"the engine has not applied it": {result: failed, want: exit.ErrNotReady, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newLedgerHub(t, v1alpha1.RunWaves)
			h.first.Spec.Application, h.first.Spec.Plan, h.first.Status = v1alpha1.ApplicationReference{}, "city", failed
			if err := h.Update(t.Context(), h.first); err != nil {
				t.Fatal(err)
			}
			h.watched = func(_ *watch.Event, run *v1alpha1.RecoveryRun) {
				if run.Status = tc.result; tc.applied {
					run.Status.Orders = []v1alpha1.RunOrder{{Approval: h.created[0].GetName()}}
				}
			}
			began := time.Now()
			if _, _, err := h.enter(t, "run", "retry", "first", "--timeout", "3s"); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
			if tc.waits && time.Since(began) < 3*time.Second {
				t.Error("the previous attempt's failure ended the wait")
			}
		})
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
		if out, _, err := h.enter(t, "run", "first", "-w"); exit.Code(err) != exit.CodeUnknown || !strings.Contains(err.Error(), "was deleted") {
			t.Errorf("%s: %q, %v", name, out, err)
		}
	}
}
