// Package precedence decides which of several runs continues, and which yields to an outage.
package precedence

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// These rules decide which run may wait, and which yields to an outage (docs/safety.md#what-may-wait).
// They apply before a run's phase is examined, so they hold whatever the run waits for:
//
//   - A run that has changed nothing ends if another outage occurs, if its own outage ends, or if a
//     user aborts it.
//   - A run whose promotion is committed ends at the next outage.
//   - A run between those two points is completed, unless a user requests a replacement run.
//   - An application or a plan has one move at a time. A second move is refused, but a requested
//     failover replaces a move that has changed nothing.
//   - A rejection applies to one outage, and a plan has one run for each outage.
//   - A drill yields to every outage and every move.

// Blockers returns a blocker for each unfinished move of one application, in the order of their rank. A
// move whose blocker is nil continues.
func Blockers(moves []*runstate.Case) []*runstate.Blocker {
	verdicts := make([]*runstate.Blocker, len(moves))
	var owner *v1alpha1.RecoveryRun // the move that has changed something
	next := -1                      // the move that has changed nothing and may start
	for i, move := range moves {
		c, run := move, move.Committed.Run
		if outages.HasChanged(c.Snapshot, run) {
			verdicts[i], owner = runstate.FirstBlocker(nextOutage(c), rollbackImpossible(c), runstate.ReplacementBlocker(c)), run
			continue
		}
		switch o := runstate.FirstBlocker(refuseConcurrent(c, owner), obsolete(c)); {
		case o != nil && (next < 0 || o.Reason != snapshot.ReasonNothingToDo): // otherwise the message names the earlier move
			verdicts[i] = o
		case next < 0:
			next = i
		case o == nil && run.Spec.Displaces(&moves[next].Committed.Run.Spec):
			verdicts[next], next = displacedBy(run), i
		default:
			verdicts[i] = RefusedFor(run, moves[next].Committed.Run)
		}
	}
	// No move starts before the end of its competitors is committed, because a deposed leader may still be
	// starting one of them.
	if next >= 0 && slices.ContainsFunc(verdicts, (*runstate.Blocker).Final) {
		verdicts[next] = &runstate.Blocker{Action: runstate.Suspend}
	}
	return verdicts
}

func displacedBy(run *v1alpha1.RecoveryRun) *runstate.Blocker {
	return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonReplaced,
		Message: fmt.Sprintf("run %s, requested by %s, replaces this run. This run has ended, and nothing was changed", run.Name, run.Spec.Requester)}
}

func RefusedFor(run, first *v1alpha1.RecoveryRun) *runstate.Blocker {
	reason, message := run.Spec.RefusedFor(first)
	return &runstate.Blocker{Action: runstate.Abort, Reason: reason, Message: message}
}

// refuseConcurrent refuses a move while another one, which it does not replace, has changed something.
func refuseConcurrent(c *runstate.Case, owner *v1alpha1.RecoveryRun) *runstate.Blocker {
	if owner == nil || c.Committed.Run.Spec.InsteadOf == owner.Name {
		return nil
	}
	return RefusedFor(c.Committed.Run, owner)
}

// obsolete ends a move that has changed nothing and has no reason to continue.
func obsolete(c *runstate.Case) *runstate.Blocker {
	if o := runstate.FirstBlocker(runstate.AbortedBeforeStart(c), Superseded(c)); o != nil || runstate.IsReplacement(c) {
		return o
	}
	moving := runstate.MovingDatasets(c)
	if o := runstate.NothingToMove(c, moving); o != nil {
		return o
	}
	if c.IsAutomatic() {
		return runstate.FirstBlocker(runstate.OutageEnded(c, moving), betterTarget(c, moving))
	}
	return runstate.FirstBlocker(yieldToOutage(c, moving), returnUnneeded(c))
}

// returnUnneeded ends a switchover that would move an application back, if the application has recovered.
func returnUnneeded(c *runstate.Case) *runstate.Blocker {
	run := c.Committed.Run
	if run.Spec.ReturnOf == "" || !automatic.ServesAgain(c.Snapshot, c.Committed.App, run) {
		return nil
	}
	return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonServesAgain,
		Message: fmt.Sprintf("the application now serves in cluster %s, so it is not moved back and nothing was changed", run.Spec.From.Cluster)}
}

// Superseded ends a run from before the loss of a region. It must not be applied to a run that is changing a primary.
func Superseded(c *runstate.Case) *runstate.Blocker {
	if !c.PredatesRegionLoss(c.Committed.Run) {
		return nil
	}
	loss := c.Index().RegionLoss
	return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonRegionLost,
		Message: fmt.Sprintf("this run has ended, because region %s was declared lost. See tripodctl run %s", loss.Spec.From.Region, loss.Name)}
}

// betterTarget ends an automatic run that waits for a target, or for its approval, if the engine would
// now choose differently. The next run makes that choice.
func betterTarget(c *runstate.Case, moving []*v1alpha1.Dataset) *runstate.Blocker {
	chosen := cmp.Or(runstate.ShownTarget(c), c.Committed.Run.Spec.To.Cluster)
	if chosen == "" || !c.AnyDown(moving) {
		return nil
	}
	answer, why := automatic.FailoverTarget(c.Snapshot, c.Detection, c.Committed.App, moving)
	if why != "" || answer.Cluster == chosen {
		return nil
	}
	old, why := targets.Evaluate(c.Snapshot, c.Detection, c.Committed.App, moving, chosen)
	if worse := old.NeedsApproval != "" && answer.NeedsApproval == "" || old.Loss.Possible && !answer.Loss.Possible; why == "" && !worse {
		return nil
	}
	return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonNoTarget,
		Message: fmt.Sprintf("cluster %s is now a better failover target than cluster %s, so this run was cancelled and nothing was changed. "+
			"The hub starts a new failover if the failover policy allows it",
			answer.Cluster, chosen)}
}

// yieldToOutage ends a requested run that would keep the engine from handling an outage.
func yieldToOutage(c *runstate.Case, moving []*v1alpha1.Dataset) *runstate.Blocker {
	run, lost := c.Committed.Run, automatic.LostDatasets(c.Snapshot, c.Detection, c.Committed.App)
	if len(lost) == 0 {
		return nil
	}
	from := lost[0].Status.Primary
	end := &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonSourceLost,
		Message: fmt.Sprintf(
			"this run was cancelled before it changed anything, because the primary's cluster %s was lost. The hub will now consider an automatic failover", from)}
	if c.IsPlanned() {
		return end
	}
	answer, why := automatic.FailoverTarget(c.Snapshot, c.Detection, c.Committed.App, lost)
	if why != "" || automatic.BlockingDependency(c.Snapshot, c.Detection, c.Committed.App) != "" {
		return nil // the requested run is the only possible recovery
	}
	target, why := runstate.ChooseTarget(c, moving)
	sameQuestion := run.Status.Phase == v1alpha1.RunAwaitingApproval && answer.NeedsApproval != "" && answer.Cluster == target.Cluster
	void := target.NeedsApproval != "" && target.Cluster != cmp.Or(runstate.ShownTarget(c), target.Cluster)
	if why == "" && !void && (outages.Covers(c.Snapshot, run, from) || sameQuestion) {
		return nil
	}
	return end
}

// nextOutage ends a run whose promotion is committed if the application has another outage, or if a
// user requests a replacement run. Later steps must delay neither.
func nextOutage(c *runstate.Case) *runstate.Blocker {
	run := c.Committed.Run
	if !promotionCommitted(c) {
		return nil
	}
	then := runstate.Abort
	if onlyHooksRemain(c) {
		then = runstate.Complete
	}
	lost := automatic.LostDatasets(c.Snapshot, c.Detection, c.Committed.App)
	for _, d := range c.Committed.Datasets {
		if !slices.Contains(lost, d) && (d.Status.Phase != v1alpha1.DatasetSteady || !c.Detection.Unreachable(d.Status.Primary)) {
			continue
		}
		if at := d.Status.Primary; at == run.Status.Datasets[0].Target {
			return &runstate.Blocker{Action: then, Reason: snapshot.ReasonTargetLost,
				Message: fmt.Sprintf(
					"cluster %s was lost after it took over as the primary. This run has ended early, so that another failover can start", at)}
		} else if outages.WaitsForHookOrUser(run) {
			return &runstate.Blocker{Action: then, Reason: snapshot.ReasonGivesWay,
				Message: fmt.Sprintf(
					"cluster %s, which runs the primary of dataset %s, is lost. This run has ended early, so that a failover of that dataset can start",
					at, d.Name)}
		}
	}
	if next := outages.ReplacementOf(c.Snapshot, run); next != nil && next.Status.Phase == v1alpha1.RunPending && outages.WaitsForHookOrUser(run) {
		return &runstate.Blocker{Action: then, Reason: snapshot.ReasonReplaced,
			Message: fmt.Sprintf("this run has moved the primary, and was then replaced by run %s. Its remaining steps were skipped", next.Name)}
	}
	return nil
}

// rollbackImpossible ends a switchover whose source is lost during the rollback. What remains is a failover
// to a lost target: a continuation run waits for the source, and a user may request a replacement run.
func rollbackImpossible(c *runstate.Case) *runstate.Blocker {
	run := c.Committed.Run
	if run.Status.Phase != v1alpha1.RunReturning || !c.HasStarted() || slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool {
		return d.Status.Run == run.Name && (!snapshot.PromotionUnresolved(d) || !c.Detection.Unreachable(d.Status.Primary))
	}) {
		return nil
	}
	return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonSourceLost,
		Message: "the switchover could not be rolled back, because the old primary's cluster was lost during the rollback. " +
			"Another run continues the recovery: tripodctl run " +
			snapshot.FitName(run.Name+snapshot.ContinuationSuffix)}
}

// PlanBlocker applies the rules to a plan run that has not created a child run yet.
func PlanBlocker(c *runstate.Case) *runstate.Blocker {
	run := c.Committed.Run
	if o := Superseded(c); o != nil || outages.HasChanged(c.Snapshot, run) {
		return o
	}
	if run.Status.Stands() != v1alpha1.RunWaves { // in that phase the states of its applications end the run
		if o := runstate.AbortedBeforeStart(c); o != nil {
			return o
		}
		if c.IsAutomatic() && len(outages.CoveredClusters(c.Snapshot, run)) == 0 {
			return runstate.SourceBack()
		}
	}
	var verdict *runstate.Blocker
	for _, other := range c.Index().PlanRuns {
		if other != run && !snapshot.Finished(other.Status.Phase) && !verdict.Final() {
			verdict = runstate.FirstBlocker(againstPlanRun(c, other), verdict)
		}
	}
	return verdict
}

// againstPlanRun decides what happens to a plan run that has changed nothing while another plan run exists.
func againstPlanRun(c *runstate.Case, other *v1alpha1.RecoveryRun) *runstate.Blocker {
	run, second := c.Committed.Run, outages.ByArrival(other, c.Committed.Run) < 0
	switch {
	case !run.Spec.Rivals(&other.Spec):
	case replaces(c, other, run):
		return displacedBy(other)
	case c.IsAutomatic():
	case replaces(c, run, other):
		return &runstate.Blocker{Action: runstate.Suspend}
	case snapshot.IsAutomaticFailover(other) && !second:
		if slices.ContainsFunc(outages.CoveredClusters(c.Snapshot, other), func(lost string) bool { return outages.Leaves(c.Snapshot, run, lost) }) {
			return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonSourceLost,
				Message: fmt.Sprintf("this run was cancelled before it changed anything, because %s was lost. Run %s handles the outage",
					detection.SiteName(other.Spec.From), other.Name)}
		}
	case second || outages.HasChanged(c.Snapshot, other):
		return RefusedFor(run, other)
	}
	return nil
}

// replaces is true if a requested plan run ends its competitor. An automatic run yields only to a
// request for the same outage.
func replaces(c *runstate.Case, request, rival *v1alpha1.RecoveryRun) bool {
	if !request.Spec.Displaces(&rival.Spec) || outages.HasChanged(c.Snapshot, rival) {
		return false
	}
	if snapshot.IsAutomaticFailover(rival) {
		return slices.ContainsFunc(outages.CoveredClusters(c.Snapshot, rival), func(lost string) bool { return outages.Covers(c.Snapshot, request, lost) })
	}
	return outages.ByArrival(rival, request) < 0
}

// DrillBlocker makes a drill wait for the application's first drill, or ends it if it is a duplicate.
func DrillBlocker(c *runstate.Case, first *v1alpha1.RecoveryRun) *runstate.Blocker {
	switch run := c.Committed.Run; {
	case run == first || outages.HasChanged(c.Snapshot, run):
		return nil
	case run.Spec.Rivals(&first.Spec):
		return RefusedFor(run, first)
	}
	return runstate.FirstBlocker(runstate.AbortedBeforeStart(c),
		&runstate.Blocker{Action: runstate.Wait, Reason: snapshot.ReasonOtherRun, Message: fmt.Sprintf(
			"this drill waits for drill %s to finish. See tripodctl run %[1]s", first.Name)})
}

// WhyDrillYields names what takes precedence over a drill, or is empty.
func WhyDrillYields(c *runstate.Case) string {
	if run := outages.ActiveRun(c.Snapshot, c.Committed.App); run != nil {
		return fmt.Sprintf("run %s is moving the application", run.Name)
	}
	for _, d := range c.Committed.Datasets {
		if class := c.Detection.Classes[d.Status.Primary]; class == detection.Lost || class == detection.Silent {
			return fmt.Sprintf("cluster %s, which runs the primary of dataset %s, is %s", d.Status.Primary, d.Name, snapshot.DescribeClass(class))
		}
		if replicas.PrimaryFailed(c.Snapshot, c.Detection, d) {
			return replicas.DescribeOutage(c.Snapshot, c.Detection, c.Committed.Datasets)
		}
		if d.Status.Phase != v1alpha1.DatasetSteady {
			return fmt.Sprintf("dataset %s has no stable primary yet (phase %s)", d.Name, d.Status.Phase)
		}
	}
	return ""
}

// promotionCommitted is true when the run's promotion is committed, and no dataset waits for the run.
func promotionCommitted(c *runstate.Case) bool {
	st := &c.Committed.Run.Status
	return st.Phase != v1alpha1.RunReturning && !c.HasStarted() && slices.ContainsFunc(st.Datasets, func(rd v1alpha1.RunDataset) bool {
		d := c.Committed.Dataset(rd.Name)
		return d != nil && d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target
	})
}

// onlyHooksRemain is true when only hooks remain of a move.
func onlyHooksRemain(c *runstate.Case) bool {
	return !slices.ContainsFunc(c.Committed.Run.Status.Datasets, func(rd v1alpha1.RunDataset) bool { return !c.Succeeded(snapshot.StepVerify, rd.Name) })
}
