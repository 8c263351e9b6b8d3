package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestTheEvidenceHasEachPersonsCommentAndTheLossInWords(t *testing.T) {
	for _, plan := range []bool{false, true} {
		for decision, want := range map[v1alpha1.Decision]string{
			v1alpha1.DecisionApprove: "; the approver accepts the possible loss of recent writes, shown as ",
			v1alpha1.DecisionReject:  "the user rejected the run; ",
		} {
			w := newWorld(t).steady()
			w.lose("north-2")
			w.pass(2*time.Minute, "north-2")
			w.turn()
			if plan {
				w.app().Spec.Failover.AcrossRegions = v1alpha1.FailoverManual
			}
			w.lose("north-1", "north-2")
			if plan {
				run := &v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionFailover, From: v1alpha1.Place{Center: "north-1"}, Requester: "bob"}}
				run.Name, run.CreationTimestamp.Time = "city", w.s.Now
				w.stamp(run)
				w.s.Runs = append(w.s.Runs, run)
			}
			w.turns(3)
			w.approve("alice", v1alpha1.UnknownLossSeconds)
			w.s.Approvals[0].Spec.Decision, w.s.Approvals[0].Spec.Comment = decision, "the city\nis dark"
			for range 10 {
				w.pass(100*time.Millisecond, "north-1", "north-2")
				w.turn()
			}
			hers := slices.DeleteFunc(slices.Clone(w.notes), func(n Note) bool { return n.Subject != "alice" })
			if len(hers) != 1 || !strings.Contains(hers[0].Text, want) || !strings.HasSuffix(hers[0].Text, `comment: "the city\nis dark"`) {
				t.Errorf("%s (of a plan's run: %t) is noted as %+v", decision, plan, hers)
			}
			if i := slices.IndexFunc(w.notes, func(n Note) bool { return strings.Contains(n.Text, "{") }); i >= 0 {
				t.Errorf("the evidence prints a struct: %s", w.notes[i].Text)
			}
		}
	}
}
