package fleetstate

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate/fleetstatetest"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAGrantNamesTheSyncSetOfItsOwnEpochOnly(t *testing.T) {
	for phase, want := range map[v1alpha1.DatasetPhase]int{
		v1alpha1.DatasetForming: 0, v1alpha1.DatasetFencing: 0, v1alpha1.DatasetPromoting: 0, v1alpha1.DatasetSteady: 2, v1alpha1.DatasetClosing: 2,
	} {
		d := fleetstatetest.Dataset(phase, "north-2", "north-1", 4)
		d.Status.SyncSetVersion = 9
		for cluster, grants := range Roles([]*v1alpha1.Dataset{d}, Terms{}) {
			if got, version := len(grants[0].GetSyncSet()), grants[0].GetSyncSetVersion(); got != want || (version == 9) != (want > 0) {
				t.Errorf("phase %q: the grant of %s names %d members at version %d, want %d members", phase, cluster, got, version, want)
			}
		}
	}
}

// A grant offers pledges to a primary only, and only when that is committed: whoever
// fences it later must know.
func TestAGrantOffersPledgesWhenThatIsCommitted(t *testing.T) {
	terms := Terms{
		Places:   []Place{{"north-1", "north", "192.0.2.1:7443"}, {"north-2", "north", "192.0.2.2:7443"}},
		Pledgers: func([]Place, *v1alpha1.Dataset) []string { return []string{"north-2"} },
	}
	for name, tc := range map[string]struct {
		failsafe bool
		terms    Terms
		want     []string
	}{
		"committed":                 {true, terms, []string{"north-2"}},
		"not committed":             {false, terms, nil},
		"by a hub that offers none": {true, Terms{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			d := fleetstatetest.Dataset(v1alpha1.DatasetSteady, "north-1", "", 3)
			d.Status.Failsafe = tc.failsafe
			table := Roles([]*v1alpha1.Dataset{d}, tc.terms)
			grant := table["north-1"][0]
			if got := grant.GetFailsafe().GetPledgers(); !slices.Equal(got, tc.want) {
				t.Errorf("pledgers %v, want %v", got, tc.want)
			}
			if tc.want != nil && grant.GetPeers()[0].GetAgentAddress() != "192.0.2.2:7443" {
				t.Errorf("the agent of %s is at %q", grant.GetPeers()[0].GetCluster(), grant.GetPeers()[0].GetAgentAddress())
			}
			for i, cluster := range []string{"north-1", "north-2", "south-1"} {
				if want := d.Spec.Members[i].Address; table[cluster][0].GetAddress() != want {
					t.Errorf("%s is told that its own copy is at %q, want %s", cluster, table[cluster][0].GetAddress(), want)
				}
			}
			if table["north-2"][0].GetFailsafe() != nil {
				t.Error("a replica is offered pledges")
			}
		})
	}
}

func TestRoles(t *testing.T) {
	none, replica, primary := agentv1.Role_ROLE_NONE, agentv1.Role_ROLE_REPLICA, agentv1.Role_ROLE_PRIMARY
	unopened := fleetstatetest.Dataset(v1alpha1.DatasetPromoting, "north-2", "north-1", 4)
	unopened.Status.CatchUp = &v1alpha1.CatchUp{Target: "north-2"}
	if got := Roles([]*v1alpha1.Dataset{unopened}, Terms{})["north-2"][0]; got.GetRole() != primary || got.GetPrimary() != "north-2" {
		t.Errorf("the target of a switchover is granted %v", got)
	}
	unopened.Spec.Members = append(unopened.Spec.Members[:1], unopened.Spec.Members[2])
	for cluster, want := range map[string]agentv1.Role{"north-1": none, "south-1": replica} {
		if got := Roles([]*v1alpha1.Dataset{unopened}, Terms{})[cluster][0]; got.GetRole() != want || got.GetPrimary() != "" {
			t.Errorf("before the target of a switchover is open %s is granted %v", cluster, got)
		}
	}
	for name, tc := range map[string]struct {
		dataset *v1alpha1.Dataset
		want    []agentv1.Role // north-1, north-2, south-1
		leader  string
	}{
		"a dataset that was never formed has no role": {fleetstatetest.Dataset(v1alpha1.DatasetForming, "", "", 0),
			[]agentv1.Role{none, none, none}, ""},
		"a steady one has a primary and replicas": {fleetstatetest.Dataset(v1alpha1.DatasetSteady, "north-1", "", 3),
			[]agentv1.Role{primary, replica, replica}, "north-1"},
		"a primary that is being closed keeps its role": {fleetstatetest.Dataset(v1alpha1.DatasetClosing, "north-1", "", 3),
			[]agentv1.Role{primary, replica, replica}, "north-1"},
		"while fencing nobody is primary and the old one has no role": {fleetstatetest.Dataset(v1alpha1.DatasetFencing, "north-2", "north-1", 4),
			[]agentv1.Role{none, replica, replica}, ""},
		"while promoting the coming primary has the role": {fleetstatetest.Dataset(v1alpha1.DatasetPromoting, "north-2", "north-1", 4),
			[]agentv1.Role{replica, primary, replica}, "north-2"},
		"a phase that is not known gives nothing": {fleetstatetest.Dataset("Later", "north-2", "north-1", 4),
			[]agentv1.Role{none, none, none}, ""},
		"a steady one without a primary, which is a mistake, gives nothing": {fleetstatetest.Dataset(v1alpha1.DatasetSteady, "", "", 4),
			[]agentv1.Role{none, none, none}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			table := Roles([]*v1alpha1.Dataset{tc.dataset}, Terms{})
			var got []agentv1.Role
			for _, c := range []string{"north-1", "north-2", "south-1"} {
				grant := table[c][0]
				got = append(got, grant.GetRole())
				if grant.GetPrimary() != tc.leader || grant.GetEpoch() != tc.dataset.Status.Epoch || len(grant.GetPeers()) != 2 {
					t.Errorf("grant of %s is %v", c, grant)
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
			if len(table) != 3 {
				t.Errorf("roles for %d clusters", len(table))
			}
		})
	}
}
