package sim

import (
	"strings"
	"testing"
)

func TestTheInvariantsHoldWithShortLeases(t *testing.T) {
	n := *seeds / 20
	for _, opt := range []Options{{Fast: true}, {Fast: true, Pledges: true}, {Fast: true, Pledges: true, Failures: true}} {
		var promotions int
		if judge(t, n, opt, func(r Result) { promotions += r.Promotions - 1 }) == 0 && promotions < int(n)/10 {
			t.Errorf("the schedules are too harmless: %d promotions in %d", promotions, n)
		}
	}
}

func TestTheInvariantsHoldAndNothingMovesDuringToleratedStalls(t *testing.T) {
	var continued int
	judge(t, *seeds/20, Options{Fast: true, Stalls: true}, func(r Result) {
		if continued += r.Continued; r.Promotions != 1 || r.Kills > 0 {
			t.Errorf("seed %d (replay with -fast -stalls): %d failovers, and %d primaries were killed", r.Seed, r.Promotions-1, r.Kills)
		}
	})
	if continued == 0 {
		t.Error("no stall was long enough to suspend a primary")
	}
}

func TestPlantedBugsOfTheFastProfileAreFound(t *testing.T) {
	for _, c := range []struct {
		opt   Options
		found func(Result) bool
	}{
		{Options{Bug: ResumedWithoutProof}, func(r Result) bool { return strings.HasPrefix(strings.Join(r.Violations, ""), "I1") }},
		{Options{Bug: KilledWithTheLease, Stalls: true}, func(r Result) bool { return r.Kills > 0 }},
		{Options{Bug: SuspectedWithTheLease, Stalls: true}, func(r Result) bool { return r.Promotions > 1 }},
	} {
		var found bool
		c.opt.Fast = true
		play(2000, c.opt, func(r Result) bool { found = found || c.found(r); return found })
		if !found {
			t.Errorf("no schedule has found the bug %v", c.opt.Bug)
		}
	}
}
