package scenario

import (
	"context"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

// excusesOneReplica is true if a Dataset promises no second replica, or reports one of the exceptions of ZeroLoss after a time.
func excusesOneReplica(d *v1alpha1.Dataset, since time.Time) bool {
	since = since.Truncate(time.Second)
	waiver, alone := d.Status.StandbyWaiver, d.Status.CommitsAlone
	waived := waiver != nil && (waiver.InEffect() || !waiver.Until.Time.Before(since))
	reported := alone != nil && (alone.Ongoing() || !alone.Until.Time.Before(since))
	neverProtected := d.Status.Epoch == 1 && !d.Status.StandbyRequired
	return d.Spec.Protection != v1alpha1.ZeroLoss || len(d.Spec.Members) < 3 || neverProtected || reported && (waived || d.Spec.MinimumReplicas < 2)
}

// checkTwoReplicas fails the test if a database has said that it acknowledged a transfer without a standby.
func (o *hubObserver) checkTwoReplicas(t *testing.T, records []traffic.Record) {
	alone := 0
	for _, r := range records {
		if r.Event == traffic.Acknowledged && r.Alone && time.Duration(r.Monotonic) > o.started {
			alone++
		}
	}
	if t.Logf("%d transfers were acknowledged without a standby", alone); alone > 0 && !o.mayCommitAlone && !o.b.fleet.released {
		t.Error("the Dataset has reported no exception that allows transfers without a standby")
	}
}

// allowOneReplica removes the example's minimumReplicas until the test ends, for a failover that finds no standby.
func (f *Fleet) allowOneReplica(t *testing.T) {
	t.Helper()
	noError(t, f.applyLedger(t.Context(), ledger.Params{AllowOneReplica: true}, ""))
	t.Cleanup(func() {
		noError(t, f.await(context.WithoutCancel(t.Context()), time.Minute, "the ledger requires two replicas again", func(ctx context.Context) (string, error) {
			return "", f.applyLedger(ctx, ledger.Params{}, "")
		}))
	})
}

func TestS172WritesWaitForAStandbyUntilAnOperatorDecides(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	noError(t, b.AwaitTransfers(ctx, 50, time.Minute))
	effect, err := f.damageDatabase(ctx, primary)
	noError(t, err)
	noError(t, f.awaitPromotion(ctx, roles{primary: primary, standby: standby}, time.Minute))
	noError(t, b.awaitAfter(ctx, effect.Monotonic, time.Minute))
	noError(t, f.AwaitProtected(ctx, time.Minute, standby, remoteCenter))

	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "postgres", Center: remoteCenter})
	noError(t, f.awaitDataset(ctx, "writes are blocked", func(d *v1alpha1.Dataset) bool {
		return len(untrue(d.Name, d.Status.Conditions, v1alpha1.ConditionAvailable)) > 0
	}))
	blocked := time.Duration(traffic.Monotonic())
	if b.awaitAfter(ctx, blocked, 12*time.Second) == nil {
		t.Fatal("the primary acknowledges transfers although no standby works")
	}
	d, err := f.Dataset(ctx)
	noError(t, err)
	f.follows(t, "failures", "Continue without a standby", "commit-alone.pay.ledger-db.2", d.WaiverSubject())
	noError(t, b.awaitAfter(ctx, blocked, time.Minute))
	noError(t, f.awaitDataset(ctx, "the primary commits alone", func(d *v1alpha1.Dataset) bool { return d.Status.CommitsAlone.Ongoing() }))

	noError(t, f.repairDatabase(ctx, primary))
	noError(t, f.awaitDataset(ctx, "ZeroLoss applies again", func(d *v1alpha1.Dataset) bool {
		return !d.Status.StandbyWaiver.InEffect() && !d.Status.CommitsAlone.Ongoing()
	}))
	noError(t, f.Repair(ctx))
	b.rejoins(t, primary, standby)
}

func (f *Fleet) awaitDataset(ctx context.Context, what string, met func(*v1alpha1.Dataset) bool) error {
	return f.await(ctx, 2*time.Minute, what, func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || met(d) {
			return "", err
		}
		return states(d), nil
	})
}
