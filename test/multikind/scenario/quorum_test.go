package scenario

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

func TestS91TheNearStandbyFetchesFromTheRemoteOne(t *testing.T) {
	b := business(t, fleet(t))
	primary, standby := b.losesLinkAndThenPrimary(t)
	b.rejoins(t, primary, standby)
}

// losesLinkAndThenPrimary expects a failover that fetches from the remote standby, and then repairs the lab.
func (b *Business) losesLinkAndThenPrimary(t *testing.T) (primary, standby string) {
	f := b.fleet
	primary, standby, _ = f.pair(t)
	noError(t, f.LeadFrom(t.Context(), standby))
	_, err := b.surviveFailure(t.Context(), primary, func() (fault.Effect, error) {
		cut := f.cut(t, [2]string{primary, standby})
		noError(t, b.awaitAfter(t.Context(), cut.Monotonic, time.Minute))
		return f.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: primary})
	})
	noError(t, err)
	api, err := f.API(primary)
	noError(t, err)
	var runs v1alpha1.RecoveryRunList
	noError(t, api.List(t.Context(), &runs))
	run := slices.MaxFunc(runs.Items, func(a, b v1alpha1.RecoveryRun) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	fetched := slices.ContainsFunc(run.Status.Steps, func(s v1alpha1.RunStep) bool {
		return s.Name == "fetch" && s.Cluster == standby && s.State == v1alpha1.StepSucceeded
	})
	if !fetched || !run.Status.Automatic || run.Status.Loss != nil {
		t.Errorf("run %s is automatic: %t, has the loss %+v and the steps %+v", run.Name, run.Status.Automatic, run.Status.Loss, run.Status.Steps)
	}
	f.heal(t)
	f.inject(t, fault.Fault{Kind: fault.PowerOn, Center: primary})
	noError(t, f.Repair(t.Context()))
	return primary, standby
}

func TestS91TheRemoteStandbyLeavesTheQuorum(t *testing.T) {
	b := business(t, fleet(t))
	f := b.fleet
	f.allowOneReplica(t)
	primary, standby, _ := f.pair(t)
	noError(t, b.AwaitTransfers(t.Context(), 100, time.Minute))
	began := time.Now()
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: remoteCenter})
	noError(t, f.await(t.Context(), time.Minute, "the near standby is in the sync set", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx, remoteCenter)
		if err != nil || d.Status.Quorum == nil && slices.Contains(d.Status.SyncSet, standby) {
			return "", err
		}
		return fmt.Sprintf("the quorum is %+v", d.Status.Quorum), nil
	}))
	t.Logf("the quorum ended %v after the loss", time.Since(began).Round(100*time.Millisecond))
	effect, err := f.damageDatabase(t.Context(), primary)
	noError(t, err)
	noError(t, f.awaitPromotion(t.Context(), roles{primary: primary, standby: standby}, time.Minute))
	noError(t, b.awaitAfter(t.Context(), effect.Monotonic, time.Minute))
	f.inject(t, fault.Fault{Kind: fault.PowerOn, Center: remoteCenter})
	noError(t, f.Repair(t.Context()))
	noError(t, f.repairDatabase(t.Context(), primary))
	b.rejoins(t, primary, standby)
}
