package failover

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// wantHazard requires that Protected is False for a reason, or True if the reason is empty.
func (w *world) wantHazard(reason string) {
	w.t.Helper()
	c := meta.FindStatusCondition(w.db().Status.Conditions, v1alpha1.ConditionProtected)
	if (c.Status == metav1.ConditionTrue) != (reason == "") || reason != "" && c.Reason != reason {
		w.t.Errorf("Protected is %+v, want the reason %q", c, reason)
	}
}

func (w *world) reportCheck(cluster string, check CopyCheck) {
	w.alter(cluster, func(o *Observed) { o.Checks = []CopyCheck{check} })
	w.beats(1)
}

func TestAFailedSafetyCheckWithdrawsProtectedUntilItPasses(t *testing.T) {
	for _, protection := range []v1alpha1.Protection{v1alpha1.ZeroLoss, v1alpha1.Asynchronous} {
		for _, cluster := range []string{"north-1", "south-1"} {
			w := newWorld(t).steady()
			w.db().Spec.Protection = protection
			w.reportCheck(cluster, CopyCheck{Name: "Certificate", Problem: "planted"})
			w.wantHazard("")
			w.reportCheck(cluster, CopyCheck{Name: traits.DataSafetyCheck, Problem: "planted", Advisory: true})
			w.wantHazard("SafetyCheckFailed")
			w.reportCheck(cluster, CopyCheck{Name: traits.DataSafetyCheck})
			w.wantHazard("")
		}
	}
}

func TestProtectedIsFalseWhileASynchronousStandbyCannotBePromoted(t *testing.T) {
	for _, check := range []string{traits.MissingTransactionsCheck, traits.CrashRecoveryCheck} {
		w := newWorld(t).steady()
		w.reportCheck("south-1", CopyCheck{Name: check, Problem: "planted"})
		w.wantHazard("")
		w.reportCheck("north-2", CopyCheck{Name: check, Problem: "planted"})
		w.wantHazard("SafetyCheckFailed")
		w.reportCheck("north-2", CopyCheck{Name: check})
		w.wantHazard("")
	}
	w := newWorld(t).steady()
	w.db().Status.Verification = &v1alpha1.VerificationStatus{
		Replicas: []v1alpha1.ReplicaVerification{{Cluster: "north-2", Result: v1alpha1.VerificationDifferent}}}
	w.beats(1)
	w.wantHazard("SafetyCheckFailed")
}

func TestProtectedIsFalseWhileACellHasMisplacedRows(t *testing.T) {
	w := newWorld(t).steady()
	app := w.s.Applications[0]
	k := &v1alpha1.KeySpace{ObjectMeta: metav1.ObjectMeta{Namespace: app.Namespace, Name: "accounts"}}
	for cell, reason := range map[string]string{"another": "", app.Name: "SafetyCheckFailed"} {
		k.Status.Findings = []v1alpha1.SchemaFinding{{Cell: cell, Rule: string(cellcommand.RuleMisplacedRows)}}
		w.s.KeySpaces = []*v1alpha1.KeySpace{k.DeepCopy()}
		w.beats(1)
		w.wantHazard(reason)
	}
}

func TestSilenceDoesNotRepairAFailedSafetyCheck(t *testing.T) {
	w := newWorld(t).steady()
	w.reportCheck("south-1", CopyCheck{Name: traits.DataSafetyCheck, Problem: "planted"})
	w.pass(time.Minute, "south-1")
	w.turn()
	w.wantHazard("SafetyCheckFailed")
	clear(w.s.Observed) // A new leader has no observations.
	w.turn()
	w.wantHazard("SafetyCheckFailed")
}

func TestAFailedSafetyCheckDelaysNoFailover(t *testing.T) {
	w := newWorld(t).steady()
	for _, cluster := range []string{"north-1", "north-2"} {
		w.reportCheck(cluster, CopyCheck{Name: traits.DataSafetyCheck, Problem: "planted", Advisory: true})
	}
	w.lose("north-1")
	w.turns(12)
	if st := w.db().Status; st.Primary != "north-2" || w.run().Status.Phase != v1alpha1.RunCompleted {
		t.Errorf("the primary is %s, and the run is %+v", st.Primary, w.run().Status)
	}
}

func TestProtectedIsFalseUntilAnAttestedPrimaryIsFenced(t *testing.T) {
	w := newWorld(t).steady()
	w.db().Spec.Protection = v1alpha1.Asynchronous
	w.unguard()
	w.order("north-2")
	w.lies(map[Verb]bool{VerbFence: true})
	w.goOn()
	w.attest("cleo", "north-1")
	w.attest("ben", "north-1")
	w.approve("ben", 600)
	for range 5 {
		w.goOn("north-1")
	}
	if st := w.db().Status; st.Primary != "north-2" || st.FenceProof != v1alpha1.FenceAttested {
		t.Fatalf("the dataset is %+v, and the run is %+v", st, w.run().Status)
	}
	w.wantHazard("FormerPrimaryNotFenced")
	st := &w.db().Status // A later move replaces the record of the attestation.
	st.PreviousPrimary, st.FenceProof = "south-1", v1alpha1.FenceAcknowledged
	w.goOn("north-1")
	w.wantHazard("FormerPrimaryNotFenced")
	w.alter("north-1", func(o *Observed) { o.Age = 0 }) // The cluster returns with its primary running.
	w.beats(1)
	w.wantHazard("SecondPrimary")
	w.alter("north-1", func(o *Observed) { o.Role, o.State, o.Epoch = v1alpha1.RoleNone, v1alpha1.StateFenced, 2 })
	w.beats(1)
	w.wantHazard("")
}

func TestProtectedIsFalseWhileTheStorageFenceOmitsANode(t *testing.T) {
	w := onMetroPair(t, nil)
	w.alter("north-1", func(o *Observed) { o.NodeAddresses = []string{"10.1.0.1", "10.1.1.1", "fd00::1"} })
	for _, step := range []struct {
		cidrs  []string
		reason string
	}{{nil, ""}, {[]string{"10.1.0.0/24"}, "SafetyCheckFailed"}, {[]string{"10.1.0.0/24", "10.1.1.1/32"}, ""}} {
		w.alter("north-2", func(o *Observed) { o.FenceCIDRs = step.cidrs })
		w.beats(1)
		w.wantHazard(step.reason)
	}
}
