package guard

import (
	"errors"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func recoveredProof(role agentv1.Role, epoch int64) *agentv1.Proof {
	return &agentv1.Proof{Incarnation: 2, Revision: 1, RemainingMillis: 5000,
		Role: &agentv1.RoleGrant{Role: role, Epoch: epoch, Primary: "south-1", PrimaryAddress: "10.0.0.3:5432", SyncSet: []string{"south-1"}}}
}

func TestRecoveredHubRevokesThePrimaryRoleAtAnyEpoch(t *testing.T) {
	for name, tt := range map[string]struct {
		proof              *agentv1.Proof
		commandFirst, kill bool
	}{
		"the epoch is lower":               {proof: recoveredProof(asReplica, 2), kill: true},
		"the epoch is equal":               {proof: recoveredProof(asNone, 3), kill: true},
		"a command arrives before a proof": {proof: recoveredProof(asReplica, 3), commandFirst: true, kill: true},
		"the hub confirms the primary":     {proof: recoveredProof(asPrimary, 3)},
	} {
		t.Run(name, func(t *testing.T) {
			c, old := NewCore(Memory{}, margin), proofOf(asPrimary, 3, 9, time.Minute)
			c.SetMode(primary)
			c.Learn(0, old)
			if tt.commandFirst {
				c.Admit(&agentv1.GuardCommand{Incarnation: 2, Epoch: 3}, 0)
			}
			changed, _ := c.Learn(0, tt.proof)
			if _, err := c.Learn(0, old); !errors.Is(err, ErrOlder) {
				t.Errorf("the previous hub's proof returned %v", err)
			}
			if kill, _ := c.Check(0); kill != tt.kill || !changed || c.Memory().Epoch != 3 {
				t.Errorf("kill=%v changed=%v memory=%+v", kill, changed, c.Memory())
			}
		})
	}
}

// The hub waits for the version, also if the standby has missed the sets in between.
func TestStandbyStoresANewVersionOfTheSameSyncSet(t *testing.T) {
	c := NewCore(Memory{Standby: true}, margin)
	for _, version := range []int64{1, 3} {
		proof := recoveredProof(asReplica, 2)
		proof.Role.SyncSetVersion = version
		if changed, err := c.Learn(0, proof); !changed || err != nil || c.Memory().Known.Version != version {
			t.Errorf("after version %d, the memory has %+v (changed: %t, error: %v)", version, c.Memory().Known, changed, err)
		}
	}
}

// With the southern sync set, the driver would take the standby's commits for unacknowledged ones and rewind them.
func TestStandbyIgnoresTheSyncSetOfAnotherPrimaryAtItsEpoch(t *testing.T) {
	for _, known := range []Known{{}, {Epoch: 2, Primary: "north-1"}} {
		c := NewCore(Memory{Incarnation: 1, Epoch: 2, Standby: true, Follows: "10.0.0.1:5432", Known: known}, margin)
		c.Learn(0, recoveredProof(asReplica, 2))
		if got := c.Memory().Known; got.Primary != known.Primary {
			t.Errorf("%+v was replaced by %+v", known, got)
		}
	}
}
