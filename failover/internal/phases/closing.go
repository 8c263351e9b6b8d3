package phases

import (
	"cmp"
	"fmt"

	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A switchover moves the role away from a healthy primary: close writes → prove catch-up → new epoch →
// promote → route → open. Until the target opens, it acknowledges nothing that the source lacks, so the
// run can roll back without data loss.

// closing is the phase in which a switchover shuts its source down cleanly.
type closing struct{ *runstate.Step }

// advance waits until every source has closed and every target has all of its WAL. It then commits each
// epoch together with its proof.
func (x closing) advance() {
	if x.Status().Timeline.ClosingAt == nil {
		x.Status().Timeline.ClosingAt = x.Timestamp()
	}
	if o := runstate.RollbackBlocker(x.Case); o != nil {
		x.Apply(o)
		return
	}
	refuseAbort(x.Step)
	all := true
	for i := range x.Status().Datasets {
		rd := &x.Status().Datasets[i]
		d := x.Committed.Dataset(rd.Name)
		if o := runstate.Overtaken(x.Case, d, rd); o != nil {
			x.Apply(o)
			return
		}
		switch {
		case d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.PreviousEpoch:
			x.CloseWrites(x.Next.Dataset(rd.Name), rd.Target) // the earlier write was lost
			all = false
		case d.Status.Phase == v1alpha1.DatasetClosing && d.Status.CatchUp.Closed():
			catchUp(x.Step, d, rd)
			all = all && runstate.CaughtUp(x.Case, d, rd)
		case d.Status.Phase == v1alpha1.DatasetClosing:
			if x.close(d, rd); !x.InPhase(v1alpha1.RunClosing) {
				return
			}
			all = false
		}
	}
	if !all {
		return
	}
	x.Enter(v1alpha1.RunFencing)
	for _, rd := range x.Status().Datasets {
		if x.Committed.Dataset(rd.Name).Status.Phase == v1alpha1.DatasetClosing {
			x.RevokeRole(x.Next.Dataset(rd.Name), rd.Target)
		}
		x.Begin(snapshot.StepFence, rd.PreviousPrimary, rd.Name)
	}
}

// close shuts the source down cleanly and commits the end of its WAL. If that fails, the run rolls back.
func (x closing) close(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	x.Send(snapshot.StepClose, snapshot.Command{Cluster: rd.PreviousPrimary, Dataset: snapshot.Key(d), Verb: snapshot.VerbClose,
		Epoch: d.Status.Epoch, Primary: d.Status.Primary, Bound: runstate.PauseRemaining(x.Case)})
	result, done := x.Result(snapshot.StepClose, d.Name)
	if !done || result.Outcome == snapshot.Unreachable {
		return
	}
	if result.Outcome != snapshot.Done || result.PositionBytes <= 0 {
		x.StartRollback(snapshot.ReasonNotClosed,
			fmt.Sprintf("cluster %s did not shut down the primary of dataset %s cleanly (%s)",
				rd.PreviousPrimary, snapshot.Key(d), cmp.Or(result.Message, "no final position was reported")))
		return
	}
	x.RecordServed(rd, result.Served)
	c := x.Next.Dataset(d.Name).Status.CatchUp
	c.FinalPosition, c.FinalBytes = result.Position, result.PositionBytes
	text := fmt.Sprintf("the old primary shut down cleanly; its WAL or binlog ends at %s, timeline %d", result.Position, result.Timeline)
	if x.TraitsOf(d).CountsRevisions {
		text = "the old primary has stopped accepting writes; its last revision is " + result.Position
	}
	x.Finish(snapshot.StepClose, rd.PreviousPrimary, d.Name, text)
	x.Begin(snapshot.StepCatchUp, rd.Target, d.Name)
	x.Note(snapshot.NoteResult, rd.PreviousPrimary, text, 0)
}

// catchUp asks the target to reach the source's final position, and records the result in the dataset for
// the commit of the epoch.
func catchUp(x *runstate.Step, d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	was := d.Status.CatchUp
	if !was.Closed() {
		return
	}
	x.Send(snapshot.StepCatchUp, snapshot.Command{Cluster: rd.Target, Dataset: snapshot.Key(d), Verb: snapshot.VerbCatchUp,
		Epoch: d.Status.Epoch, Primary: d.Status.Primary, PositionBytes: was.FinalBytes, Bound: runstate.PauseRemaining(x.Case)})
	if !runstate.CaughtUp(x.Case, d, rd) {
		x.Wait("", fmt.Sprintf("the switchover is waiting for cluster %s to replicate up to position %s of dataset %s",
			rd.Target, was.FinalPosition, snapshot.Key(d)))
		return
	}
	result, _ := x.Result(snapshot.StepCatchUp, d.Name)
	c := x.Next.Dataset(d.Name).Status.CatchUp
	c.TargetPosition, c.TargetBytes = result.Position, result.PositionBytes
	text := fmt.Sprintf("the standby that will take over has every write. The standby is at position %s of dataset %s, and the old primary stopped at %s",
		result.Position, snapshot.Key(d), was.FinalPosition)
	x.Finish(snapshot.StepCatchUp, rd.Target, d.Name, text)
	x.Note(snapshot.NoteResult, rd.Target, text, 0)
}
