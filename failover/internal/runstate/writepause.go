package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file decides how long the write pause of a switchover may last, and how it ends.

func pauseLimit(c *Case) time.Duration { return c.Committed.Run.Spec.PauseLimit() }

// writesClosedFor is how long writes have been closed, by the leaders' wall clocks. It paces the run
// and proves nothing. A clock that has run backwards counts as the limit.
func writesClosedFor(c *Case) time.Duration {
	at := c.Committed.Run.Status.Timeline.ClosingAt
	if at == nil {
		return 0
	}
	if passed := c.Now.Sub(at.Time); passed > -time.Second {
		return max(0, passed)
	}
	return pauseLimit(c)
}

// PauseRemaining is the timeout of one command during the pause.
func PauseRemaining(c *Case) time.Duration {
	return min(c.Config.Directive, max(time.Second, pauseLimit(c)-writesClosedFor(c)))
}

// AllOpened is true once clients may write at every target, because the target no longer waits for
// the source. A failover's target never waits for it.
func AllOpened(c *Case) bool {
	if !c.IsPlanned() {
		return true
	}
	for _, rd := range c.Committed.Run.Status.Datasets {
		d := c.Committed.Dataset(rd.Name)
		if d != nil && d.Status.Epoch <= rd.Epoch && !opened(c, snapshot.StepOpen, rd.Name) { // otherwise another run opens it
			return false
		}
	}
	return true
}

// opened is true if a primary has confirmed a step that opens it.
func opened(c *Case, name, dataset string) bool {
	result, done := c.Result(name, dataset)
	return c.Succeeded(name, dataset) || done && result.Outcome == snapshot.Done
}

// Open sends a command that lets the primary accept writes. A refusal means that the agent has carried out
// a newer command, so it is retried at the newer revision.
func (x *Step) Open(d *v1alpha1.Dataset, cluster, name string, c snapshot.Command) {
	c.Cluster, c.Dataset, c.Epoch, c.Primary = cluster, snapshot.Key(d), d.Status.Epoch, cluster
	c.SyncSet = append([]string{cluster}, d.Status.SyncTarget...)
	x.Send(name, c)
	switch result, done := x.Result(name, d.Name); {
	case done && result.Outcome == snapshot.Done:
		x.Finish(name, cluster, d.Name, "the primary is open for writing")
	case done && result.Outcome == snapshot.Refused:
		x.Fail(name, d.Name, result.Message)
	}
}

// RecordServed moves the start of the write pause by the time for which every source kept accepting writes after the hub's
// decision. It changes nothing if poolers have held the clients' transactions since before that decision.
func (x *Step) RecordServed(rd *v1alpha1.RunDataset, served time.Duration) {
	st := x.Status()
	if rd.ServedMillis > 0 || st.Timeline.ClosingAt == nil || snapshot.FindStep(st, snapshot.StepDrain, "") != nil {
		return
	}
	rd.ServedMillis = min(served, writesClosedFor(x.Case)).Milliseconds()
	first := slices.MinFunc(st.Datasets, func(a, b v1alpha1.RunDataset) int { return cmp.Compare(a.ServedMillis, b.ServedMillis) })
	st.Timeline.ClosingAt = new(metav1.NewMicroTime(st.Timeline.ClosingAt.Add(time.Duration(first.ServedMillis) * time.Millisecond)))
}

// RecordPauseEnd records the end of the write pause.
func (x *Step) RecordPauseEnd() {
	st := x.Status()
	if st.Timeline.OpenedAt != nil || st.Timeline.ClosingAt == nil {
		return
	}
	st.Timeline.OpenedAt = x.Timestamp()
	if st.Measured == nil {
		st.Measured = &v1alpha1.Measured{}
	}
	st.Measured.PauseSeconds = snapshot.FormatSeconds(writesClosedFor(x.Case))
	x.Note(snapshot.NoteResult, x.Committed.Run.Name, "open for writing; the pause was at most "+st.Measured.PauseSeconds+" s", 0)
}

// RollbackBlocker rolls a switchover back if a user aborts it, a step times out or a side is lost, as
// long as no target is open.
func RollbackBlocker(c *Case) *Blocker {
	if !c.IsPlanned() {
		return nil
	}
	if o := RollbackStarted(c); o != nil {
		return o
	}
	if reason, message := WhyRollBack(c); reason != "" && !TooLateToRollBack(c) {
		return &Blocker{rollBack, reason, message}
	}
	return nil
}

// TooLateToRollBack is true once a target is committed as the primary, so that no rollback is possible.
func TooLateToRollBack(c *Case) bool {
	return slices.ContainsFunc(moves(c), func(rd v1alpha1.RunDataset) bool {
		d := c.Committed.Dataset(rd.Name)
		return d != nil && d.Status.Epoch >= rd.Epoch && d.Status.Phase == v1alpha1.DatasetSteady
	})
}

// WhyRollBack explains why the run must roll back, or is empty.
func WhyRollBack(c *Case) (reason, message string) {
	closing := c.Committed.Run.Status.Phase == v1alpha1.RunClosing
	for _, rd := range moves(c) {
		sourceLost, targetLost := c.Detection.Unreachable(rd.PreviousPrimary), c.Detection.Unreachable(rd.Target)
		switch {
		case sourceLost && closing:
			return snapshot.ReasonSourceLost, fmt.Sprintf(
				"the switchover was cancelled, because the primary's cluster %s was lost before the handover. The hub will now consider an automatic failover",
				rd.PreviousPrimary)
		case sourceLost && targetLost: // the rollback ends in a failover, which an operator can send to a third replica
			return snapshot.ReasonTargetLost, fmt.Sprintf("the switchover was cancelled, because clusters %s and %s were both lost", rd.PreviousPrimary, rd.Target)
		case !c.Detection.Connected(rd.PreviousPrimary) && !closing:
			return "", "" // there is nothing to return to: the target goes on
		case targetLost:
			reason, message = snapshot.ReasonTargetLost, fmt.Sprintf("the switchover was cancelled, because the target cluster %s was lost before it took over",
				rd.Target)
		}
	}
	if by := c.AbortedBy(); by != "" {
		return snapshot.ReasonAborted, "the run was aborted by " + by
	}
	if limit := pauseLimit(c); reason == "" && writesClosedFor(c) >= limit {
		return snapshot.ReasonPauseLimit, fmt.Sprintf(
			"the switchover was cancelled, because writes had been blocked for the maximum of %v that --pause-limit allows (last status: %s)", limit,
			cmp.Or(c.Committed.Run.BareMessage(), "the run was in phase "+string(c.Committed.Run.Status.Phase)))
	}
	return reason, message
}

// RollbackStarted rolls back if an earlier leader started the rollback on a dataset and could not
// record it in the run.
func RollbackStarted(c *Case) *Blocker {
	if !c.IsPlanned() {
		return nil
	}
	for _, rd := range moves(c) {
		d := c.Committed.Dataset(rd.Name)
		if d == nil {
			continue
		}
		own := d.Status.Run == c.Committed.Run.Name
		if own && (d.Status.Phase == v1alpha1.DatasetSteady || d.Status.Epoch > rd.Epoch) || snapshot.ReturnedBy(d, c.Committed.Run) {
			return &Blocker{rollBack, snapshot.ReasonReturns, fmt.Sprintf("the switchover is being rolled back to the old primary in cluster %s", rd.PreviousPrimary)}
		}
	}
	return nil
}

// CaughtUp is true if the target has confirmed that it has all WAL of the closed source.
func CaughtUp(c *Case, d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	was := d.Status.CatchUp
	result, done := c.Result(snapshot.StepCatchUp, rd.Name)
	return was.Closed() && done && result.Outcome == snapshot.Done && result.PositionBytes >= was.FinalBytes
}
