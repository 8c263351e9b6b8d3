package sim

import "testing"

func TestTheInvariantsHoldWhileAnAPIServerIsDown(t *testing.T) {
	n, promoted := *seeds/5, 0
	for _, opt := range []Options{{Failures: true, Pledges: true}, {Quorum: true, Pledges: true}, {Pledges: true}} {
		opt.APIOutage = true
		judge(t, n, opt, func(r Result) { promoted += r.PromotedWithoutAPI })
	}
	t.Logf("%d schedules: %d promotions without an API server", 3*n, promoted)
	if promoted < int(n)/10 {
		t.Error("the schedules are too harmless")
	}
}
