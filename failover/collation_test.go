package failover

import (
	"strings"
	"testing"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAReplicaWithOtherCollationsIsNoTarget(t *testing.T) {
	for name, tc := range map[string]struct {
		check  CopyCheck
		target string
	}{
		"a failed check rules it out": {CopyCheck{Name: replicas.CheckCollation, Problem: "version 2.41", Advisory: false}, "south-1"},
		"a warning does not":          {CopyCheck{Name: replicas.CheckCollation, Problem: "version 2.41", Advisory: true}, "north-2"},
		"a pending check does not":    {CopyCheck{Name: replicas.CheckCollationPending, Problem: "not checked", Advisory: false}, "north-2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady()
			w.alter("north-2", func(o *Observed) { o.Checks = []CopyCheck{tc.check} })
			healthy := Detection{Classes: map[string]Class{"north-2": Healthy, "south-1": Healthy}}
			if got, why := Choose(&w.s, healthy, w.app(), []*v1alpha1.Dataset{w.db()}); got.Cluster != tc.target {
				t.Errorf("the target is %q (%s), want %s", got.Cluster, why, tc.target)
			}
		})
	}
}

func TestARolloutHaltsAtTheFirstReplicaWithOtherCollations(t *testing.T) {
	const whole = "RESTART south-1, RESTART north-2, CLOSE north-1, RESTART north-1"
	for name, tc := range map[string]struct {
		check        CopyCheck
		afterRestart bool
		deeds        string
	}{
		"the new image fails the check":     {CopyCheck{Name: replicas.CheckCollation, Problem: "version 2.41", Advisory: false}, true, "RESTART south-1"},
		"the new image is not checked yet":  {CopyCheck{Name: replicas.CheckCollationPending, Problem: "not checked", Advisory: false}, true, "RESTART south-1"},
		"the difference is accepted":        {CopyCheck{Name: replicas.CheckCollation, Problem: "version 2.41", Advisory: true}, true, whole},
		"the new image removes the failure": {CopyCheck{Name: replicas.CheckCollation, Problem: "version 2.41", Advisory: false}, false, whole},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRolling(newWorld(t))
			r.checks = func(cluster string) []CopyCheck {
				if cluster == "south-1" && r.outdated[cluster] != tc.afterRestart {
					return []CopyCheck{tc.check}
				}
				return nil
			}
			if got := r.play(); got != tc.deeds {
				t.Errorf("the rollout did %q, want %q", got, tc.deeds)
			}
			if !strings.Contains(tc.deeds, "north-2") {
				r.lacks(v1alpha1.ConditionUpToDate, "halted until the replica in cluster south-1 passes the collation check. That replica reports: "+tc.check.Problem)
			}
		})
	}
}
