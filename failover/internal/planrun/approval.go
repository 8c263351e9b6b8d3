package planrun

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// approvalRound is the single approval request of a plan run, for all its applications.
type approvalRound struct{ *Run }

// required is true if any application requires an approval.
func (x approvalRound) required() bool {
	return slices.ContainsFunc(x.Status().Applications, func(a v1alpha1.RunApplication) bool {
		return a.NeedsApproval != "" && a.State != v1alpha1.ApplicationFailed
	})
}

// showLoss sums the data loss of all applications that require an approval.
func (x approvalRound) showLoss() {
	if !x.required() {
		return
	}
	st := x.Status()
	var loss v1alpha1.LossEstimate
	var losers []string
	for i := range st.Applications {
		a := &st.Applications[i]
		if a.NeedsApproval == "" || a.State == v1alpha1.ApplicationFailed || a.Loss == nil || !a.Loss.Possible {
			continue
		}
		loss.Possible = true
		loss.Bytes += a.Loss.Bytes
		loss.Seconds = max(loss.Seconds, a.Loss.Seconds)
		if a.Loss.Extent != "" {
			loss.Extent = a.Loss.Extent
		}
		amount := snapshot.DescribeLoss(a.Loss)
		if a.Loss.Bytes > 0 {
			amount += fmt.Sprintf(", %d bytes", a.Loss.Bytes)
		}
		losers = append(losers, fmt.Sprintf("%s (%s)", a.Key(), amount))
	}
	if loss.Possible {
		loss.Message = fmt.Sprintf("%d applications may lose writes if the run continues: %s. The largest possible loss is %s",
			len(losers), snapshot.JoinFirst(losers), snapshot.DescribeLoss(&loss))
	}
	if st.Loss == nil || loss.Seconds > st.Loss.Seconds {
		st.Loss = &loss
	}
	if st.Timeline.AwaitingSince == nil {
		st.Timeline.AwaitingSince = x.Timestamp()
	}
}

func (x approvalRound) question() string {
	st := x.Status()
	reasons := map[string]int{}
	for i := range st.Applications {
		if a := &st.Applications[i]; a.NeedsApproval != "" && a.State != v1alpha1.ApplicationFailed {
			reasons[a.NeedsApproval]++
		}
	}
	var texts []string
	for _, reason := range detection.SortedKeys(reasons) {
		texts = append(texts, fmt.Sprintf("for %d of the applications, because %s", reasons[reason], reason))
	}
	text := "an approval is needed " + snapshot.JoinFirst(texts)
	if st.Loss != nil && st.Loss.Possible {
		text += ". " + st.Loss.Message
	}
	return fmt.Sprintf("%s. Approve all of them with: tripodctl approve %s", text, x.Committed.Run.Name)
}

// updateLoss requests the approval again if the data loss now exceeds what was shown.
func (x approvalRound) updateLoss() {
	st := x.Status()
	before := st.Loss.DeepCopy()
	for i := range st.Applications {
		a := &st.Applications[i]
		app := x.applicationNamed(a)
		if a.Loss == nil || x.IsPlanned() || x.RecoversRegion() || app == nil {
			continue
		}
		moving := planning.MovedBy(x.Snapshot, x.Committed.Run, x.DatasetsOf(app))
		if len(moving) == 0 {
			continue
		}
		if c, why := targets.Evaluate(x.Snapshot, x.Detection, app, moving, a.Target); why == "" && c.Exceeds(a.Loss) {
			a.Loss = runstate.ShownLoss(c.Target)
		}
	}
	if x.showLoss(); st.Loss.Seconds > before.Seconds {
		x.Wait(snapshot.ReasonApproval, x.question())
		return
	}
	st.Applications = x.Committed.Run.DeepCopy().Status.Applications
}

// count counts the approvals of the request.
func (x approvalRound) count() approvals.Approved {
	var since time.Time
	if at := x.Status().Timeline.AwaitingSince; at != nil {
		since = at.Time
	}
	return runstate.CountApprovalsSince(x.Case, since, x.Status().Loss)
}

// close records the end of the request, if there are enough approvals.
func (x approvalRound) close(approved approvals.Approved) {
	if !approved.Enough {
		return
	}
	x.NoteApprovals(approved, "the run was approved for all applications that need it", x.Status().Loss)
	x.Status().Timeline.ApprovedAt = x.Timestamp()
	x.Finish(snapshot.StepApprove, "", "", "approved by "+strings.Join(approved.By, ", "))
}

// approve counts the approvals that some applications of an automatic run wait for while the others
// continue.
func (x approvalRound) approve() {
	st := x.Status()
	x.releaseApplications()
	x.enforceSafetyRules()
	if st.Timeline.ApprovedAt != nil || !x.required() {
		return
	}
	x.showLoss()
	x.Begin(snapshot.StepApprove, "", "")
	approved := x.count()
	x.close(approved)
	refused := false
	for i := range st.Applications {
		a := &st.Applications[i]
		open := a.State != v1alpha1.ApplicationCompleted && a.State != v1alpha1.ApplicationFailed && x.FindRun(childName(x.Committed.Run.Name, a)) == nil
		if approved.Rejected != "" && a.NeedsApproval != "" && open {
			a.State, a.Reason, a.Message = v1alpha1.ApplicationFailed, snapshot.ReasonRejected, "the run was rejected by "+approved.Rejected
			refused = true
		}
	}
	if refused {
		x.NoteRejection(approved)
	}
}

// releaseApplications removes an application from an automatic run's open request if it no longer requires an approval,
// because a hold has expired or a better target is back. A request that a safety rule caused remains.
func (x approvalRound) releaseApplications() {
	st := x.Status()
	if !x.IsAutomatic() || st.Timeline.ApprovedAt != nil || x.ViolatedSafetyRule() != "" {
		return
	}
	for i := range st.Applications {
		a := &st.Applications[i]
		if a.Loss == nil || planning.Settled(a.State) || x.FindRun(childName(x.Committed.Run.Name, a)) != nil {
			continue
		}
		today := *a
		if x.assess(&today, true); today.Target != "" && today.NeedsApproval == "" {
			*a = today
			x.Note(snapshot.NoteDecision, a.Key(), "the application no longer needs an approval, and will move to cluster "+a.Target, 0)
		}
	}
	if snapshot.FindStep(st, snapshot.StepApprove, "") != nil && !slices.ContainsFunc(st.Applications, func(a v1alpha1.RunApplication) bool {
		return a.NeedsApproval != ""
	}) {
		x.Finish(snapshot.StepApprove, "", "", "an approval is no longer needed")
	}
}

// enforceSafetyRules makes every application that has not started wait for the approval while a safety rule is
// violated. The request then remains.
func (x approvalRound) enforceSafetyRules() {
	why := x.ViolatedSafetyRule()
	if why == "" || x.Status().Timeline.ApprovedAt != nil {
		return
	}
	for i := range x.Status().Applications {
		a := &x.Status().Applications[i]
		if a.NeedsApproval == "" && !planning.Settled(a.State) && x.FindRun(childName(x.Committed.Run.Name, a)) == nil {
			a.NeedsApproval = why
		}
	}
}
