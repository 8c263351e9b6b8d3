package phases

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// preflight is the phase before the first change.
type preflight struct{ *runstate.Step }

// advance decides whether the run may start. Nothing has changed yet, so the run may end here without
// affecting the datasets.
func (x preflight) advance() {
	moving := runstate.MovingDatasets(x.Case)
	if o := runstate.StartBlocker(x.Case, moving); o != nil {
		x.Apply(o)
		return
	}
	stageRestoredDatabase(x.Step)
	target, why := runstate.ChooseTarget(x.Case, moving)
	if why != "" {
		x.Apply(&runstate.Blocker{Action: runstate.WaitInPreflight, Reason: snapshot.ReasonNoTarget, Message: why})
		return
	}
	if o := runstate.FirstBlocker(runstate.ParentPaused(x.Case), quorumUnconfirmed(x.Case, moving, target)); o != nil {
		x.Apply(o)
		return
	}
	recordMoves(x.Step, moving, target)
	if target.NeedsApproval != "" {
		accepted := runstate.ApprovedByParent(x.Case, target, moving)
		if accepted == nil {
			x.requestApproval(target)
			return
		}
		x.approvedWith(x.Committed.Run.Spec.Parent, accepted)
	}
	x.Status().Automatic = x.Committed.Run.Spec.Requester == "" && target.NeedsApproval == ""
	makeFirstChange(x.Step, moving, target.Cluster)
}

// resumeUnrecorded continues a run whose first change an earlier leader committed but did not record in the journal.
func (x preflight) resumeUnrecorded() {
	if x.IsPlanned() {
		x.Enter(v1alpha1.RunClosing)
	} else {
		x.Enter(v1alpha1.RunFencing)
	}
	x.RecordMoves()
}

// recordMoves records the source and target of each dataset.
func recordMoves(x *runstate.Step, moving []*v1alpha1.Dataset, target targets.Target) {
	st := x.Status()
	st.Datasets = nil
	for _, d := range moving {
		st.Datasets = append(st.Datasets, v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.Primary,
			Target: target.Cluster, PreviousEpoch: d.Status.Epoch, Epoch: d.Status.Epoch + 1, Unenforced: replicas.AckDoubt(d)})
		if open := replicas.AckDoubt(d); open != "" {
			x.Note(snapshot.NoteObservation, snapshot.Key(d).String(), open, 0)
		}
		if alone := replicas.DescribeCommitsAlone(d, x.Now); alone != "" {
			x.Note(snapshot.NoteObservation, snapshot.Key(d).String(), alone, 0)
		}
		since := x.SinceRenewal(d.Status.Primary, 0)
		state := snapshot.DescribeClass(x.Detection.Classes[d.Status.Primary])
		if why := x.Detection.Reasons[d.Status.Primary]; why != "" {
			state += " (" + why + ")"
		}
		x.Note(snapshot.NoteObservation, d.Status.Primary, fmt.Sprintf(
			"cluster %s is %s. Dataset %s has its primary there, and its synchronous replicas are in [%s] (failover epoch %d)",
			d.Status.Primary, state, snapshot.Key(d), strings.Join(d.Status.SyncSet, " ")+replicas.QuorumText(d), d.Status.Epoch), since)
	}
	x.RecordRequest()
	x.NoteDecision()
	loss, approval := "No data loss is expected", "No approval is needed"
	if target.Loss.Possible {
		loss = "Recent writes may be lost"
	}
	if target.NeedsApproval != "" {
		approval = "An approval is needed, because " + target.NeedsApproval
	}
	x.Note(snapshot.NoteDecision, target.Cluster,
		fmt.Sprintf("the run chose cluster %s as its target. %s. %s", target.Cluster, loss, approval), 0)
}

// makeFirstChange makes the first change: the new epoch, or closing writes for a switchover.
func makeFirstChange(x *runstate.Step, moving []*v1alpha1.Dataset, target string) {
	if x.IsPlanned() {
		x.Enter(v1alpha1.RunClosing)
		x.Status().Timeline.ClosingAt = x.Timestamp()
		for _, d := range moving {
			x.CloseWrites(x.Next.Dataset(d.Name), target)
			x.Begin(snapshot.StepClose, d.Status.Primary, d.Name)
		}
		return
	}
	x.Enter(v1alpha1.RunFencing)
	for _, d := range moving {
		x.RevokeRole(x.Next.Dataset(d.Name), target)
		x.Begin(snapshot.StepFence, d.Status.Primary, d.Name)
		beginComparison(x, x.Next.Dataset(d.Name))
	}
}

// requestApproval shows the possible data loss of a move to target, and waits for approvals.
func (x preflight) requestApproval(target targets.Target) {
	x.Enter(v1alpha1.RunAwaitingApproval)
	x.Status().Timeline.AwaitingSince = x.Timestamp()
	x.Status().Loss = runstate.ShownLoss(target)
	x.Wait(snapshot.ReasonApproval, runstate.ApprovalText(x.Case, target))
	x.Begin(snapshot.StepApprove, "", "")
}

// approvedWith records the approval of the parent run as this run's approval.
func (x preflight) approvedWith(parent string, accepted *v1alpha1.LossEstimate) {
	x.Status().Loss, x.Status().Timeline.ApprovedAt = accepted, x.Timestamp()
	x.Finish(snapshot.StepApprove, "", "", "this run was approved together with its parent run "+parent)
	x.Note(snapshot.NoteApproval, parent, fmt.Sprintf("this run was approved together with its parent "+
		"run %s; %s", parent, approvals.DescribeAcceptance(accepted)), 0)
}
