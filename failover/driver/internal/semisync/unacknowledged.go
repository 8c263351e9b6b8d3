package semisync

import (
	"slices"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// neverAcknowledged is true if no client can have been told of a transaction that a former primary has and its
// successor lacks. sourceIntact is the successor's record that it was promoted with everything that it had received.
//
// The former primary's volume records which standby every commit waited for, and whether any wait was bypassed.
// For a quorum, the hub's record that the successor began with every acknowledged write takes that standby's place.
func neverAcknowledged(status *agentv1.GuardStatus, c driver.Call, sourceIntact bool) bool {
	commits, held := status.GetCommits(), status.GetHeldEpoch()
	wasLastPrimary := !status.GetStandby() && held > 0 && c.Epoch == held+1
	alwaysWaited := commits.GetEpoch() == held && commits.GetEnforced() && commits.GetCancelledWaits() == 0
	waitedForSuccessor := slices.Contains(status.GetWaitsFor(), c.Primary) || slices.Contains(c.LosslessEpochs, c.Epoch)
	return wasLastPrimary && alwaysWaited && waitedForSuccessor && sourceIntact
}
