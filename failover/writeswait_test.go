package failover

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// What a primary left open about its answers is told while it serves, and in the account
// of the failover that took its role.
func TestProtectionSaysWhoseWritesDoNotWait(t *testing.T) {
	for name, tc := range map[string]struct {
		answers   *Answers
		waits     metav1.ConditionStatus
		protected metav1.ConditionStatus
		says      string
	}{
		"nothing can end a wait early": {&Answers{Enforced: true}, metav1.ConditionTrue, metav1.ConditionTrue, ""},
		"a role does not wait":         {&Answers{Lowered: []string{"role ledger"}}, metav1.ConditionFalse, metav1.ConditionFalse, "role ledger"},
		"some waits were cancelled":    {&Answers{Early: 7}, metav1.ConditionFalse, metav1.ConditionTrue, "7 writes"},
		"they could be":                {&Answers{Reason: "planted"}, metav1.ConditionFalse, metav1.ConditionTrue, "here: planted"},
		"nobody counts them":           {nil, metav1.ConditionUnknown, metav1.ConditionTrue, "does not report"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady()
			o := w.s.Observed[Copy{Dataset: ledger, Cluster: "north-1"}]
			o.Answers = tc.answers
			w.s.Observed[Copy{Dataset: ledger, Cluster: "north-1"}] = o
			w.turn()
			conditions := w.db().Status.Conditions
			waits, protected := meta.FindStatusCondition(conditions, v1alpha1.ConditionWritesWait), meta.FindStatusCondition(conditions, v1alpha1.ConditionProtected)
			if waits.Status != tc.waits || protected.Status != tc.protected {
				t.Errorf("writes wait: %s, protected: %s; want %s and %s", waits.Status, protected.Status, tc.waits, tc.protected)
			}
			if !strings.Contains(waits.Message, tc.says) || !strings.Contains(protected.Message, tc.says) {
				t.Errorf("%q is not in %q and %q", tc.says, waits.Message, protected.Message)
			}
			w.lose("north-1")
			w.turns(12)
			if rpo := w.run().Status.Measured.RPO; (rpo == "0") != (tc.says == "") || !strings.Contains(rpo, tc.says) {
				t.Errorf("the run says %q of what was lost", rpo)
			}
		})
	}
}
