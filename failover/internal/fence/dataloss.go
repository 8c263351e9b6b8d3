package fence

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// dataLoss is the data loss of a promotion once the old primary is proven stopped, and can acknowledge nothing
// more.
type dataLoss struct {
	// found is the data loss if it was not known before. The next field is set if it exceeds what was
	// accepted.
	found, grown *v1alpha1.LossEstimate
	// question delays the promotion until the greater data loss is accepted, or is empty.
	question string
	accepted string // the accepted data loss, or empty
	// stated is true if the statement of a region loss accepts found.
	stated bool
}

// finalLoss bounds what the new primary lacks, once the old one is proven stopped. The old primary's
// role ended with the commit at revision.
func finalLoss(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64) v1alpha1.LossEstimate {
	target := d.Status.Primary
	if restore := d.Status.PromotingRestore(); restore != nil {
		return restoreLoss(c, restore)
	}
	if stated, ok := targets.StatedLoss(c.Snapshot, d, cluster, target); ok {
		return stated
	}
	if c.TraitsOf(d).FromBackup {
		return backups.FinalLoss(c.Snapshot, d)
	}
	if d.Status.UnsettledAfter > 0 {
		return finalLossAfterUnresolved(c, d, cluster)
	}
	if snapshot.InSyncSet(d, target) {
		return v1alpha1.LossEstimate{}
	}
	since := c.SinceRenewal(cluster, revision)
	lacks, known := targets.ReportedLag(c.Snapshot, d, target)
	o, seen := c.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: target}]
	trailed := seen && o.Held != nil
	if trailed {
		lacks, known = *o.Held+c.Config.Transit(), true
	}
	switch outlives := targets.WhyOutlivesLease(c.Snapshot, d, cluster); {
	case !trailed && outlives != "" && since > c.Config.LeaseBound():
		return snapshot.UnboundedLoss(outlives + fmt.Sprintf("; the old primary may have accepted writes for %v after its last heartbeat", since.Round(time.Second)))
	case !known:
		return snapshot.UnboundedLoss(fmt.Sprintf(
			"cluster %s does not report its replication lag behind cluster %s", target, cluster))
	case outlives == "":
		// This uses the latest renewal, whatever it named. For a cluster that has reconnected, the lease
		// table may overstate the age of older renewals.
		_, silent := c.Fence(cluster, 0)
		lacks -= max(0, silent-c.Config.LeaseBound())
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: max(0, snapshot.CeilSeconds(lacks))}
}

// restoreLoss bounds the writes that a restored database lacks.
func restoreLoss(c *runstate.Case, restore *v1alpha1.DataReplacement) v1alpha1.LossEstimate {
	if restore.LastCommit == nil {
		return snapshot.UnboundedLoss(fmt.Sprintf("restore %s has not reported the time of its last commit", restore.Restore))
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: snapshot.CeilSeconds(backups.Age(c.Snapshot, *restore.LastCommit))}
}

// DescribeRPO describes the data loss: the bound that was found when the old primaries were proven stopped, and
// what was accepted before. A target in the sync set has every acknowledged write.
func DescribeRPO(st *v1alpha1.RecoveryRunStatus) string {
	l := st.Loss
	worst, possible := st.PossibleLoss()
	if !possible {
		return "0" + ackDoubts(st)
	}
	if worst >= snapshot.UnknownLoss {
		return "unknown, accepted by approval"
	}
	if l.Bytes == 0 {
		return fmt.Sprintf("at most %d s; %s accepted by approval", worst, snapshot.DescribeLoss(l))
	}
	return fmt.Sprintf("at most %d s (%d bytes when last observed); %s accepted by approval", worst, l.Bytes, snapshot.DescribeLoss(l))
}

// ackDoubts describes the doubts that the old primaries left about acknowledged writes. After a clean
// shutdown the target has every write, whatever the clients' settings were.
func ackDoubts(st *v1alpha1.RecoveryRunStatus) string {
	for _, rd := range st.Datasets {
		if rd.Unenforced != "" && st.Timeline.ClosingAt == nil {
			return " for synchronously replicated writes; " + rd.Unenforced
		}
	}
	return ""
}

// dataLossOf returns the data loss of promoting d now, and whether it exceeds what was accepted
// (invariant I2). revision is that of the fence.
func dataLossOf(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64) dataLoss {
	st, target := c.Committed.Run.Status, d.Status.Primary
	switch stated, isStated := targets.StatedLoss(c.Snapshot, d, cluster, target); {
	case c.IsPlanned(), d.Spec.Stateless:
		return dataLoss{}
	case d.Status.PromotingRestore() != nil: // Neither the sync set nor a statement describes the restored database.
	case isStated && c.StatementAccepts():
		return dataLoss{found: &stated, stated: true}
	case isStated:
	case st.Loss == nil && snapshot.InSyncSet(d, target) && d.Status.UnsettledAfter == 0 && !c.TraitsOf(d).FromBackup:
		return dataLoss{}
	case snapshot.Compared(d), NeverOpened(c, d):
		return dataLoss{found: &v1alpha1.LossEstimate{}}
	}
	if st.Loss == nil { // the journal was reconstructed from the dataset, so no accepted data loss is known
		st.Loss = &v1alpha1.LossEstimate{}
	}
	if asked := snapshot.FindStep(&st, snapshot.StepLoss, d.Name); asked != nil { // the data loss cannot grow, because the old primary had stopped
		if isApproved(c, asked, st.Loss) {
			return dataLoss{accepted: asked.Message}
		}
		return dataLoss{question: describeExcess(c, d, st.Loss, asked.Message)}
	}
	loss := finalLoss(c, d, cluster, revision)
	// status.loss also holds another dataset's request, which a run can leave without an approval.
	accepted := st.Loss
	if slices.ContainsFunc(st.Steps, func(s v1alpha1.RunStep) bool { return s.Name == snapshot.StepLoss && !isApproved(c, &s, st.Loss) }) {
		accepted = &v1alpha1.LossEstimate{}
	}
	if (d.Status.Quorum != nil || d.Spec.Fencing == v1alpha1.FencingStorage) && !accepted.Possible { // an estimate cannot replace the comparison
		loss.Seconds = max(1, loss.Seconds)
	}
	if accepted.Extent == v1alpha1.LossUnknown || loss.Seconds <= accepted.Seconds {
		return dataLoss{found: &loss}
	}
	grown, found := covering(loss, st.Loss), snapshot.DescribeLoss(&loss)
	if loss.Message != "" {
		found = loss.Message
	}
	grown.Message = fmt.Sprintf(
		"the failover from cluster %s to %s may lose more than the %s of writes accepted so far, and needs an approval. The possible loss is %s",
		cluster, target, snapshot.DescribeLoss(accepted), found)
	return dataLoss{found: &loss, grown: grown, question: describeExcess(c, d, grown, grown.Message)}
}

// covering raises loss to an earlier request. One approval answers the requests of all datasets, so it must name the largest.
func covering(loss v1alpha1.LossEstimate, earlier *v1alpha1.LossEstimate) *v1alpha1.LossEstimate {
	if earlier != nil {
		loss.Bytes, loss.Seconds = earlier.Bytes, max(loss.Seconds, earlier.Seconds)
		if earlier.Extent == v1alpha1.LossUnknown {
			loss.Extent = earlier.Extent
		}
	}
	return &loss
}

// isApproved is true if enough users have accepted loss since a step requested it.
func isApproved(c *runstate.Case, asked *v1alpha1.RunStep, loss *v1alpha1.LossEstimate) bool {
	run := c.Committed.Run
	return approvals.CountApprovals(c.Snapshot, planning.ApprovalPolicy(c.Snapshot, run), run.Name, snapshot.StepResume,
		&run.Spec, asked.StartedAt.Time, loss).Enough
}

func describeExcess(c *runstate.Case, d *v1alpha1.Dataset, loss *v1alpha1.LossEstimate, text string) string {
	accept := fmt.Sprint(loss.Seconds)
	if loss.Extent == v1alpha1.LossUnknown {
		accept = snapshot.DescribeLoss(loss)
	}
	return fmt.Sprintf("dataset %s: %s%s --accept-loss %s", snapshot.Key(d), text, c.ResumeHint(), accept)
}

// recordDataLoss records the data loss of a promotion, for the RPO and for approvers.
func recordDataLoss(j *runstate.Journal, d *v1alpha1.Dataset, t dataLoss) {
	st := j.Status()
	if t.stated {
		st.Loss = covering(*t.found, st.Loss)
		j.Finish(snapshot.StepLoss, d.Status.Primary, d.Name, "the operators who declared the region lost have accepted the data loss: "+t.found.Message)
	}
	if t.accepted != "" {
		j.Finish(snapshot.StepLoss, d.Status.Primary, d.Name, "an approver has accepted the data loss. The request was: "+t.accepted)
	}
	if t.found != nil && t.found.Extent != v1alpha1.LossUnknown { // an unknown data loss has no bound
		for i := range st.Datasets {
			if rd := &st.Datasets[i]; rd.Name == d.Name {
				rd.LossSeconds = &t.found.Seconds
				j.Note(snapshot.NoteObservation, snapshot.Key(d).String(),
					fmt.Sprintf("the failover to cluster %s loses at most the writes that the old primary in cluster %s acknowledged in its last %d s",
						rd.Target, rd.PreviousPrimary, t.found.Seconds), 0)
			}
		}
	}
	if t.grown != nil {
		j.Begin(snapshot.StepLoss, d.Status.Primary, d.Name)
		snapshot.FindStep(st, snapshot.StepLoss, d.Name).Message = t.grown.Message
		st.Loss = covering(*t.grown, st.Loss)
	}
}

// NeverOpened is true if the role returns to the primary of two epochs ago, and the replica that was granted the epoch in
// between is fenced and has not held it. The returning primary then has every acknowledged write.
func NeverOpened(c *runstate.Case, d *v1alpha1.Dataset) bool {
	st := d.Status
	between, _ := snapshot.FreshObservation(c.Snapshot, d, st.PreviousPrimary)
	returning, fresh := snapshot.FreshObservation(c.Snapshot, d, st.Primary)
	return st.Phase == v1alpha1.DatasetFencing && st.UnsettledAfter > 0 && c.TraitsOf(d).StreamsLog &&
		between.Epoch == st.Epoch && between.State == v1alpha1.StateFenced && replicas.HasNotHeld(c.Snapshot, d, st.PreviousPrimary, st.Epoch-1) &&
		fresh && returning.HeldEpoch > 0 && returning.HeldEpoch == st.Epoch-2 && replicas.WhyIncomplete(c.Snapshot, d, st.Primary) == ""
}

// finalLossAfterUnresolved bounds the same data loss once the last designated primary, cluster, is proven
// stopped.
func finalLossAfterUnresolved(c *runstate.Case, d *v1alpha1.Dataset, cluster string) v1alpha1.LossEstimate {
	target := d.Status.Primary
	lacks, known := targets.LagAfterUnresolved(c.Snapshot, d, target)
	if !known {
		return snapshot.UnboundedLoss(fmt.Sprintf(
			"cluster %s may have accepted writes during an unfinished failover, and cluster %s may lack them",
			cluster, target))
	}
	if snapshot.InSyncSet(d, target) && targets.WhyOutlivesLease(c.Snapshot, d, cluster) == "" {
		_, silent := c.Fence(cluster, 0)
		lacks -= max(0, silent-c.Config.LeaseBound())
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: max(0, snapshot.CeilSeconds(lacks))}
}

// StatementDecides is true if the statement of a region loss answers the question for which a failover is paused in Fencing.
func StatementDecides(c *runstate.Case) bool {
	return c.StatementAccepts() && !slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool {
		_, stated := targets.StatedLoss(c.Snapshot, d, d.Status.PreviousPrimary, d.Status.Primary)
		return d.Status.Phase == v1alpha1.DatasetFencing && !stated
	})
}
