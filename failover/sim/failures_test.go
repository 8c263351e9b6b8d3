package sim

import "testing"

func TestTheInvariantsHoldWhenOneComponentFails(t *testing.T) {
	n := *seeds / 2
	if *seeds < 10_000 {
		n = *seeds / 8 // the default run is a sample
	}
	for _, pledges := range []bool{false, true} {
		var survived, stoodIn, failovers uint64
		failed := judge(t, n, Options{Failures: true, Pledges: pledges}, func(r Result) {
			if r.Survived {
				survived++
			}
			if r.StoodIn {
				stoodIn++
			}
			failovers += uint64(r.Promotions - 1)
		})
		t.Logf("%d schedules, pledges %t: %d single failures survived, a stand-in in %d, %d promotions", n, pledges, survived, stoodIn, failovers)
		if failed == 0 && (survived < n/4 || stoodIn < n/5 || failovers < n/5) {
			t.Errorf("the schedules are too harmless: %d survived, %d stand-ins and %d promotions in %d", survived, stoodIn, failovers, n)
		}
	}
}

func TestEveryPlantedBugOfFailuresIsFound(t *testing.T) {
	for b := firstOfFailures + 1; b < lastOfFailures; b++ {
		t.Run(b.String(), func(t *testing.T) { findBug(t, Options{Failures: true, Bug: b}) })
	}
}

func TestASwitchoverThatOpensAloneIsFound(t *testing.T) {
	findBug(t, Options{Bug: SwitchoverOpensAlone})
}
