package phases

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// promoting is the phase in which the target becomes the primary.
type promoting struct{ *runstate.Step }

// advance promotes each dataset whose permission to promote is committed, and starts routing when a test
// write has succeeded on all of them.
func (x promoting) advance() {
	if o := runstate.RollbackBlocker(x.Case); o != nil {
		x.Apply(o)
		return
	}
	refuseAbort(x.Step)
	all := true
	for i := range x.Status().Datasets {
		rd := &x.Status().Datasets[i]
		d := x.Committed.Dataset(rd.Name)
		if o := runstate.Overtaken(x.Case, d, rd); o != nil {
			x.Apply(o)
			return
		}
		switch {
		case d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch:
			x.recordEarlierSteps(d, rd)
			rd.Promoted = true
			x.Finish(snapshot.StepPromote, rd.Target, rd.Name, "the replica was promoted to primary")
		case d.Status.Phase == v1alpha1.DatasetPromoting:
			if x.promote(d, rd); !x.InPhase(v1alpha1.RunPromoting) {
				return
			}
		}
		all = all && rd.Promoted
	}
	if all && len(x.Status().Datasets) > 0 {
		x.promoted()
	}
}

// recordEarlierSteps records the steps that the dataset shows were done before the promotion, in case the leader died
// before it recorded them.
func (x promoting) recordEarlierSteps(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	rd.FenceProof = d.Status.FenceProof
	x.Finish(snapshot.StepFence, rd.PreviousPrimary, d.Name, string(rd.FenceProof))
	if !x.IsPlanned() {
		return
	}
	closed, caught := "the old primary shut down cleanly", "the new primary has every write"
	if c := d.Status.CatchUp; c != nil {
		closed, caught = closed+"; its WAL or binlog ends at "+c.FinalPosition, fmt.Sprintf("the target cluster has replicated up to position %s, so %s",
			c.TargetPosition, caught)
	}
	x.Finish(snapshot.StepClose, rd.PreviousPrimary, d.Name, closed)
	x.Finish(snapshot.StepCatchUp, rd.Target, d.Name, caught)
}

// promote carries out one promotion, or leaves the phase if that is impossible.
func (x promoting) promote(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	x.recordEarlierSteps(d, rd)
	catchUp := d.Status.CatchUp
	switch {
	case catchUp != nil && !catchUp.Proven():
		x.StartRollback(snapshot.ReasonNotClosed,
			fmt.Sprintf(
				"the switchover was cancelled, because cluster %s may lack writes of dataset %s. It has replicated up to position %q, and the old primary stopped at %q",
				rd.Target, snapshot.Key(d), catchUp.TargetPosition, catchUp.FinalPosition))
		return
	case (x.Detection.Unreachable(rd.Target) || targetDeclaredLost(x.Case, rd.Target)) && catchUp == nil:
		x.Pause(snapshot.ReasonTargetLost,
			fmt.Sprintf("the target cluster %s was lost before its replica was promoted. The run continues when that cluster reconnects%s",
				rd.Target, runstate.ReplacementHint(x.Case)))
		return
	case rd.Promoted:
		return // the dataset waits for the run's other datasets
	}
	c := snapshot.Command{Cluster: rd.Target, Dataset: snapshot.Key(d), Verb: snapshot.VerbPromote, Epoch: d.Status.Epoch, Primary: rd.Target,
		SyncSet: append([]string{rd.Target}, replicas.FirstStandbys(d)...), Parameters: backups.Parameters(x.Snapshot, d, rd)}
	if restore := d.Status.PromotingRestore(); restore != nil {
		c.StagedRestore = restore.RunUID
	}
	if catchUp != nil {
		// Until the target is opened, it acknowledges nothing that the source lacks, so the run can still
		// roll back without data loss. If it also waits for its first standby already, opening only removes the source.
		if x.TraitsOf(d).SingleStandby {
			c.SyncSet = c.SyncSet[:1]
		}
		if !slices.Contains(c.SyncSet, rd.PreviousPrimary) {
			c.SyncSet = append(c.SyncSet, rd.PreviousPrimary)
		}
	}
	if x.StepError(snapshot.StepPromote, d.Name) != "" && abandonTarget(x.Step) {
		return
	}
	x.Send(snapshot.StepPromote, c)
	x.attachCompared(d)
	result, done := x.Result(snapshot.StepPromote, d.Name)
	refused := fmt.Sprintf("cluster %s refused to promote its replica of dataset %s to primary: %s", rd.Target, snapshot.Key(d), result.Message)
	if x.TraitsOf(d).FromBackup {
		refused = fmt.Sprintf("the restore in cluster %s has stopped, because %s", rd.Target,
			strings.TrimPrefix(result.Message, fmt.Sprintf("dataset %s: ", snapshot.Key(d))))
	}
	switch {
	case done && result.Outcome == snapshot.Refused && catchUp != nil:
		x.StartRollback(snapshot.ReasonRefused, refused)
	case done && result.Outcome == snapshot.Refused:
		x.Pause(snapshot.ReasonRefused, refused+x.ResumeHint()+runstate.ReplacementHint(x.Case))
	case done && result.Outcome == snapshot.Done:
		x.recordPromotion(d, rd, result)
	case catchUp == nil:
		why := x.StepError(snapshot.StepPromote, d.Name) // the message remains during the next attempt
		if why != "" && x.TraitsOf(d).FromBackup {
			// A healthy restore outlasts many attempts, so the message does not call them failures.
			x.Wait("", fmt.Sprintf("the restore in cluster %s has not finished yet (%s)%s", rd.Target,
				strings.TrimPrefix(why, fmt.Sprintf("dataset %s: ", snapshot.Key(d))), runstate.ReplacementHint(x.Case)))
		} else if why != "" {
			x.Wait("", fmt.Sprintf("cluster %s has not promoted its replica of dataset %s yet, and the promotion is being retried. The last attempt failed: %s%s",
				rd.Target,
				snapshot.Key(d), why, runstate.ReplacementHint(x.Case)))
		}
	}
}

// recordPromotion records a promotion that a test write has proven. That ends a failover's role change, so the
// standbys follow and the next outage is handled, whatever the run still does.
func (x promoting) recordPromotion(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset, result snapshot.Result) {
	if d.Status.CatchUp == nil {
		replicas.FinishRoleChange(x.Next.Dataset(d.Name), x.Timestamp())
		x.noteMissingStandby(x.Next.Dataset(d.Name))
	}
	rd.Promoted = true
	text := proofOfService(result)
	x.Finish(snapshot.StepPromote, rd.Target, d.Name, text)
	x.RecordLastCommit()
	x.Milestone(snapshot.MarkPromoted, snapshot.NoteResult, rd.Target, text, x.SinceDown(rd))
}

// commitProven ends the role changes of a paused failover whose promotion is proven.
func (x promoting) commitProven() {
	for i := range x.Status().Datasets {
		rd := &x.Status().Datasets[i]
		d := x.Next.Dataset(rd.Name)
		if d == nil || d.Status.Epoch != rd.Epoch || d.Status.Phase != v1alpha1.DatasetPromoting {
			continue
		}
		if rd.Promoted {
			replicas.FinishRoleChange(d, x.Timestamp())
		} else if result, done := x.Result(snapshot.StepPromote, rd.Name); done && result.Outcome == snapshot.Done {
			x.recordPromotion(d, rd, result)
		}
	}
}

// promoted records the promotion and, after its hooks, writes the routes.
func (x promoting) promoted() {
	st := x.Status()
	if st.Timeline.PromotedAt == nil {
		x.RecordLastCommit() // The leader that recorded the promotion in the dataset may have failed to record it in the run.
		since := x.SinceDown(&st.Datasets[0])
		st.Timeline.PromotedAt = x.Timestamp()
		st.Measured.PromoteSeconds = snapshot.FormatSeconds(since - snapshot.SumSeconds(st.Measured.DetectSeconds, st.Measured.FenceSeconds))
	}
	// If no service points to the application, there is no route to wait for.
	const direct = "no traffic had to be redirected, because the application has no GlobalService"
	unrouted := len(x.Committed.Services) == 0 && !x.IsPlanned() &&
		!slices.ContainsFunc(x.Next.Datasets, func(d *v1alpha1.Dataset) bool { return standbyMayDelayWrites(x.Case, d) })
	if unrouted {
		recordRestored(x.Step, direct)
	}
	hook := hooks.Next(x.Case, v1alpha1.RunRouting)
	if hook == nil || !x.IsPlanned() { // a switchover accepts no writes yet, and its hooks may still roll it back
		finishRoleChanges(x.Step)
	}
	if hook != nil {
		if x.IsPlanned() || roleChangesFinished(x.Case) {
			hooks.Run(x.Step, hook, snapshot.StepHook+hook.Name)
		}
		return
	}
	x.Enter(v1alpha1.RunRouting)
	writeRoutes(x.Step)
	if unrouted && hooks.Next(x.Case, v1alpha1.RunVerifying) == nil {
		startVerifying(x.Step, direct)
	}
}

// finishRoleChanges ends the role change of every dataset. The journal may be ahead of a dataset if one of two
// parallel writes was lost.
func finishRoleChanges(x *runstate.Step) {
	for _, rd := range x.Status().Datasets {
		d := x.Next.Dataset(rd.Name)
		if d != nil && d.Status.Epoch == rd.Epoch && d.Status.Phase == v1alpha1.DatasetPromoting {
			replicas.FinishRoleChange(d, x.Timestamp())
		}
	}
}

// proofOfService describes how a promotion was proven.
func proofOfService(result snapshot.Result) string {
	if result.Proof != "" {
		return fmt.Sprintf("the promotion succeeded in %v, and was verified by a status check: %s", result.Elapsed, result.Proof)
	}
	return fmt.Sprintf("the promotion succeeded, and the new primary accepted a test write at position %s on timeline %d (took %v)",
		result.Position, result.Timeline, result.Elapsed)
}

// targetDeclaredLost keeps an earlier failover from promoting a replica in a lost region, even if its cluster reconnects. Nobody
// has accepted that replica's data loss.
func targetDeclaredLost(c *runstate.Case, target string) bool {
	return c.DeclaredLost(target) && c.PredatesRegionLoss(c.Committed.Run)
}
