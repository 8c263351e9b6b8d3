package semisync

import (
	"testing"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestOnlyACompleteProofShowsThatNothingWasAcknowledged(t *testing.T) {
	type proof struct {
		status *agentv1.GuardStatus
		call   driver.Call
		intact bool
	}
	for name, c := range map[string]struct {
		change func(*proof)
		want   bool
	}{
		"the standby was promoted":           {func(*proof) {}, true},
		"a quorum failed over without loss":  {func(p *proof) { p.status.WaitsFor, p.call.LosslessEpochs = nil, []int64{4} }, true},
		"an earlier failover was lossless":   {func(p *proof) { p.status.WaitsFor, p.call.LosslessEpochs = nil, []int64{3} }, false},
		"another replica was promoted":       {func(p *proof) { p.call.Primary = "c" }, false},
		"another primary came in between":    {func(p *proof) { p.call.Epoch = 5 }, false},
		"it has run as a replica since":      {func(p *proof) { p.status.Standby = true }, false},
		"a wait was bypassed":                {func(p *proof) { p.status.Commits.CancelledWaits = 1 }, false},
		"clients can end a wait":             {func(p *proof) { p.status.Commits.Enforced = false }, false},
		"no guard watched the epoch":         {func(p *proof) { p.status.Commits.Epoch = 0 }, false},
		"the standby had lost its relay log": {func(p *proof) { p.intact = false }, false},
	} {
		p := proof{&agentv1.GuardStatus{HeldEpoch: 3, WaitsFor: []string{"b"}, Commits: &agentv1.CommitFacts{Epoch: 3, Enforced: true}},
			driver.Call{Epoch: 4, Primary: "b"}, true}
		if c.change(&p); neverAcknowledged(p.status, p.call, p.intact) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}
