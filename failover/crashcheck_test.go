package failover

import (
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAReplicaThatFailsItsCrashCheckIsNoTarget(t *testing.T) {
	for advisory, target := range map[bool]string{false: "south-1", true: "north-2"} {
		w := newWorld(t).steady()
		w.alter("north-2", func(o *Observed) {
			o.Checks = []CopyCheck{{Name: traits.CrashRecoveryCheck, Problem: "not compared", Advisory: advisory}}
		})
		healthy := Detection{Classes: map[string]Class{"north-2": Healthy, "south-1": Healthy}}
		if got, why := Choose(&w.s, healthy, w.app(), []*v1alpha1.Dataset{w.db()}); got.Cluster != target {
			t.Errorf("with Advisory = %t the target is %q (%s), want %s", advisory, got.Cluster, why, target)
		}
	}
}
