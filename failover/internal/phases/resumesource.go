package phases

import (
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failover can stop in Fencing because it could continue only with data loss. No replica has been granted its epoch, so
// an intact old primary still has every write, and becomes the primary of the next epoch.
//
// Only the dataset is written. That compare-and-swap excludes a leader that permits the promotion at the same time. The run
// then ends, and a continuation run promotes the old primary. A run with several datasets could be split, so it keeps waiting.

// resumeOnSource gives the role back to the old primary if that is safe and wanted.
func (x paused) resumeOnSource() {
	st := x.Committed.Run.Status
	if len(st.Datasets) != 1 {
		return
	}
	rd := &st.Datasets[0]
	d := x.Committed.Dataset(rd.Name)
	neverGranted := d != nil && d.Status.Run == x.Committed.Run.Name && d.Status.Epoch == rd.Epoch &&
		d.Status.Phase == v1alpha1.DatasetFencing && d.Status.UnsettledAfter == 0
	// A user who has requested the move decides about the loss, as long as the target exists.
	if !neverGranted || !sourceIsIntact(x.Case, d, rd) || !x.IsAutomatic() && !x.Detection.Unreachable(rd.Target) {
		return
	}
	next := x.Next.Dataset(d.Name)
	replicas.AdvanceEpoch(next, rd.PreviousPrimary)
	x.PermitPromotion(d, rd.Target, v1alpha1.FenceNotGranted)
	next.Status.StandbyRequired = d.Status.StandbyRequired
}

// failedPromotionTimeout is how long a promotion is retried before an intact old primary is preferred.
const failedPromotionTimeout = 10 * time.Second

// abandonTarget gives the role back to an intact old primary if an automatic failover's target has not begun its promotion.
// The target was granted its epoch, so the continuation run fences it, and then needs fence.NeverOpened or an approval.
func abandonTarget(x *runstate.Step) bool {
	st := x.Committed.Run.Status
	if !x.IsAutomatic() || len(st.Datasets) != 1 {
		return false
	}
	rd := &st.Datasets[0]
	d, step := x.Committed.Dataset(rd.Name), snapshot.FindStep(&st, snapshot.StepPromote, rd.Name)
	if d == nil || d.Status.Run != x.Committed.Run.Name || d.Status.Epoch != rd.Epoch || !snapshot.PromotionUnresolved(d) ||
		step == nil || x.Now.Sub(step.StartedAt.Time) < failedPromotionTimeout ||
		!sourceIsIntact(x.Case, d, rd) || !replicas.HasNotHeld(x.Snapshot, d, rd.Target, rd.Epoch) {
		return false
	}
	next := x.Next.Dataset(d.Name)
	replicas.AdvanceEpoch(next, rd.PreviousPrimary)
	next.Status.Phase, next.Status.FenceProof = v1alpha1.DatasetFencing, v1alpha1.FenceNone
	return true
}

// sourceIsIntact is true for an old primary that has not failed, and whose cluster is connected with the same volume.
func sourceIsIntact(c *runstate.Case, d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	source := rd.PreviousPrimary
	o, fresh := snapshot.FreshObservation(c.Snapshot, d, source)
	failed := d.Status.LastFailure != nil && d.Status.LastFailure.Epoch == rd.Epoch
	return fresh && !failed && o.HeldEpoch == rd.PreviousEpoch && o.Guarded == v1alpha1.Guarded && o.Fault.Reason == "" &&
		d.Spec.Protection == v1alpha1.ZeroLoss && c.TraitsOf(d).StreamsLog && replicas.WhyIncomplete(c.Snapshot, d, source) == "" &&
		c.Detection.Classes[source] == detection.Healthy && c.Fleet.Sightings[source].Stable >= c.Config.Transit() && !c.DeclaredLost(source)
}
