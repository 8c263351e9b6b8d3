package placement_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

func TestAMaintenanceMovesDividedReplicasWithoutADipInCapacity(t *testing.T) {
	for name, tc := range map[string]struct {
		policy                 *v1alpha1.Placement
		normal, surge, drained map[string]int32
	}{
		"by weight": {policy(divide), map[string]int32{"n1": 2, "n2": 2, "s1": 2}, map[string]int32{"n1": 2, "n2": 3, "s1": 3},
			map[string]int32{"n1": 0, "n2": 3, "s1": 3}},
		"the maintenance is the loss that is survived": {policy(divide, survive(1)),
			map[string]int32{"n1": 3, "n2": 3, "s1": 3}, map[string]int32{"n1": 3, "n2": 3, "s1": 3}, map[string]int32{"n1": 0, "n2": 3, "s1": 3}},
	} {
		var last placement.Previous
		for _, step := range []struct {
			stage v1alpha1.MaintenanceStage
			want  map[string]int32
		}{{"", tc.normal}, {v1alpha1.MaintenanceDraining, tc.surge}, {v1alpha1.MaintenanceStoppingWorkloads, tc.drained},
			{v1alpha1.MaintenanceDrained, tc.drained}, {v1alpha1.MaintenanceRestoring, tc.surge}, {"", tc.normal}} {
			d := placement.Schedule(placement.Snapshot{Placement: tc.policy, Templates: []placement.Template{deployment("api", 6)}, Previous: last,
				Clusters: edited(0, func(c *placement.Cluster) { c.Maintenance = step.stage })})
			if diff := cmp.Diff(step.want, shares(d)); diff != "" || d.NotDrained != "" {
				t.Errorf("%s, in stage %q: %s %s", name, step.stage, d.NotDrained, diff)
			}
			last.Shares = d.Shares
		}
	}
}

func TestReplicasThatCannotMoveStayDuringAMaintenance(t *testing.T) {
	stateful := deployment("queue", 3)
	stateful.Ref.Kind = "StatefulSet"
	for name, s := range map[string]placement.Snapshot{
		"a StatefulSet":    {Placement: policy(divide), Templates: []placement.Template{stateful}},
		"no other cluster": {Placement: policy(divide, weights(map[string]int32{"n2": 0, "s1": 0})), Templates: []placement.Template{deployment("api", 3)}},
		"no capacity":      {Placement: policy(byCapacity), Templates: []placement.Template{deployment("api", 20)}},
	} {
		s.Clusters = edited(0, func(c *placement.Cluster) { c.Maintenance = v1alpha1.MaintenanceDrained })
		if d := placement.Schedule(s); shares(d)["n1"] == 0 || d.NotDrained == "" {
			t.Errorf("%s: %v, not drained because %q", name, shares(d), d.NotDrained)
		}
	}
}
