package guard

import (
	"testing"
	"testing/synctest"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAGuardFollowsThePaceOfItsLastProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, &database{})
		for _, c := range []struct {
			pace         *agentv1.Pace
			tick, margin time.Duration
		}{
			{&agentv1.Pace{TickMillis: 250, MarginMillis: 150}, 250 * time.Millisecond, 150 * time.Millisecond},
			{nil, time.Second, margin},
			{&agentv1.Pace{TickMillis: 9000, MarginMillis: 9000}, time.Second, margin},
			{&agentv1.Pace{TickMillis: 250}, time.Second, margin},
		} {
			proof := proofOf(asPrimary, 1, 1, 1500*time.Millisecond)
			proof.Pace = c.pace
			if err := g.learn(g.cfg.Clock(), proof, false); err != nil {
				t.Fatal(err)
			}
			if kill := time.Duration(g.core.Deadline()); g.pace() != c.tick || kill != 1500*time.Millisecond-c.margin {
				t.Errorf("with the pace %v the guard asks every %v and kills after %v", c.pace, g.pace(), kill)
			}
		}
	})
}
