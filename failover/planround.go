package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// round is the one question that the run of a plan asks for all its applications.
type round struct{ *planStep }

// asks is true when somebody must agree before every application can be moved.
func (x round) asks() bool {
	return slices.ContainsFunc(x.status().Applications, func(a v1alpha1.RunApplication) bool {
		return a.NeedsApproval != "" && a.State != v1alpha1.ApplicationFailed
	})
}

// show sums up the loss that they agree to: one round for all applications that need it.
func (x round) show() {
	if !x.asks() {
		return
	}
	st := x.status()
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
		losers = append(losers, fmt.Sprintf("%s %s and %d bytes", a.Key(), extent(a.Loss), a.Loss.Bytes))
	}
	if loss.Possible {
		loss.Message = fmt.Sprintf("%d applications may lose writes, up to %s each and %d bytes together: %s", len(losers), extent(&loss), loss.Bytes, some(losers))
	}
	if st.Loss == nil || loss.Seconds > st.Loss.Seconds {
		st.Loss = &loss
	}
	if st.Timeline.AwaitingSince == nil {
		st.Timeline.AwaitingSince = x.mark()
	}
}

func (x round) question() string {
	st := x.status()
	reasons := map[string]int{}
	for i := range st.Applications {
		if a := &st.Applications[i]; a.NeedsApproval != "" && a.State != v1alpha1.ApplicationFailed {
			reasons[a.NeedsApproval]++
		}
	}
	var texts []string
	for _, reason := range sortedKeys(reasons) {
		texts = append(texts, fmt.Sprintf("%d because %s", reasons[reason], reason))
	}
	text := "applications need an approval: " + some(texts)
	if st.Loss != nil && st.Loss.Possible {
		text += "; " + st.Loss.Message
	}
	return fmt.Sprintf("%s. Approve all of them with: tripodctl approve %s", text, x.was.Run.Name)
}

// grow shows the loss anew when more is lost by now than was shown.
func (x round) grow() {
	st := x.status()
	before := st.Loss.DeepCopy()
	for i := range st.Applications {
		a := &st.Applications[i]
		app := x.applicationNamed(a)
		if a.Loss == nil || !a.Loss.Possible || app == nil {
			continue
		}
		moving := x.planning().movedBy(x.was.Run, x.datasetsOf(app))
		if len(moving) == 0 {
			continue
		}
		if c, why := weigh(x.Snapshot, x.det, app, moving, a.Target); why == "" && c.soFar > a.Loss.Seconds {
			a.Loss = shown(c.Target)
		}
	}
	if x.show(); st.Loss.Seconds > before.Seconds {
		x.wait(ReasonApproval, x.question())
		return
	}
	st.Applications = x.was.Run.DeepCopy().Status.Applications
}

// said judges the one round of approvals.
func (x round) said() Approved {
	run, since := x.was.Run, time.Time{}
	if at := x.status().Timeline.AwaitingSince; at != nil {
		since = at.Time
	}
	return CountApprovals(x.Snapshot, x.planning().policyOf(run), run.Name, stepApprove, &run.Spec, since, x.status().Loss)
}

// agree journals that the round is over, if it is.
func (x round) agree(approved Approved) {
	if !approved.Enough {
		return
	}
	x.consent(approved, "approved for all applications that need it", x.status().Loss)
	x.status().Timeline.ApprovedAt = x.mark()
	x.finish(stepApprove, "", "", "approved by "+strings.Join(approved.By, ", "))
}

// approve judges the approvals that applications of an automatic run wait for
// while the others go on.
func (x round) approve() {
	st := x.status()
	x.relent()
	x.restrain()
	if st.Timeline.ApprovedAt != nil || !x.asks() {
		return
	}
	x.show()
	x.begin(stepApprove, "", "")
	approved := x.said()
	x.agree(approved)
	refused := false
	for i := range st.Applications {
		a := &st.Applications[i]
		open := a.State != v1alpha1.ApplicationCompleted && a.State != v1alpha1.ApplicationFailed && x.run(childName(x.was.Run.Name, a)) == nil
		if approved.Rejected != "" && a.NeedsApproval != "" && open {
			a.State, a.Reason, a.Message = v1alpha1.ApplicationFailed, ReasonRejected, "rejected by "+approved.Rejected
			refused = true
		}
	}
	if refused {
		x.dissent(approved)
	}
}

// relent takes an application out of the engine's open question when nobody would be asked
// about it today: a hold has passed, or a better target is back. The question of a safety
// rule stands.
func (x round) relent() {
	st := x.status()
	if !x.unasked() || st.Timeline.ApprovedAt != nil || x.unsafe() != "" {
		return
	}
	for i := range st.Applications {
		a := &st.Applications[i]
		if a.Loss == nil || settled(a.State) || x.run(childName(x.was.Run.Name, a)) != nil {
			continue
		}
		today := *a
		if x.assess(&today, true); today.Target != "" && today.NeedsApproval == "" {
			*a = today
			x.note(NoteDecision, a.Key(), "needs no approval any more: its target is "+a.Target, 0)
		}
	}
	if journalled(st, stepApprove, "") != nil && !slices.ContainsFunc(st.Applications, func(a v1alpha1.RunApplication) bool { return a.NeedsApproval != "" }) {
		x.finish(stepApprove, "", "", "no longer needed")
	}
}

// restrain has every application that has not begun wait for the one round of
// approvals while a safety rule is broken. Once it has been asked, the question
// stands.
func (x round) restrain() {
	why := x.unsafe()
	if why == "" || x.status().Timeline.ApprovedAt != nil {
		return
	}
	for i := range x.status().Applications {
		a := &x.status().Applications[i]
		if a.NeedsApproval == "" && !settled(a.State) && x.run(childName(x.was.Run.Name, a)) == nil {
			a.NeedsApproval = why
		}
	}
}
