package scenario

import (
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// S226: an election that outlasts every short lease is no outage of the hub, and no outage of the surviving clusters.
func TestS226TheHubElectsALeaderSlowlyUnderFast(t *testing.T) {
	ctx, f := t.Context(), fleetOf(t, lab.Config{Profile: "Fast"})
	const grace = 4 * leaseTTL // how long the hub waits for agents after its own outage
	before, err := f.Dataset(ctx)
	noError(t, err)
	result := Result{Lost: before.Status.Primary, LeaderLost: true}
	noError(t, f.LeadFrom(ctx, result.Lost))
	b := business(t, f)
	noError(t, f.Throughout(ctx, grace, "the primary stays in its cluster", unmoved(f, before)))

	// No leader can be elected while one of the two survivors stands still.
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "hub", Center: remoteCenter})
	lost, err := f.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: result.Lost})
	noError(t, err)
	noError(t, f.outlive(ctx, leaseOf("Fast")))
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: "hub", Center: remoteCenter})

	noError(t, b.awaitAfter(ctx, lost.Monotonic, 2*time.Minute))
	outage, err := b.Outage(lost.Monotonic)
	noError(t, err)
	if t.Logf("transfers resumed after %v", outage); outage >= grace {
		t.Errorf("the failover took longer than the grace period of %v after an outage of the hub", grace)
	}
	noError(t, f.describeRun(ctx, &result))
	noError(t, b.Restore(ctx, result))
	audit(t, b)
}
