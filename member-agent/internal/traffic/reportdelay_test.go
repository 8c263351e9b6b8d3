package traffic

import (
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestOnlyTheProofOfANewSplitDelaysAReport(t *testing.T) {
	r, now := &route{service: &v1alpha1.GlobalService{}}, time.Now()
	for name, test := range map[string]struct {
		splitID string
		status  v1alpha1.ClusterRoute
		want    time.Duration
	}{
		"new split":       {"2", v1alpha1.ClusterRoute{Reason: "NotServed"}, splitProofDelay},
		"same split":      {"1", v1alpha1.ClusterRoute{Reason: "NotServed"}, 0},
		"failover":        {"2", v1alpha1.ClusterRoute{Reason: "NotServed", Epoch: 1}, 0},
		"new gateway pod": {"2", v1alpha1.ClusterRoute{Reason: "NotServed", GatewayPods: 1}, 0},
		"other problem":   {"2", v1alpha1.ClusterRoute{Reason: "RouteNotAccepted"}, 0},
	} {
		var delays reportDelays
		delays.observe(r, "1", v1alpha1.ClusterRoute{State: v1alpha1.RouteProven}, now)
		test.status.State = v1alpha1.RoutePending
		if got := delays.observe(r, test.splitID, test.status, now); got != test.want {
			t.Errorf("%s: the report waits %s, want %s", name, got, test.want)
		}
		if delays.observe(r, test.splitID, test.status, now.Add(splitProofDelay)) != 0 {
			t.Errorf("%s: the report still waits after the delay", name)
		}
	}
}
