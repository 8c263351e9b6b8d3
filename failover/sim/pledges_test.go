package sim

import (
	"testing"
	"time"

	"tripod.dev/tripod/test/exhaustive"
)

func TestTheInvariantsHoldWhileTheHubIsGone(t *testing.T) {
	n := *seeds / 4
	var outages, promotions, runs, late int
	failed := judge(t, n, Options{Pledges: true}, func(r Result) {
		outages, promotions, runs = outages+r.Outages, promotions+r.Promotions, runs+r.Runs
		late += r.LateOutages
	})
	t.Logf("%d schedules: %d healthy primaries without a hub, %d promotions, %d runs, %d late outages", n, outages, promotions, runs, late)
	if failed == 0 && late < int(n)/20 {
		t.Errorf("in only %d of %d schedules an outage began after the primary's last heartbeat", late, n)
	}
	if failed == 0 && (outages < int(n)/20 || promotions < int(n)*5/4 || runs < int(n)/3) {
		t.Errorf("the schedules do not bite: %d healthy primaries without a hub, %d promotions, %d runs in %d schedules", outages, promotions, runs, n)
	}
}

func TestEveryPlantedBugOfPledgesIsFound(t *testing.T) {
	for b := firstOfPledges + 1; b < lastOfPledges; b++ {
		t.Run(b.String(), func(t *testing.T) { findBug(t, Options{Pledges: true, Bug: b}) })
	}
}

func TestEveryPlantedBugOfTheRTOIsFound(t *testing.T) {
	for b := firstOfRTOs + 1; b < lastOfRTOs; b++ {
		t.Run(b.String(), func(t *testing.T) { findBug(t, Options{Pledges: true, Bug: b}) })
	}
}

// Nobody pledges while the hub renews leases, so no promotion waits for a promise.
func TestASwitchoverInAQuietFleetWaitsForNoPledge(t *testing.T) {
	for s := uint64(1); s <= exhaustive.Choose[uint64](10, 50); s++ {
		with, without := Run(Options{Seed: s, Quiet: true, Pledges: true}), Run(Options{Seed: s, Quiet: true})
		if with.Switchovers != 1 || len(with.Violations) > 0 || with.Pause > 5*time.Second {
			t.Errorf("seed %d: %d done, pause %v, %v without pledges, %v", s, with.Switchovers, with.Pause, without.Pause, with.Violations)
		}
	}
}
