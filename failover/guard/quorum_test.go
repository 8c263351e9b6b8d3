package guard

import (
	"slices"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAQuorumEndsOnlyWithAStandbyThatCommitsHaveWaitedForSinceTheStart(t *testing.T) {
	near, remote := []string{"north-2"}, []string{"south-1"}
	c := NewCore(Memory{Epoch: 1, Held: 1, WaitsFor: near}, margin)
	c.SetMode(primary)
	admits := func(want bool, w *agentv1.WaitFor) {
		t.Helper()
		if err := c.admitWaitFor(w); (err == nil) != want {
			t.Fatalf("%v: got %v", w, err)
		}
	}
	admits(false, &agentv1.WaitFor{Standbys: near, Alternates: remote})
	admits(false, &agentv1.WaitFor{Standbys: remote, Alternates: near, Confirmed: true})
	admits(true, &agentv1.WaitFor{Standbys: near, Alternates: remote, Confirmed: true})
	admits(false, &agentv1.WaitFor{})
	admits(false, &agentv1.WaitFor{Standbys: remote, Confirmed: true})
	admits(true, &agentv1.WaitFor{Standbys: remote})

	c.SetMode(primary) // the database starts again, with the quorum
	if waits := c.Waits("north-1", remote); !slices.Equal(waits, near) || !slices.Equal(c.alternates(), remote) {
		t.Fatalf("a start waits for %v or %v", waits, c.alternates())
	}
	admits(false, &agentv1.WaitFor{Standbys: remote, Confirmed: true})
	admits(true, &agentv1.WaitFor{Standbys: remote})
	admits(true, &agentv1.WaitFor{Standbys: remote, Confirmed: true})
	if m := c.Memory(); !slices.Equal(m.WaitsFor, remote) || len(m.Alternates) > 0 {
		t.Errorf("the memory has %v and the alternates %v", m.WaitsFor, m.Alternates)
	}
}
