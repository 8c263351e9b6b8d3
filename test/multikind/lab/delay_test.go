package lab

import (
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/network"
)

// wantRoundTrip measures round trips between two nodes. Load can only make them longer, so
// it checks the shortest one: that must be at least atLeast and less than below.
func wantRoundTrip(t *testing.T, l *Lab, from, to string, atLeast, below time.Duration) {
	t.Helper()
	var all []time.Duration
	for deadline := time.Now().Add(answerTimeout); len(all) < 15 || slices.Min(all) >= below && time.Now().Before(deadline); {
		elapsed, answered := roundTrip(t, l, from, to, answerTimeout)
		if !answered {
			t.Fatalf("%s does not reach %s", from, to)
		}
		all = append(all, elapsed)
	}
	slices.Sort(all)
	t.Logf("%s to %s: min %s, median %s, max %s", from, to, all[0], all[len(all)/2], all[len(all)-1])
	if all[0] < atLeast || all[0] >= below {
		t.Errorf("the shortest round trip from %s to %s is %s, want %s to %s", from, to, all[0], atLeast, below)
	}
}

func TestLinksDelayPackets(t *testing.T) {
	const (
		first, worker, near, far = "north-1", "north-1-worker1", "north-2", "south-1"
		city, region             = 1900 * time.Microsecond, 28500 * time.Microsecond
		changed                  = 60 * time.Millisecond
	)
	l := bareLab(t, Config{Workers: map[string]int{first: 1}})
	wantRoundTrip(t, l, first, far, 0, city)

	inject(t, l, "distances real")
	statusMustShow(t, l, "delay north-1 <-> south-1: round trip 30ms")
	wantRoundTrip(t, l, first, near, city, region)
	wantRoundTrip(t, l, first, far, region, changed)
	wantRoundTrip(t, l, far, worker, region, changed)
	wantRoundTrip(t, l, first, worker, 0, city)

	t.Log("one link is changed")
	inject(t, l, "delay south-1 north-1 60ms")
	wantRoundTrip(t, l, first, far, changed, changed+region)
	wantRoundTrip(t, l, near, far, region, changed)

	t.Log("the delay remains after a cut and a power cycle, and on a slow line")
	inject(t, l, "cut north-2 south-1")
	wantReachable(t, l, map[[2]string]bool{{near, far}: false, {near, first}: true})
	inject(t, l, "power-off south-1")
	runUp(t, l)
	if err := network.Throttle(l.plans[2], 10e6); err != nil {
		t.Fatal(err)
	}
	wantRoundTrip(t, l, near, far, region, changed)

	inject(t, l, "distances none")
	wantRoundTrip(t, l, first, far, 0, city)
}
