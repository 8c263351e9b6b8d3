package failover

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// awaiting is the phase in which people are asked.
type awaiting struct{ *step }

// advance waits for people. The loss that they are shown is the one that
// was estimated when the question was asked; the source has stopped writing by
// then, or it is heard again and the question is void.
func (x awaiting) advance() {
	moving := x.course.moving()
	if o := foremost(x.obstacles.idle(moving), x.obstacles.gated(moving)); o != nil {
		x.heed(o)
		return
	}
	loss := x.was.Run.Status.Loss
	target, why := x.course.target(moving)
	if why == "" && x.status().Reason == "" { // a pause has taken the question's place
		asked := target
		asked.Loss = *cmp.Or(loss, &target.Loss)
		x.wait(ReasonApproval, x.course.question(asked))
	}
	if more := x.course.grown(moving); more != nil {
		loss = shown(*more)
		x.status().Loss = loss
		x.wait(ReasonApproval, x.course.question(*more))
	}
	approved := x.course.approved(loss)
	if approved.Rejected != "" {
		x.dissent(approved)
		x.abort(ReasonRejected, "rejected by "+approved.Rejected)
		return
	}
	if !approved.Enough {
		x.answersItself(moving, target, why)
		return
	}
	if asked := x.course.askedAbout(); why == "" && target.Cluster != asked {
		x.wait(ReasonNoTarget, fmt.Sprintf("approved for %s, which is no longer the target: tripodctl run abort %s, and start another run", asked, x.was.Run.Name))
		x.answersItself(moving, target, why)
		return
	}
	if why != "" {
		x.wait(ReasonNoTarget, "approved, but "+why)
		return
	}
	x.consent(approved, "approved", loss)
	x.status().Timeline.ApprovedAt = x.mark()
	x.finish(stepApprove, "", "", "approved by "+strings.Join(approved.By, ", "))
	x.start(moving, target.Cluster)
}

// answersItself starts a run that would not ask today: the hold of its target has
// passed, or the policy was changed. target and why are the answer of course.target.
func (x awaiting) answersItself(moving []*v1alpha1.Dataset, target Target, why string) {
	if x.unasked() && (!x.det.Automatic() || !x.anyDown(moving)) {
		return
	}
	if why != "" || target.NeedsApproval != "" {
		return
	}
	x.plan(moving, target)
	st := x.status()
	st.Loss, st.Automatic = nil, x.was.Run.Spec.Requester == ""
	x.finish(stepApprove, "", "", "no longer needed: "+x.was.Run.BareMessage())
	x.start(moving, target.Cluster)
}
