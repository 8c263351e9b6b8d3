package phases

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// awaiting is the phase in which the run waits for approvals.
type awaiting struct{ *runstate.Step }

// advance waits for approvals. Approvers see the data loss that was estimated when the approval was
// requested. By then the source has stopped writing, or it has reconnected and the request is void.
func (x awaiting) advance() {
	moving := runstate.MovingDatasets(x.Case)
	if o := runstate.FirstBlocker(runstate.NothingToMove(x.Case, moving), runstate.FailbackBlocker(x.Case, moving)); o != nil {
		x.Apply(o)
		return
	}
	loss := x.Committed.Run.Status.Loss
	target, why := runstate.ChooseTarget(x.Case, moving)
	if why == "" && x.Status().Reason == "" { // a pause has replaced the request for approval
		asked := target
		asked.Loss = *cmp.Or(loss, &target.Loss)
		x.Wait(snapshot.ReasonApproval, runstate.ApprovalText(x.Case, asked))
	}
	if more := runstate.GrownLoss(x.Case, moving); more != nil {
		loss = runstate.ShownLoss(*more)
		x.Status().Loss = loss
		x.Wait(snapshot.ReasonApproval, runstate.ApprovalText(x.Case, *more))
	}
	approved := runstate.CountApprovals(x.Case, loss)
	if approved.Rejected != "" {
		x.NoteRejection(approved)
		x.Abort(snapshot.ReasonRejected, "the run was rejected by "+approved.Rejected)
		return
	}
	if !approved.Enough {
		x.startWithoutApproval(moving, target, why)
		return
	}
	if asked := runstate.ShownTarget(x.Case); why == "" && target.Cluster != asked {
		x.Wait(snapshot.ReasonNoTarget,
			fmt.Sprintf(
				"the run cannot start, because it was approved for cluster %s, which is no longer the target. Abort it with tripodctl run abort %s, and start another run",
				asked, x.Committed.Run.Name))
		x.startWithoutApproval(moving, target, why)
		return
	}
	if why != "" {
		x.Wait(snapshot.ReasonNoTarget, fmt.Sprintf("the run is approved, but cannot start: %s", why))
		return
	}
	x.NoteApprovals(approved, "approved", loss)
	x.Status().Timeline.ApprovedAt = x.Timestamp()
	x.Finish(snapshot.StepApprove, "", "", "approved by "+strings.Join(approved.By, ", "))
	makeFirstChange(x.Step, moving, target.Cluster)
}

// startWithoutApproval starts a run that no longer requires an approval, because its target's hold has expired or
// the policy has changed.
func (x awaiting) startWithoutApproval(moving []*v1alpha1.Dataset, target targets.Target, why string) {
	if x.IsAutomatic() && (!x.Detection.Automatic() || !x.AnyDown(moving)) {
		return
	}
	if why != "" || target.NeedsApproval != "" {
		return
	}
	recordMoves(x.Step, moving, target)
	st := x.Status()
	st.Loss, st.Automatic = nil, x.Committed.Run.Spec.Requester == ""
	x.Finish(snapshot.StepApprove, "", "", "the run has started, because an approval is no longer needed. "+
		"This earlier request is withdrawn: "+x.Committed.Run.BareMessage())
	makeFirstChange(x.Step, moving, target.Cluster)
}
