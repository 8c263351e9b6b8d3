package failover

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestObjectivesAreComparedWithWhatWasMeasured(t *testing.T) {
	w := newWorld(t).steady()
	judged := func(rto int32, rpo *int32, want string) {
		t.Helper()
		w.app().Spec.Objectives = v1alpha1.Objectives{RTOSeconds: rto, RPOSeconds: rpo}
		w.turn()
		got := ""
		if c := meta.FindStatusCondition(w.app().Status.Conditions, v1alpha1.ConditionObjectivesMet); c != nil {
			got = string(c.Status) + " " + c.Reason
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	judged(0, new(int32(0)), "True Met")
	judged(60, nil, "Unknown NotMeasured")

	w.lose("north-1")
	w.turns(6)
	judged(60, nil, "True Met")
	judged(1, nil, "False RTOMissed")

	remote := w.s.Observed[Copy{Dataset: ledger, Cluster: "south-1"}]
	remote.Age, remote.LagSeconds = 0, new(int64(10))
	w.s.Observed[Copy{Dataset: ledger, Cluster: "south-1"}] = remote
	judged(60, new(int32(10)), "True Met")
	judged(60, new(int32(9)), "False RPOAtRisk")
	*remote.LagSeconds = 0
	judged(60, new(int32(0)), "False RPOAtRisk")
	remote.LagSeconds, remote.Held = nil, new(8500*time.Millisecond) // as of a volume
	w.s.Observed[Copy{Dataset: ledger, Cluster: "south-1"}] = remote
	judged(60, new(int32(9)), "True Met")
	judged(60, new(int32(8)), "False RPOAtRisk")

	w.run().Status.Loss = &v1alpha1.LossEstimate{Possible: true, Seconds: 300}
	w.run().Status.Datasets[0].LossSeconds = new(int64(20))
	judged(60, new(int32(20)), "True Met")
	judged(60, new(int32(19)), "False RPOMissed")
	judged(0, nil, "")
}

func TestANameSaysWhetherItLeadsAnywhere(t *testing.T) {
	w := newWorld(t).steady()
	epoch := w.name().Status.Epoch
	w.name().Status.Conditions = nil // as a release has left it
	if w.turn(); !meta.IsStatusConditionTrue(w.name().Status.Conditions, v1alpha1.ConditionReady) || w.name().Status.Epoch != epoch {
		t.Errorf("want Ready at epoch %d: %+v", epoch, w.name().Status)
	}
	meta.SetStatusCondition(&w.name().Status.Conditions,
		metav1.Condition{Type: v1alpha1.ConditionSwitched, Status: metav1.ConditionFalse, Reason: "UnknownDriver"})
	if w.turn(); w.name().Status.Conditions[0].Reason != "UnknownDriver" {
		t.Errorf("with a driver that does not exist: %+v", w.name().Status)
	}
	w.name().Status.Conditions, w.name().Spec.Endpoints = nil, w.name().Spec.Endpoints[1:]
	if w.turn(); !meta.IsStatusConditionFalse(w.name().Status.Conditions, v1alpha1.ConditionReady) {
		t.Errorf("without an endpoint at the primary: %+v", w.name().Status)
	}
}
