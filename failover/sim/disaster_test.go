package sim

import "testing"

func TestAnOperatorAlwaysGetsWritesBack(t *testing.T) {
	n := *seeds / 8
	var survived, recovered, declared, attested int
	for _, pledges := range []bool{false, true} {
		judge(t, n, Options{Disaster: true, Pledges: pledges}, func(r Result) {
			attested += r.Attested
			if r.Survived {
				survived++
			}
			if r.RegionDeclared {
				declared++
			}
			if r.HubRecovered {
				recovered++
			}
		})
	}
	t.Logf("%d schedules: writes were back in %d, with %d recovered hubs, %d statements and %d attestations", 2*n, survived, recovered, declared, attested)
	if survived < int(n)*3/2 || recovered < int(n) || declared < int(n)/4 || attested < int(n)/4 {
		t.Error("the schedules cover too few recoveries")
	}
}

func TestEveryPlantedDeadEndIsFound(t *testing.T) {
	for b := firstOfDisasters + 1; b < lastOfDisasters; b++ {
		t.Run(b.String(), func(t *testing.T) { findBug(t, Options{Disaster: true, Pledges: true, Bug: b}) })
	}
}
