package cli

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// refuses has admission or the engine answer each order as it answers spec beside the first run.
func (h *ledgerHub) refuses(by string, spec v1alpha1.RecoveryRunSpec) (message string) {
	reason, message := spec.RefusedFor(h.first)
	h.verdict = v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunAborted, Reason: reason, Message: message, ConflictingRun: h.first.Name}
	if by == "admission" {
		h.refusal = &apierrors.StatusError{ErrStatus: metav1.Status{Reason: metav1.StatusReasonConflict, Message: message,
			Details: &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: metav1.CauseType(reason), Message: h.first.Name}}}}}
	}
	return message
}

var secondOrders = map[string][]string{
	"admission":  {"switchover pay/ledger --to north-2", "failover pay/ledger", "drill pay/ledger", "switchover pay/ledger --to north-1", "failback pay/ledger"},
	"the engine": {"switchover pay/ledger --to north-2", "failover pay/ledger"},
}

func TestTheSameOrderFollowsTheFirstRun(t *testing.T) {
	for by, lines := range secondOrders {
		for _, line := range lines {
			h := newLedgerHub(t, v1alpha1.RunCompleted)
			h.refuses(by, h.first.Spec)
			out, notes, err := h.enter(t, strings.Fields(line)...)
			if err != nil || !strings.Contains(out, "run first\n") || !strings.Contains(out, "Completed") || !strings.Contains(notes, "the same request") {
				t.Errorf("%s, answered by %s: %q, %q, %v", line, by, out, notes, err)
			}
			if out, _, err := h.enter(t, strings.Fields(line+" --detach")...); err != nil || out != "run first\n" {
				t.Errorf("%s --detach, answered by %s: %q, %v", line, by, out, err)
			}
		}
	}
}

func TestAnOrderBesideAnotherMoveIsNotMoved(t *testing.T) {
	for by, lines := range secondOrders {
		for _, line := range lines {
			for _, flag := range []string{"", " --detach"} {
				h := newLedgerHub(t, v1alpha1.RunFencing)
				message := h.refuses(by, v1alpha1.RecoveryRunSpec{})
				if _, notes, err := h.enter(t, strings.Fields(line+flag)...); !errors.Is(err, exit.ErrNotReady) || !strings.Contains(notes, message) {
					t.Errorf("%s, answered by %s: %q, %v", line+flag, by, notes, err)
				}
			}
		}
	}
}

func TestAnOrderThatLeadsNowhereMakesNoRun(t *testing.T) {
	for line, want := range map[string]string{
		"failover pay/ledger --to nroth-2":         "clusters that have a replica: north-1, north-2",
		"switchover pay/ledger --to north-1":       "active in cluster north-1 already",
		"drill pay/ledger --in nroth-2":            "clusters that have a replica: north-1, north-2",
		"failover pay/ledger --plan nothere":       "get the plan nothere",
		"drill pay/ledger --plan nothere":          "get the plan nothere",
		"failover pay/ledger --instead-of nothere": "cannot get the run nothere",
		"failover pay/Ledger":                      "lower-case",
		"failover --from-center nroth-1":           "no cluster is in nroth-1",
		"switchover --plan city":                   "the data center or region to evacuate",
		"failover pay/ledger --from-region north":  "Specify only one of them",
		"failover pay/ledger -o yaml":              "unknown output format",
		"failover pay/ledger --timeout -1s":        "above 0",
		"switchover pay/ledger --pause-limit 0s":   "whole seconds",
		"switchover pay/ledger --pause-limit 1.5s": "whole seconds",
		"switchover pay/ledger --pause-limit 2h":   "whole seconds",
		"approve first resmue":                     `not waiting for an approval of step "resmue"`,
		"failback pay/ledger":                      "in its home cluster",
	} {
		h := newLedgerHub(t, v1alpha1.RunCompleted)
		if _, _, err := h.enter(t, strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), want) || len(h.created) > 0 {
			t.Errorf("%s made %d runs: %v, want %q", line, len(h.created), err, want)
		}
	}
}

func TestADetachedOrderStandsWithoutTheEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newLedgerHub(t, v1alpha1.RunCompleted)
		h.verdict.Phase = v1alpha1.RunPending
		if out, _, err := h.enter(t, "switchover", "pay/ledger", "--detach"); err != nil || !strings.HasPrefix(out, "run pay.ledger.ordered-") {
			t.Errorf("%q, %v", out, err)
		}
	})
}
