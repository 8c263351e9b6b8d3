package failover

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// promoting is the phase in which the target takes the role.
type promoting struct{ *step }

// advance commands the promotion of each dataset whose permission to promote
// is committed, and routes when all of them have been proven by a write.
func (x promoting) advance() {
	if o := x.closed.turnsBack(); o != nil {
		x.heed(o)
		return
	}
	x.refuseAbort()
	all := true
	for i := range x.status().Datasets {
		rd := &x.status().Datasets[i]
		d := x.was.dataset(rd.Name)
		if o := x.obstacles.overtaken(d, rd); o != nil {
			x.heed(o)
			return
		}
		switch {
		case d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch:
			x.makeUp(d, rd)
			rd.Promoted = true
			x.finish(stepPromote, rd.Target, rd.Name, "promoted")
		case d.Status.Phase == v1alpha1.DatasetPromoting:
			if x.promote(d, rd); !x.in(v1alpha1.RunPromoting) {
				return
			}
		}
		all = all && rd.Promoted
	}
	if all && len(x.status().Datasets) > 0 {
		x.promoted()
	}
}

// makeUp journals what the dataset says was done before a promotion: the leader
// that did it may have died before it could.
func (x promoting) makeUp(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	rd.FenceProof = d.Status.FenceProof
	x.finish(stepFence, rd.PreviousPrimary, d.Name, string(rd.FenceProof))
	if !x.planned() {
		return
	}
	closed, caught := "closed in order", "nothing is missing"
	if c := d.Status.CatchUp; c != nil {
		closed, caught = closed+"; its log ends at "+c.FinalPosition, "holds "+c.TargetPosition+": "+caught
	}
	x.finish(stepClose, rd.PreviousPrimary, d.Name, closed)
	x.finish(stepCatchUp, rd.Target, d.Name, caught)
}

// promote carries out one promotion, or leaves the phase where it cannot be.
func (x promoting) promote(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	x.makeUp(d, rd)
	catchUp := d.Status.CatchUp
	switch {
	case catchUp != nil && !catchUp.Proven():
		x.returnTo(ReasonNotClosed, fmt.Sprintf("%s is not proven to hold all of dataset %s: it has the log up to %q, and the source has ended at %q",
			rd.Target, key(d), catchUp.TargetPosition, catchUp.FinalPosition))
		return
	case x.det.Classes[rd.Target] == Lost && catchUp == nil:
		x.pause(ReasonTargetLost, fmt.Sprintf("%s was lost before it was promoted: the run goes on when it is back%s", rd.Target, x.instead.hint()))
		return
	case rd.Promoted:
		return // it waits for the others of the run
	}
	c := Command{Cluster: rd.Target, Dataset: key(d), Verb: VerbPromote, Epoch: d.Status.Epoch, Primary: rd.Target,
		SyncSet: append([]string{rd.Target}, firstStandbys(d)...), Parameters: x.backups().parameters(d)}
	if catchUp != nil {
		// Until it is opened it acknowledges nothing that the source lacks: so
		// the run can still return without a loss.
		c.SyncSet = []string{rd.Target, rd.PreviousPrimary}
	}
	x.ask(stepPromote, c)
	x.attachFirstStandby(d)
	result, done := x.answer(stepPromote, d.Name)
	refused := fmt.Sprintf("%s refused to be promoted for %s at epoch %d: %s", rd.Target, key(d), rd.Epoch, result.Message)
	switch {
	case done && result.Outcome == Refused && catchUp != nil:
		x.returnTo(ReasonRefused, refused)
	case done && result.Outcome == Refused:
		x.pause(ReasonRefused, refused+x.resumeHint()+x.instead.hint())
	case done && result.Outcome == Done:
		x.tookOver(d, rd, result)
	case catchUp == nil:
		if why := x.failure(stepPromote, d.Name); why != "" { // it stays while the next attempt is under way
			x.wait("", fmt.Sprintf("%s is not the primary of %s yet, and asked again: %s%s", rd.Target, key(d), why, x.instead.hint()))
		}
	}
}

// tookOver journals a promotion that a write has proven. A failover's role change ends with
// that, so the standbys follow and the next loss is answered, whatever the run still does.
func (x promoting) tookOver(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset, result Result) {
	if d.Status.CatchUp == nil {
		settle(x.now.dataset(d.Name), x.mark())
	}
	rd.Promoted = true
	text := proofOfService(result)
	x.finish(stepPromote, rd.Target, d.Name, text)
	x.milestone(MarkPromoted, NoteResult, rd.Target, text, x.sinceDown(rd))
}

// commitProven ends the role changes of a paused failover whose promotion is proven.
func (x promoting) commitProven() {
	for i := range x.status().Datasets {
		rd := &x.status().Datasets[i]
		d := x.now.dataset(rd.Name)
		if d == nil || d.Status.Epoch != rd.Epoch || d.Status.Phase != v1alpha1.DatasetPromoting {
			continue
		}
		if rd.Promoted {
			settle(d, x.mark())
		} else if result, done := x.answer(stepPromote, rd.Name); done && result.Outcome == Done {
			x.tookOver(d, rd, result)
		}
	}
}

// promoted writes the account of the promotion and, when its hooks are through, the routes.
func (x promoting) promoted() {
	st := x.status()
	rd := st.Datasets[0]
	since := x.sinceDown(&rd)
	if st.Timeline.PromotedAt == nil {
		st.Timeline.PromotedAt = x.mark()
		st.Measured.PromoteSeconds = seconds(since - total(st.Measured.DetectSeconds, st.Measured.FenceSeconds))
	}
	// Where no name leads to the application there is no route to wait for.
	const direct = "nothing leads here by a name"
	unrouted := len(x.was.Services) == 0 && !x.planned()
	if unrouted {
		x.restored(direct)
	}
	hook := x.dueHook(v1alpha1.RunRouting)
	if hook == nil || !x.planned() { // a switchover takes no writes yet, and its hooks may still send it back
		x.settleAll()
	}
	if hook != nil {
		if x.planned() || x.settled() {
			x.hooking.do(hook, hookStep+hook.Name)
		}
		return
	}
	x.enter(v1alpha1.RunRouting)
	x.route()
	if unrouted && x.dueHook(v1alpha1.RunVerifying) == nil {
		x.verify(direct)
	}
}

// settleAll ends the role change of every dataset. The journal may be ahead of one when
// one of two parallel writes was lost.
func (x *step) settleAll() {
	for _, rd := range x.status().Datasets {
		d := x.now.dataset(rd.Name)
		if d != nil && d.Status.Epoch == rd.Epoch && d.Status.Phase == v1alpha1.DatasetPromoting {
			settle(d, x.mark())
		}
	}
}

// proofOfService words how a promotion was proven.
func proofOfService(result Result) string {
	if result.Proof != "" {
		return fmt.Sprintf("proven without a write, in %v: %s", result.Elapsed, result.Proof)
	}
	return fmt.Sprintf("proven by a write at %s, timeline %d, in %v", result.Position, result.Timeline, result.Elapsed)
}
