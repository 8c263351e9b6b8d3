package runstate

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// StartRollback starts the rollback. Each dataset takes its first step back once. Further steps wait until the
// decision is committed in the journal.
func (x *Step) StartRollback(reason, message string) {
	x.Enter(v1alpha1.RunReturning)
	x.Wait(reason, message)
	x.Note(snapshot.NoteDecision, x.Committed.Run.Name, message+". The run is rolling back to the old primary (reason "+reason+")", 0)
	// This turn's commands for other datasets are dropped.
	x.Commands = nil
	for i, d := range x.Committed.Datasets {
		x.Next.Datasets[i] = d.DeepCopy()
	}
	for i := range x.Status().Datasets {
		rd := &x.Status().Datasets[i]
		rd.AwaitsAttestation, rd.AwaitsHost = "", false
		if d := x.Committed.Dataset(rd.Name); d != nil && d.Status.Run == x.Committed.Run.Name {
			x.RevertRoleChange(d, rd)
		}
	}
}

// NeedsRevert is true while a dataset's role change still has to be reverted.
func NeedsRevert(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	phase := d.Status.Phase
	return phase == v1alpha1.DatasetClosing || (phase == v1alpha1.DatasetFencing || phase == v1alpha1.DatasetPromoting) && d.Status.Primary == rd.Target
}

// RevertRoleChange reverts a dataset's role change. It runs once for each dataset.
func (x *Step) RevertRoleChange(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	if !NeedsRevert(d, rd) {
		return
	}
	next := x.Next.Dataset(d.Name)
	a := rd.PreviousPrimary
	switch d.Status.Phase {
	case v1alpha1.DatasetClosing:
		// The run keeps the dataset until the source accepts writes again.
		next.Status.Phase, next.Status.CatchUp = v1alpha1.DatasetSteady, nil
		next.Status.ReturnedRun, next.Status.ReturnedUID = x.Committed.Run.Name, x.Committed.Run.UID
		x.Begin(snapshot.StepReopen, a, d.Name)
	case v1alpha1.DatasetFencing:
		x.Note(snapshot.NoteDecision, snapshot.Key(d).String(),
			fmt.Sprintf("cluster %s becomes the primary again, because the switchover was cancelled before any replica was promoted. "+
				"The dataset's epoch is now %d",
				a, d.Status.Epoch+1), 0)
		replicas.AdvanceEpoch(next, a)
		next.Status.CatchUp = nil
		x.PermitPromotion(d, rd.Target, v1alpha1.FenceNotGranted)
		x.Begin(snapshot.StepPromoteBack, a, d.Name)
	case v1alpha1.DatasetPromoting:
		x.RevokeRole(next, a)
		next.Status.CatchUp = nil
		x.Begin(snapshot.StepFenceBack, rd.Target, d.Name)
	}
}
