package scenario

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// S20: the target's center loses power after the old primary was given up for it, and
// before it has taken over. Nobody is promoted by itself. A person takes the old primary
// again instead, another one accepts what the target may have acknowledged, and nothing
// is lost; the center that comes back is a replica.
func TestS20TheTargetIsLostBeforeItHasTakenOver(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	if err := f.LeadFrom(t.Context(), remoteCenter); err != nil {
		t.Fatal(err)
	}
	another := f.people(t, "ann")[0]
	b := business(t, f)
	if err := b.AwaitTransfers(t.Context(), 100, time.Minute); err != nil {
		t.Fatal(err)
	}
	// Its guard stands still, so that its stop is proven when that goes on, and not before.
	cont := fault.Fault{Kind: fault.Cont, Process: "guard", Center: primary}
	t.Cleanup(func() { _, _ = f.Lab.Inject(context.WithoutCancel(t.Context()), cont) })
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "guard", Center: primary})
	first := f.order(t, "failover", application, "--to", standby)
	f.comesTo(t, first, v1alpha1.RunFencing)
	noError(t, f.awaitDataset(t.Context(), "the standbys are compared", func(d *v1alpha1.Dataset) bool { return slices.Contains(d.Status.SyncSet, standby) }))
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: standby})
	f.inject(t, cont)
	f.comesTo(t, first, v1alpha1.RunPaused, "--instead-of "+first)

	next := f.order(t, "failover", application, "--instead-of", first, "--to", primary)
	f.comesTo(t, next, v1alpha1.RunAwaitingApproval, standby+" may have accepted writes during an earlier, unfinished failover")
	asks, err := f.recoveryRun(t.Context(), next)
	if err != nil {
		t.Fatal(err)
	}
	if target := asks.Status.Datasets[0].Target; target != primary {
		t.Fatalf("the replacement's target is %s, want %s", target, primary)
	}
	if l := asks.Status.Loss; l == nil || l.Extent == v1alpha1.LossUnknown || l.Seconds > 60 {
		t.Fatalf("people are shown %+v: the target was lost at once", l)
	}
	says(t, must(t)(f.Tripodctl(t.Context(), "run", first)), v1alpha1.ReasonReplaced, "tripodctl run abort "+next)
	must(t)(f.Tripodctl(t.Context(), "approve", next, "--accept-loss", strconv.FormatInt(asks.Status.Loss.Seconds, 10), "--kubeconfig", another))
	f.comesTo(t, next, v1alpha1.RunCompleted)
	f.comesTo(t, first, v1alpha1.RunAborted)
	if err := b.AwaitTransfers(t.Context(), 100, time.Minute); err != nil {
		t.Errorf("transfers on %s: %v", primary, err)
	}
	if verified, err := f.verifyEvidence(t.Context(), next); err != nil || !verified {
		t.Errorf("the evidence of %s: verified %t, %v", next, verified, err)
	}
	if err := f.Repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	after := f.settled(t, primary, standby)
	if after.Status.Primary != primary || after.Status.Epoch != before.Status.Epoch+2 {
		t.Errorf("the primary is %s at epoch %d, want %s at %d", after.Status.Primary, after.Status.Epoch, primary, before.Status.Epoch+2)
	}
	audit(t, b)
}

// S20: the target is lost before the standbys are compared, so only the old primary is known to have every write.
func TestS20TheOldPrimaryResumesWhenTheTargetIsLostEarlier(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	primary, standby, before := f.pair(t)
	noError(t, f.LeadFrom(ctx, remoteCenter))
	b := business(t, f)
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "guard", Center: standby}) // It cannot detach its database.
	run := f.order(t, "failover", application, "--to", standby)
	f.comesTo(t, run, v1alpha1.RunFencing)
	effect, err := f.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: standby})
	noError(t, err)
	f.comesTo(t, run, v1alpha1.RunAborted)
	noError(t, b.awaitAfter(ctx, effect.Monotonic, time.Minute))
	noError(t, f.Repair(ctx))
	if after := f.settled(t, primary, standby); after.Status.Primary != primary || after.Status.Epoch != before.Status.Epoch+2 {
		t.Errorf("the primary is %s at epoch %d, want %s at %d", after.Status.Primary, after.Status.Epoch, primary, before.Status.Epoch+2)
	}
	audit(t, b)
}
