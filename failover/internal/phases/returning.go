package phases

import (
	"fmt"
	"time"

	"tripod.dev/tripod/failover/internal/fence"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A switchover can roll back to its source until the target is committed as Steady. The phase of each
// dataset determines how:
//
//   - Closing: the source still has its role. It becomes Steady in the same epoch, and reopens.
//   - Fencing: no replica was granted the epoch. The source is promoted in the next one.
//   - Promoting: the target may have been promoted, and every write waits for the source. The target is
//     fenced in the next epoch, and then the source is promoted.
//   - Steady: the target is open, so it is too late.

// refuseAbort reports that it is too late, if there is a reason to roll back.
func refuseAbort(x *runstate.Step) {
	if reason, _ := runstate.WhyRollBack(x.Case); x.IsPlanned() && reason != "" && runstate.TooLateToRollBack(x.Case) {
		reportTooLate(x)
	}
}

// reportTooLate tells the user who aborted the run that the target is already open.
func reportTooLate(x *runstate.Step) {
	by := x.AbortedBy()
	if by == "" || !x.IsPlanned() {
		return
	}
	run := x.Committed.Run
	rd := x.Status().Datasets[0]
	x.Wait(snapshot.ReasonTooLate, fmt.Sprintf(
		"the abort by user %s came too late, because cluster %s had already become the primary. To switch back: tripodctl switchover %s/%s --to %s",
		by, rd.Target, run.Spec.Application.Namespace, run.Spec.Application.Name, rd.PreviousPrimary))
}

// returning is the phase in which a switchover rolls back.
type returning struct{ *runstate.Step }

// advance brings every dataset back to its source and then ends the run.
func (x returning) advance() {
	st := x.Status()
	all, opened := true, false
	for i := range st.Datasets {
		rd := &st.Datasets[i]
		d := x.Committed.Dataset(rd.Name)
		opened = opened || d != nil && d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target
		if d != nil && d.Status.Run == x.Committed.Run.Name { // otherwise it is back, or belongs to another run
			x.revert(d, rd)
			all = false
		}
	}
	switch {
	case !all:
		return
	case opened: // two leaders wrote at once, and the other write came first
		x.Enter(v1alpha1.RunRouting)
		reportTooLate(x.Step)
		return
	}
	if st.Reason != snapshot.ReasonSourceLost {
		x.RecordPauseEnd()
	}
	reason, message := st.Reason, st.Message
	if len(st.Datasets) > 0 {
		message += fmt.Sprintf(". The run was rolled back, and cluster %s is the primary as before", st.Datasets[0].PreviousPrimary)
		// The parent's retry keeps the limit, which the commands for a region do not let a user choose.
		if spec := x.Committed.Run.Spec; reason == snapshot.ReasonPauseLimit && spec.Parent != "" {
			message += fmt.Sprintf(". To allow a longer pause: tripodctl switchover %s --to %s --pause-limit %v",
				snapshot.ApplicationKey(spec.Application), st.Datasets[0].Target, min(2*spec.PauseLimit(), time.Hour))
		}
	}
	x.Abort(reason, message)
}

// revert takes the next rollback step of one dataset.
func (x returning) revert(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	switch {
	case runstate.NeedsRevert(d, rd):
		x.RevertRoleChange(d, rd)
	case d.Status.Phase == v1alpha1.DatasetSteady:
		x.reopen(d, rd)
	case d.Status.Phase == v1alpha1.DatasetFencing:
		x.fenceBack(d, rd)
	case d.Status.Phase == v1alpha1.DatasetPromoting:
		x.promoteBack(d, rd)
	}
}

// reopen lets the source accept writes again in its old epoch. A lost or failed source is left to the next
// failover, and Protect reopens one that comes back.
func (x returning) reopen(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	a := rd.PreviousPrimary
	_, failed := replicas.Failure(x.Snapshot, d, a)
	lost := failed || x.Detection.Unreachable(a)
	if !lost {
		x.Open(d, a, snapshot.StepReopen, snapshot.Command{Verb: snapshot.VerbPromote})
	}
	if result, done := x.Result(snapshot.StepReopen, d.Name); lost || done && result.Outcome == snapshot.Done {
		next := &x.Next.Dataset(d.Name).Status
		next.Run, next.RunUID = "", ""
	}
}

// fenceBack proves that the target, which may have been promoted, has stopped.
func (x returning) fenceBack(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	if rd.ReturnRevision == 0 {
		rd.ReturnRevision = snapshot.Revision(d)
	}
	found := fence.Prove(x.Case, d, rd.Target, rd.ReturnRevision, snapshot.StepFenceBack)
	fence.Record(x.Step, d, found)
	rd.AwaitsAttestation, rd.AwaitsHost = found.AwaitedAttestation(), found.Host != ""
	if found.Proof == v1alpha1.FenceNone {
		return
	}
	x.PermitPromotion(d, rd.Target, found.Proof)
	x.Finish(snapshot.StepFenceBack, rd.Target, d.Name, string(found.Proof)+": "+found.Text)
	x.Begin(snapshot.StepPromoteBack, rd.PreviousPrimary, d.Name)
	x.Note(snapshot.NoteDecision, snapshot.Key(d).String(),
		fmt.Sprintf("the switchover is being rolled back, and its target in cluster %s has stopped: %s (proof %s, failover epoch %d)",
			rd.Target, found.Text, found.Proof, d.Status.Epoch), 0)
}

// promoteBack makes the source the primary again, in a new epoch.
func (x returning) promoteBack(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	a := rd.PreviousPrimary
	x.Send(snapshot.StepPromoteBack, snapshot.Command{Cluster: a, Dataset: snapshot.Key(d), Verb: snapshot.VerbPromote,
		Epoch: d.Status.Epoch, Primary: a, SyncSet: append([]string{a}, replicas.FirstStandbys(d)...)})
	result, done := x.Result(snapshot.StepPromoteBack, d.Name)
	if !done || result.Outcome != snapshot.Done {
		return
	}
	replicas.FinishRoleChange(x.Next.Dataset(d.Name), nil) // the target is healthy, so it is not held
	text := proofOfService(result)
	x.Finish(snapshot.StepPromoteBack, a, d.Name, text)
	x.Note(snapshot.NoteResult, a, text, 0)
}
