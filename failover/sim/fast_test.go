package sim

import "testing"

func TestTheInvariantsHoldWithShortLeases(t *testing.T) {
	n := *seeds / 20
	for _, opt := range []Options{{Fast: true}, {Fast: true, Pledges: true}, {Fast: true, Pledges: true, Failures: true}} {
		var promotions int
		if judge(t, n, opt, func(r Result) { promotions += r.Promotions - 1 }) == 0 && promotions < int(n)/10 {
			t.Errorf("the schedules are too harmless: %d promotions in %d", promotions, n)
		}
	}
}
