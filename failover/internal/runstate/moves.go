package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ApprovalText returns the text of the approval request for a target.
func ApprovalText(c *Case, t targets.Target) string {
	text := t.NeedsApproval
	if t.Loss.Possible {
		text += ". The possible loss is " + describeAcceptedLoss(&t.Loss)
	}
	return fmt.Sprintf("the run needs an approval, because %s. Approve with: tripodctl approve %s", text, c.Committed.Run.Name)
}

// describeAcceptedLoss returns the bound that approvers accept and its explanation. The message of an unknown loss already says "unknown".
func describeAcceptedLoss(loss *v1alpha1.LossEstimate) string {
	if loss.Extent == v1alpha1.LossUnknown {
		return loss.Message
	}
	return fmt.Sprintf("%s (%s)", snapshot.DescribeLoss(loss), loss.Message)
}

// moves returns the datasets that the run moves, from its journal. If a leader died between the
// first change and the journal's commit, they are derived from the datasets. A run that required an
// approval always has a journal.
func moves(c *Case) []v1alpha1.RunDataset {
	if all := c.Committed.Run.Status.Datasets; len(all) > 0 {
		return all
	}
	var all []v1alpha1.RunDataset
	for _, d := range c.Committed.Datasets {
		if d.Status.Run != c.Committed.Run.Name {
			continue
		}
		rd := v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.PreviousPrimary,
			Target: d.Status.Primary, PreviousEpoch: d.Status.Epoch - 1, Epoch: d.Status.Epoch, Unenforced: replicas.AckDoubt(d)}
		if cu := d.Status.CatchUp; cu != nil && cu.Target != d.Status.Primary {
			rd.PreviousPrimary, rd.Target, rd.PreviousEpoch, rd.Epoch = d.Status.Primary, cu.Target, d.Status.Epoch, d.Status.Epoch+1
		}
		all = append(all, rd)
	}
	if len(all) == 0 || !c.IsPlanned() && c.Committed.Run.Spec.InsteadOf == "" {
		return all
	}
	// Other datasets may have lost their first change together with the journal. Each of them still needs
	// its own proof.
	target := all[0].Target
	for _, d := range MovingDatasets(c) {
		if snapshot.Member(d, target) != nil && d.Status.Primary != target {
			all = append(all, v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.Primary, Target: target,
				PreviousEpoch: d.Status.Epoch, Epoch: d.Status.Epoch + 1})
		}
	}
	return all
}

// MovingDatasets returns the datasets whose primary is in the site that the run leaves.
func MovingDatasets(c *Case) []*v1alpha1.Dataset {
	run := c.Committed.Run
	if run.Spec.Action == v1alpha1.ActionFailback {
		return slices.DeleteFunc(snapshot.AwayFromHome(c.Committed.Datasets), func(d *v1alpha1.Dataset) bool { return snapshot.ReturnedBy(d, run) })
	}
	if run.Spec.Backup != "" {
		return restoredDatasets(c)
	}
	if run.Spec.RestoredDatabase != nil {
		return datasetsWithRestored(c)
	}
	if run.Spec.InsteadOf != "" && !replacedRunEnded(c) {
		return inheritedDatasets(c)
	}
	all := planning.LeavingDatasets(c.Snapshot, c.Committed.Datasets, run.Spec.From, run.Spec.To)
	return slices.DeleteFunc(all, func(d *v1alpha1.Dataset) bool {
		return d.Status.Phase != v1alpha1.DatasetSteady || snapshot.ReturnedBy(d, run)
	})
}

// ChooseTarget returns the requested target if the spec names one, and otherwise the best one.
func ChooseTarget(c *Case, moving []*v1alpha1.Dataset) (targets.Target, string) {
	to := c.Committed.Run.Spec.To
	if c.IsPlanned() {
		return switchoverTarget(c, moving)
	}
	if c.Committed.Run.Spec.Backup != "" {
		return restoreTarget(c, moving)
	}
	if c.Committed.Run.Spec.RestoredDatabase != nil {
		return restoredDatabaseTarget(c, moving)
	}
	if to.Cluster != "" {
		t, why := targets.Evaluate(c.Snapshot, c.Detection, c.Committed.App, moving, to.Cluster)
		if why != "" {
			return targets.Target{}, fmt.Sprintf("the run waits for the requested target cluster, because %s. To use another target, abort the run and start a new run",
				why)
		}
		if c.Committed.Run.Spec.Parent == "" { // otherwise the plan run has requested the approval
			t.NeedsApproval = cmp.Or(t.NeedsApproval, c.ViolatedSafetyRule())
		}
		return t.Target, ""
	}
	t, why := targets.ChooseBetween(c.Snapshot, c.Detection, c.Committed.App, moving, c.Committed.Run.Spec.From, to)
	if t.NeedsApproval != "" { // the approval applies to the target that was shown
		if asked, gone := targets.Evaluate(c.Snapshot, c.Detection, c.Committed.App, moving, ShownTarget(c)); gone == "" {
			return asked.Target, ""
		}
	}
	return t.Target, why
}

// ShownTarget returns the target that a run has shown to approvers before its first change, or is
// empty.
func ShownTarget(c *Case) string {
	if planned := c.Committed.Run.Status.Datasets; len(planned) > 0 {
		return planned[0].Target
	}
	return ""
}

// ApprovedByParent returns the data loss that was approved for the parent run, if that approval
// covers this run: the same target, no more data loss, and no role change since. Otherwise it returns nil.
func ApprovedByParent(c *Case, target targets.Target, moving []*v1alpha1.Dataset) *v1alpha1.LossEstimate {
	parent := c.parent()
	if parent == nil || parent.Status.Timeline.ApprovedAt == nil {
		return nil
	}
	if c.RecoversRegion() {
		return approvedByStatement(c, target, moving)
	}
	i := slices.IndexFunc(parent.Status.Applications, func(a v1alpha1.RunApplication) bool {
		return a.Namespace == c.Committed.App.Namespace && a.Name == c.Committed.App.Name
	})
	if i < 0 {
		return nil
	}
	a, loss := parent.Status.Applications[i], v1alpha1.LossEstimate{}
	if a.Loss != nil {
		loss = *a.Loss
	}
	more := target.Loss.Possible && (!loss.Possible || target.SoFar > parent.Status.Loss.Seconds)
	if a.NeedsApproval == "" || a.Target != target.Cluster || a.Epoch != snapshot.NextEpoch(moving) || more {
		return nil
	}
	return &loss
}

// CountApprovals counts the approvals that were given since the run requested them.
func CountApprovals(c *Case, loss *v1alpha1.LossEstimate) approvals.Approved {
	run, since := c.Committed.Run, time.Time{}
	if at := run.Status.Timeline.AwaitingSince; at != nil {
		since = at.Time
	}
	return CountApprovalsSince(c, since, loss)
}

// CountApprovalsSince counts the approvals from a given time. The signatures of a statement approve the plan runs that it starts.
func CountApprovalsSince(c *Case, since time.Time, loss *v1alpha1.LossEstimate) approvals.Approved {
	run := c.Committed.Run
	given := c.Index().Approvals[run.Name]
	if run.Spec.ForPlan() && c.RecoversRegion() {
		given = slices.Concat(given, c.signatureApprovals())
	}
	request := approvals.NewRequest(planning.ApprovalPolicy(c.Snapshot, run), &run.Spec, since, loss).Request
	return request.Count(given, c.Now, approvals.OfStep(snapshot.StepApprove))
}

// GrownLoss returns the target if the data loss now exceeds what approvers saw, or nil. A source that
// is not lost, or that outlives its lease, keeps writing while approvers decide.
func GrownLoss(c *Case, moving []*v1alpha1.Dataset) *targets.Target {
	if c.IsPlanned() {
		return nil
	}
	st := c.Committed.Run.Status
	target, why := ChooseTarget(c, moving)
	if why != "" || st.Loss == nil || target.Cluster != st.Datasets[0].Target || !target.Exceeds(st.Loss) {
		return nil
	}
	return &target
}

// switchoverTarget returns the requested target, or the best one, once a switchover to it would be
// short: the source runs, and every replica that it waits for at shutdown has nearly caught up. The
// catch-up proof replaces the requirement to be in the sync set.
func switchoverTarget(c *Case, moving []*v1alpha1.Dataset) (targets.Target, string) {
	name := c.Committed.Run.Spec.To.Cluster
	if c.Committed.Run.Spec.Action == v1alpha1.ActionFailback {
		name = moving[0].Home()
	}
	if name == "" {
		best, why := targets.ChooseBetween(c.Snapshot, c.Detection, c.Committed.App, moving, c.Committed.Run.Spec.From, c.Committed.Run.Spec.To)
		if why != "" {
			return targets.Target{}, why
		}
		name = best.Cluster
	}
	t, why := targets.Evaluate(c.Snapshot, c.Detection, c.Committed.App, moving, name)
	why = cmp.Or(why, targetchecks.WhyStandbyCannotStart(c.Committed.App, name))
	for _, d := range moving {
		if why == "" {
			why = replicas.WhyPauseTooLong(c.Snapshot, c.Detection, d, name, c.Committed.Run.Spec.PauseLimit())
		}
	}
	if why != "" {
		return targets.Target{},
			fmt.Sprintf("the switchover is waiting to start, because %s. Nothing has changed yet. To cancel the switchover: tripodctl run abort %s",
				why, c.Committed.Run.Name)
	}
	t = t.ForSwitchover(c.Snapshot, c.Committed.App)
	t.Loss.Message = "all data is preserved, because the standby receives every write before a switchover promotes it"
	return t.Target, ""
}

// restoredDatasets returns the datasets that a restore moves, wherever their primary is.
func restoredDatasets(c *Case) []*v1alpha1.Dataset {
	return slices.DeleteFunc(slices.Clone(c.Committed.Datasets), func(d *v1alpha1.Dataset) bool {
		done := slices.ContainsFunc(c.Committed.Run.Status.Datasets, func(rd v1alpha1.RunDataset) bool { return rd.Name == d.Name && rd.Epoch <= d.Status.Epoch })
		return !c.TraitsOf(d).FromBackup || d.Status.Phase != v1alpha1.DatasetSteady || done
	})
}

// restoreTarget returns the cluster that a restore names, which may be the primary's. It always
// requires another user's approval.
func restoreTarget(c *Case, moving []*v1alpha1.Dataset) (targets.Target, string) {
	spec := c.Committed.Run.Spec
	t, why := targets.Target{Cluster: spec.To.Cluster, NeedsApproval: "a restore replaces the current data"}, ""
	for _, d := range moving {
		switch class := c.Detection.Classes[t.Cluster]; {
		case class != detection.Healthy:
			why = fmt.Sprintf("cluster %s is %s", t.Cluster, snapshot.DescribeClass(class))
		case snapshot.Member(d, t.Cluster) == nil:
			why = fmt.Sprintf("cluster %s is not listed in spec.members of dataset %s", t.Cluster, snapshot.Key(d))
		default:
			why = backups.WhyUnusable(c.Snapshot, d, t.Cluster, spec.Backup)
		}
		if why != "" {
			return targets.Target{}, fmt.Sprintf("the restore is waiting to start, because %s. Nothing has changed yet", why)
		}
		t.Loss, t.SoFar = backups.EstimateLoss(c.Snapshot, d, t.Cluster, spec.Backup)
	}
	return t, ""
}
