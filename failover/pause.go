package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The write pause of a switchover: how long it may take, and how it ends.

// writePause says how a switchover stands while writes are closed: on, back, or open.
type writePause struct{ *Case }

func (c writePause) pauseLimit() time.Duration { return c.was.Run.Spec.PauseLimit() }

// closedFor is for how long writes have been closed, by the leaders' wall clocks:
// it paces the run and proves nothing. A clock that ran backwards counts as the
// limit.
func (c writePause) closedFor() time.Duration {
	at := c.was.Run.Status.Timeline.ClosingAt
	if at == nil {
		return 0
	}
	if passed := c.Now.Sub(at.Time); passed > -time.Second {
		return max(0, passed)
	}
	return c.pauseLimit()
}

// pauseLeft bounds one command of the pause.
func (c writePause) pauseLeft() time.Duration {
	return min(c.Config.Directive, max(time.Second, c.pauseLimit()-c.closedFor()))
}

// opens is true when clients may write at every target: it need no longer wait for the
// source. A failover's target never did.
func (c writePause) opens() bool {
	if !c.planned() {
		return true
	}
	for _, rd := range c.was.Run.Status.Datasets {
		d := c.was.dataset(rd.Name)
		if d != nil && d.Status.Epoch <= rd.Epoch && !c.opened(stepOpen, rd.Name) { // else it is another run's to open
			return false
		}
	}
	return true
}

// opened is true when a primary has answered to a step that opens it.
func (c writePause) opened(name, dataset string) bool {
	result, done := c.answer(name, dataset)
	return c.succeeded(name, dataset) || done && result.Outcome == Done
}

// open carries out one command that lets the primary write. A refusal means
// that something newer was carried out: it is tried again at the newer revision.
func (x *step) open(d *v1alpha1.Dataset, cluster, name string, c Command) {
	c.Cluster, c.Dataset, c.Epoch, c.Primary = cluster, key(d), d.Status.Epoch, cluster
	c.SyncSet = append([]string{cluster}, d.Status.SyncTarget...)
	x.ask(name, c)
	switch result, done := x.answer(name, d.Name); {
	case done && result.Outcome == Done:
		x.finish(name, cluster, d.Name, "open for writing")
	case done && result.Outcome == Refused:
		x.fail(name, d.Name, result.Message)
	}
}

// pauseEnds marks the end of the write pause.
func (x *step) pauseEnds() {
	st := x.status()
	if st.Timeline.OpenedAt != nil || st.Timeline.ClosingAt == nil {
		return
	}
	st.Timeline.OpenedAt = x.mark()
	if st.Measured == nil {
		st.Measured = &v1alpha1.Measured{}
	}
	st.Measured.PauseSeconds = seconds(x.closed.closedFor())
	x.note(NoteResult, x.was.Run.Name, "open for writing; the pause was at most "+st.Measured.PauseSeconds+" s", 0)
}

// turnsBack has a switchover return when a person asks for it, a step takes too long or a
// side is lost, as long as no target is open.
func (c writePause) turnsBack() *obstacle {
	if !c.planned() {
		return nil
	}
	if o := c.overruled(); o != nil {
		return o
	}
	if reason, message := c.whyBack(); reason != "" && !c.late() {
		return &obstacle{returns, reason, message}
	}
	return nil
}

// late is true when a target is committed as the primary: there is no way back.
func (c writePause) late() bool {
	return slices.ContainsFunc(c.course.moves(), func(rd v1alpha1.RunDataset) bool {
		d := c.was.dataset(rd.Name)
		return d != nil && d.Status.Epoch >= rd.Epoch && d.Status.Phase == v1alpha1.DatasetSteady
	})
}

// whyBack says why the run must return, or is empty.
func (c writePause) whyBack() (reason, message string) {
	closing := c.was.Run.Status.Phase == v1alpha1.RunClosing
	for _, rd := range c.course.moves() {
		source, target := c.det.Classes[rd.PreviousPrimary], c.det.Classes[rd.Target]
		switch {
		case source == Lost && closing:
			return ReasonSourceLost, fmt.Sprintf("%s was lost before the epoch was committed: a failover is decided upon by itself", rd.PreviousPrimary)
		case source != Healthy && source != Unobservable && !closing:
			return "", "" // there is nothing to return to: the target goes on
		case target == Lost:
			reason, message = ReasonTargetLost, rd.Target+" was lost before it took over"
		}
	}
	if by := c.abortedBy(); by != "" {
		return ReasonAborted, "aborted by " + by
	}
	if limit := c.pauseLimit(); reason == "" && c.closedFor() >= limit {
		return ReasonPauseLimit, fmt.Sprintf("writes were closed for %v and not open yet: %s", limit, cmp.Or(c.was.Run.BareMessage(), "the run was "+string(c.was.Run.Status.Phase)))
	}
	return reason, message
}

// overruled returns when a leader has begun the return on a dataset and could
// not journal it.
func (c writePause) overruled() *obstacle {
	if !c.planned() {
		return nil
	}
	for _, rd := range c.course.moves() {
		d := c.was.dataset(rd.Name)
		if d == nil {
			continue
		}
		ours := d.Status.Run == c.was.Run.Name
		if ours && (d.Status.Phase == v1alpha1.DatasetSteady || d.Status.Epoch > rd.Epoch) || returnedBy(d, c.was.Run) {
			return &obstacle{returns, ReasonReturns, "the return to " + rd.PreviousPrimary + " has begun"}
		}
	}
	return nil
}

// caughtUp is true when the target has answered that it holds all that the closed source
// had.
func (c writePause) caughtUp(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	was := d.Status.CatchUp
	result, done := c.answer(stepCatchUp, rd.Name)
	return was.Closed() && done && result.Outcome == Done && result.PositionBytes >= was.FinalBytes
}
