package failover

import (
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAReplicaThatItsGuardWouldNotPromoteIsNoTarget(t *testing.T) {
	for check, target := range map[CopyCheck]string{
		{Name: traits.CrashRecoveryCheck, Problem: "not compared"}:                 "south-1",
		{Name: traits.CrashRecoveryCheck, Problem: "not compared", Advisory: true}: "north-2",
		{Name: traits.MissingTransactionsCheck, Problem: "the position went back"}: "south-1",
	} {
		w := newWorld(t).steady()
		w.alter("north-2", func(o *Observed) { o.Checks = []CopyCheck{check} })
		healthy := Detection{Classes: map[string]Class{"north-2": Healthy, "south-1": Healthy}}
		if got, why := Choose(&w.s, healthy, w.app(), []*v1alpha1.Dataset{w.db()}); got.Cluster != target {
			t.Errorf("with %+v the target is %q (%s), want %s", check, got.Cluster, why, target)
		}
	}
}
