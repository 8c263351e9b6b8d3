package failover

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// preflight is the phase before the first change.
type preflight struct{ *step }

// advance decides whether the run may begin. Nothing has been changed yet, so
// it may also end here without a trace on the datasets.
func (x preflight) advance() {
	moving := x.course.moving()
	if o := x.obstacles.unbegun(moving); o != nil {
		x.heed(o)
		return
	}
	target, why := x.course.target(moving)
	if why != "" {
		x.heed(&obstacle{looks, ReasonNoTarget, why})
		return
	}
	if o := x.obstacles.parentPaused(); o != nil {
		x.heed(o)
		return
	}
	x.plan(moving, target)
	if target.NeedsApproval != "" {
		accepted := x.course.approvedBefore(target, moving)
		if accepted == nil {
			x.askPeople(target)
			return
		}
		x.approvedWith(x.was.Run.Spec.Parent, accepted)
	}
	x.status().Automatic = x.was.Run.Spec.Requester == "" && target.NeedsApproval == ""
	x.start(moving, target.Cluster)
}

// takeUp goes on where an earlier leader committed the first change but died before it
// journalled that.
func (x preflight) takeUp() {
	if x.planned() {
		x.enter(v1alpha1.RunClosing)
	} else {
		x.enter(v1alpha1.RunFencing)
	}
	x.adopt()
}

// plan journals which dataset moves from where to where.
func (x *step) plan(moving []*v1alpha1.Dataset, target Target) {
	st := x.status()
	st.Datasets = nil
	for _, d := range moving {
		st.Datasets = append(st.Datasets, v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.Primary,
			Target: target.Cluster, PreviousEpoch: d.Status.Epoch, Epoch: d.Status.Epoch + 1, Unenforced: unenforced(d)})
		if open := unenforced(d); open != "" {
			x.note(NoteObservation, key(d).String(), open, 0)
		}
		since := x.sinceHeard(d.Status.Primary, 0)
		x.note(NoteObservation, d.Status.Primary, fmt.Sprintf("%s is %s: %s; sync set of %s is [%s] at epoch %d", d.Status.Primary,
			x.det.Classes[d.Status.Primary], x.det.Reasons[d.Status.Primary], key(d), strings.Join(d.Status.SyncSet, " ")+quorumText(d), d.Status.Epoch), since)
	}
	x.keepPolicy()
	x.decided()
	x.note(NoteDecision, target.Cluster, fmt.Sprintf("target %s; approval: %s; possible loss: %v", target.Cluster, orNone(target.NeedsApproval), target.Loss.Possible), 0)
}

// start makes the first change: the epoch, or for a switchover the write ban.
func (x *step) start(moving []*v1alpha1.Dataset, target string) {
	if x.planned() {
		x.enter(v1alpha1.RunClosing)
		x.status().Timeline.ClosingAt = x.mark()
		for _, d := range moving {
			x.ban(x.now.dataset(d.Name), target)
			x.begin(stepClose, d.Status.Primary, d.Name)
		}
		return
	}
	x.enter(v1alpha1.RunFencing)
	for _, d := range moving {
		x.takeRole(x.now.dataset(d.Name), target)
		x.begin(stepFence, d.Status.Primary, d.Name)
	}
}

// askPeople shows what a move to a target may lose, and waits for them.
func (x preflight) askPeople(target Target) {
	x.enter(v1alpha1.RunAwaitingApproval)
	x.status().Timeline.AwaitingSince = x.mark()
	x.status().Loss = shown(target)
	x.wait(ReasonApproval, x.course.question(target))
	x.begin(stepApprove, "", "")
}

// approvedWith journals the word of people about the plan's run that ordered this one as
// one about this.
func (x preflight) approvedWith(parent string, accepted *v1alpha1.LossEstimate) {
	x.status().Loss, x.status().Timeline.ApprovedAt = accepted, x.mark()
	x.finish(stepApprove, "", "", "approved with run "+parent)
	x.note(NoteApproval, parent, fmt.Sprintf("approved with run %s; %s", parent, acceptance(accepted)), 0)
}
