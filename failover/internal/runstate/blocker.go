package runstate

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Blocker is something that keeps a run from continuing, and what the run does about it.
type Blocker struct {
	Action          action
	Reason, Message string
}

type action int

const (
	Suspend         action = iota // does nothing and reports nothing
	Wait                          // stays in its phase and reports why
	WaitInPreflight               // waits in Preflight
	pause                         // pauses until the cause is gone or a user acts
	rollBack                      // rolls back to its source
	resume                        // continues, because the cause of its pause is gone
	Abort                         // is aborted
	Complete                      // has finished its move, and skips its last hooks
)

// Final is true if the run ends.
func (o *Blocker) Final() bool { return o != nil && (o.Action == Abort || o.Action == Complete) }

// FirstBlocker returns the first argument that is not nil.
func FirstBlocker(all ...*Blocker) *Blocker {
	for _, o := range all {
		if o != nil {
			return o
		}
	}
	return nil
}

// Apply applies a blocker's action to the run.
func (x *Step) Apply(o *Blocker) {
	switch o.Action {
	case Suspend:
	case Wait:
		x.Wait(o.Reason, o.Message)
	case WaitInPreflight:
		if x.Committed.Run.Status.Phase != v1alpha1.RunPreflight {
			x.Enter(v1alpha1.RunPreflight)
		}
		x.Wait(o.Reason, o.Message)
	case pause:
		x.Pause(o.Reason, o.Message)
	case rollBack:
		x.StartRollback(o.Reason, o.Message)
	case resume:
		x.Resume(o.Message)
	case Abort:
		x.Abort(o.Reason, o.Message)
	case Complete:
		x.Complete()
		x.Wait(o.Reason, o.Message)
	}
}

// StartBlocker returns what keeps a run from starting after precedence has allowed it.
func StartBlocker(c *Case, moving []*v1alpha1.Dataset) *Blocker {
	return FirstBlocker(awaitReplacedRun(c), NothingToMove(c, moving), unreplaceable(c), outageUnconfirmed(c, moving), FailbackBlocker(c, moving))
}

// AbortedBeforeStart ends a run that a user has aborted before its first change.
func AbortedBeforeStart(c *Case) *Blocker {
	by := c.AbortedBy()
	if by == "" {
		return nil
	}
	return &Blocker{Abort, snapshot.ReasonAborted, fmt.Sprintf("the run was aborted by %s, and nothing was changed", by)}
}

// NothingToMove ends a run that has nothing to move.
func NothingToMove(c *Case, moving []*v1alpha1.Dataset) *Blocker {
	if len(moving) > 0 {
		return nil
	}
	spec, message := c.Committed.Run.Spec, ""
	switch {
	case spec.Backup != "":
		message = fmt.Sprintf(
			"there is nothing to restore, because application %s/%s has no initialized dataset that uses backups for recovery. Nothing was changed",
			spec.Application.Namespace, spec.Application.Name)
	case spec.RestoredDatabase != nil:
		message = fmt.Sprintf("there is nothing to replace, because application %s/%s has no dataset %s with a stable primary. Nothing was changed",
			spec.Application.Namespace, spec.Application.Name, spec.RestoredDatabase.Dataset)
	case spec.InsteadOf != "":
		message = fmt.Sprintf("--instead-of can only replace a failover that is waiting to promote a replica. "+
			"Run %s is not such a failover of application %s/%s, so nothing was changed",
			spec.InsteadOf, spec.Application.Namespace, spec.Application.Name)
	case spec.Action == v1alpha1.ActionFailback:
		message = fmt.Sprintf("no failback is needed, and nothing was changed. Every dataset of application %s/%s already has its primary in its home cluster",
			spec.Application.Namespace, spec.Application.Name)
	default:
		message = fmt.Sprintf("no dataset of application %s/%s has its primary in %s, so the run had nothing to move and nothing was changed",
			spec.Application.Namespace, spec.Application.Name, spec.From.Name())
	}
	return &Blocker{Abort, snapshot.ReasonNothingToDo, message}
}

// OutageEnded ends an automatic run whose outage has ended before its first change.
func OutageEnded(c *Case, moving []*v1alpha1.Dataset) *Blocker {
	if slices.ContainsFunc(moving, func(d *v1alpha1.Dataset) bool {
		return c.Detection.Classes[d.Status.Primary] != "" && !outages.Connected(c.Snapshot, d.Status.Primary) || replicas.PrimaryFaulty(c.Snapshot, d)
	}) {
		return nil
	}
	return SourceBack()
}

func SourceBack() *Blocker {
	return &Blocker{Abort, snapshot.ReasonSourceBack, "the primary's site is available again, so the failover was cancelled and nothing was changed"}
}

// outageUnconfirmed delays an automatic run while the outage is unconfirmed, or is not the only one.
func outageUnconfirmed(c *Case, moving []*v1alpha1.Dataset) *Blocker {
	switch {
	case !c.IsAutomatic():
		return nil
	case !c.Detection.Automatic():
		return &Blocker{Wait, snapshot.ReasonBreaker,
			fmt.Sprintf("%s%s. To move the application now: tripodctl failover %s", c.Detection.Breaker, c.Detection.Waiting, snapshot.Key(c.Committed.App))}
	case c.AnyDown(moving):
		return nil
	}
	if why := automatic.WhyUnconfirmed(c.Snapshot, c.Detection, c.Committed.App); why != "" && anyUnreachable(c, moving) {
		return &Blocker{Wait, snapshot.ReasonBreaker, why}
	}
	return &Blocker{Action: Suspend} // a new leader has not observed the fleet for long enough
}

func anyUnreachable(c *Case, datasets []*v1alpha1.Dataset) bool {
	return slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return c.Detection.Unreachable(d.Status.Primary) })
}

// ParentPaused delays a run before its first change while a user has paused its parent.
func ParentPaused(c *Case) *Blocker {
	for _, p := range c.Ancestors()[1:] {
		if p.Status.Phase == v1alpha1.RunPaused && p.Status.Reason == snapshot.ReasonPausedByPerson {
			return &Blocker{Wait, snapshot.ReasonParentPaused,
				fmt.Sprintf("this run is waiting, because a user has paused its parent run. To continue: tripodctl run resume %s", p.Name)}
		}
	}
	return nil
}

// Overtaken ends the run if another role change has taken over its dataset, or if the dataset is
// deleted (nil).
func Overtaken(c *Case, d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) *Blocker {
	if d != nil && (d.Status.Epoch < rd.Epoch || d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target) &&
		slices.Contains([]string{"", c.Committed.Run.Name, c.Committed.Run.Spec.InsteadOf}, d.Status.Run) {
		return nil
	}
	if d != nil && d.Status.Run == c.Committed.Run.Name && d.Status.Epoch == rd.Epoch+1 && d.Status.Primary == rd.PreviousPrimary && !c.IsPlanned() {
		return &Blocker{Abort, snapshot.ReasonOvertaken, fmt.Sprintf("the failover was cancelled, because its target cannot take over safely, and the old primary "+
			"in cluster %s is intact. Another run restarts that primary: tripodctl run %s",
			rd.PreviousPrimary, snapshot.FitName(d.Status.Run+snapshot.ContinuationSuffix))}
	}
	return &Blocker{Abort, snapshot.ReasonOvertaken, fmt.Sprintf("this run has stopped, because another failover or switchover has taken over dataset %s. "+
		"To find that run: tripodctl runs",
		rd.Name)}
}

// DecisionOutdated ends or delays an automatic run whose epoch was never committed and whose outage no
// longer exists. The leader that decided it may have died long ago, together with the quorum.
func DecisionOutdated(c *Case, moves []v1alpha1.RunDataset) *Blocker {
	if !c.IsAutomatic() {
		return nil
	}
	var moving []*v1alpha1.Dataset
	for _, rd := range moves {
		d := c.Committed.Dataset(rd.Name)
		if d == nil || d.Status.Phase != v1alpha1.DatasetSteady || d.Status.Epoch != rd.PreviousEpoch {
			return nil // a run that has changed something is completed
		}
		moving = append(moving, d)
	}
	if o := OutageEnded(c, moving); o != nil {
		return o
	}
	if o := outageUnconfirmed(c, moving); o != nil {
		// No request can replace a run in this phase, so the run must not wait for an operator's decision.
		if c.Detection.Breaker != "" || anyUnreachable(c, moving) && !c.AnyDown(moving) {
			return &Blocker{Abort, snapshot.ReasonBreaker, "the automatic failover was cancelled before it changed anything, because more than one " +
				"data center is affected. To move the application: tripodctl failover " + snapshot.Key(c.Committed.App).String()}
		}
		return o
	}
	for _, rd := range moves {
		if c.Committed.Run.Status.Timeline.ApprovedAt == nil && !replicas.Lossless(c.Snapshot, c.Detection, c.Committed.Dataset(rd.Name), rd.Target) {
			return &Blocker{Abort, snapshot.ReasonNoTarget, fmt.Sprintf(
				"the automatic failover was cancelled to avoid data loss, and nothing was changed. The target cluster %s is no longer a synchronous standby of dataset %s",
				rd.Target, rd.Name)}
		}
	}
	return nil
}

// OutageSpread pauses an automatic run if, before any promotion, the outages turn out to span more than
// one center (invariant I4).
func OutageSpread(c *Case) *Blocker {
	if !c.Committed.Run.Status.Automatic || c.IsPlanned() || c.Detection.Breaker == "" {
		return nil
	}
	if slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool {
		return d.Status.Run == c.Committed.Run.Name && d.Status.Phase != v1alpha1.DatasetFencing
	}) {
		return nil
	}
	return &Blocker{pause, snapshot.ReasonBreaker, c.Detection.Breaker + c.ResumeHint()}
}

// FailbackBlocker ends a failback whose preconditions fail. It ignores other runs.
func FailbackBlocker(c *Case, moving []*v1alpha1.Dataset) *Blocker {
	run := c.Committed.Run
	if run.Spec.Action != v1alpha1.ActionFailback || len(moving) == 0 {
		return nil
	}
	reason, message := automatic.WhyNoFailback(c.Snapshot, c.Detection, c.Committed.App, moving, run.Spec.To.Cluster)
	// An automatic failback can wait for an approval, so an outage of the hub can come after its creation. A leader
	// that has just started may not know of that outage.
	unobserved := c.Fleet.AfterOutage || c.Fleet.Prompt < replicas.HoldTime(c.Committed.App)
	if home := moving[0].Home(); reason == "" && run.Spec.Requester == "" && unobserved && !automatic.HomeIsStable(c.Snapshot, c.Committed.App, home) {
		reason, message = snapshot.ReasonHeld, fmt.Sprintf(
			"the hub was down or its leader has restarted, so it fails back automatically only after cluster %s has been stable for %v",
			home, replicas.HoldTime(c.Committed.App))
	}
	if reason == "" {
		return nil
	}
	return &Blocker{Abort, reason, message + ". The run has ended, and nothing was changed"}
}
