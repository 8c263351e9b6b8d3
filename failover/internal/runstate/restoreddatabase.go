package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A run with spec.restoredDatabase is a failover with data loss, whose target promotes a copy of that database instead of
// its standby (docs/decisions/0074). The copy is made before the approval, so the run stops nothing until it can finish.

// progressStep is the percentage by which the copy must advance before the run's message changes.
const progressStep = 5

// ReplacedDataset returns the dataset whose data the run replaces, or nil.
func ReplacedDataset(c *Case) *v1alpha1.Dataset {
	if restored := c.Committed.Run.Spec.RestoredDatabase; restored != nil {
		return c.Committed.Dataset(restored.Dataset)
	}
	return nil
}

// datasetsWithRestored returns the replaced dataset and those that have their primary beside it, so that the application stays together.
func datasetsWithRestored(c *Case) []*v1alpha1.Dataset {
	replaced := ReplacedDataset(c)
	if replaced == nil || replaced.Status.Phase != v1alpha1.DatasetSteady {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.Committed.Datasets), func(d *v1alpha1.Dataset) bool {
		return d.Status.Phase != v1alpha1.DatasetSteady || d.Status.Primary != replaced.Status.Primary
	})
}

// unreplaceable ends a run for which no wait would help.
func unreplaceable(c *Case) *Blocker {
	d, spec := ReplacedDataset(c), c.Committed.Run.Spec
	if d == nil {
		return nil
	}
	why := d.WhyNotReplaceableIn(spec.To.Cluster)
	for _, k := range c.KeySpaces {
		if k.Namespace == d.Namespace && slices.ContainsFunc(k.Spec.Cells, func(cell v1alpha1.Cell) bool { return cell.Name == spec.Application.Name }) {
			why = fmt.Sprintf("dataset %s is a cell of KeySpace %s, and the other cells would keep their later transactions. Copy the rows back instead", d.Name, k.Name)
		}
	}
	if why == "" {
		return nil
	}
	return &Blocker{Abort, snapshot.ReasonNoTarget, fmt.Sprintf("nothing was changed, and restore %s cannot replace production, because %s",
		spec.RestoredDatabase.Name, why)}
}

// Staged returns the target's report about this run's copy of the restored database. It is zero if there is no fresh one.
func Staged(c *Case, d *v1alpha1.Dataset) snapshot.Staging {
	run := c.Committed.Run
	if o, fresh := snapshot.FreshObservation(c.Snapshot, d, run.Spec.To.Cluster); fresh && o.Staging != nil && o.Staging.Run == run.UID {
		return *o.Staging
	}
	return snapshot.Staging{}
}

// restoredDatabaseTarget always requires an approval. The loss has no bound yet, because the primary accepts writes while approvers decide.
func restoredDatabaseTarget(c *Case, moving []*v1alpha1.Dataset) (targets.Target, string) {
	d, run := ReplacedDataset(c), c.Committed.Run
	if len(moving) == 0 {
		return targets.Target{}, "the dataset has no stable primary"
	}
	t, why := targets.Evaluate(c.Snapshot, c.Detection, c.Committed.App, moving, run.Spec.To.Cluster)
	if why = cmp.Or(why, whyNotStaged(c, d), whyNoSpace(c, d)); why != "" {
		return targets.Target{}, fmt.Sprintf("%s. Production is unchanged. To cancel the restore: tripodctl run abort %s", why, run.Name)
	}
	since := "the restored point"
	if last := Staged(c, d).LastCommit; last != nil {
		since = last.UTC().Format(time.RFC3339)
	}
	loss := snapshot.UnboundedLoss(fmt.Sprintf("dataset %s loses every write from %s until the run stops its primary. "+
		"Each replica keeps its present data in tripod/aside on its volume", snapshot.Key(d), since))
	return targets.Target{Cluster: t.Cluster, Loss: snapshot.WorseLoss(loss, t.Loss),
		NeedsApproval: fmt.Sprintf("restore %s replaces the data of dataset %s", run.Spec.RestoredDatabase.Name, snapshot.Key(d))}, ""
}

func whyNotStaged(c *Case, d *v1alpha1.Dataset) string {
	spec, staged := c.Committed.Run.Spec, Staged(c, d)
	switch o, fresh := snapshot.FreshObservation(c.Snapshot, d, spec.To.Cluster); {
	case staged.Complete:
		return ""
	case fresh && o.Staging == nil && o.Guarded == v1alpha1.Guarded:
		return fmt.Sprintf("the replica in cluster %s cannot copy a restored database. Upgrade that cluster's agent and the replica's guard", spec.To.Cluster)
	case staged.Failure != "":
		return fmt.Sprintf("the replica in cluster %s cannot copy restore %s, and will try again: %s", spec.To.Cluster, spec.RestoredDatabase.Name, staged.Failure)
	}
	percent := min(100, 100*staged.DoneBytes/max(1, staged.TotalBytes))
	return fmt.Sprintf("the replica in cluster %s has copied %d%% of restore %s", spec.To.Cluster, percent-percent%progressStep, spec.RestoredDatabase.Name)
}

// whyNoSpace finds a replica that could not be re-cloned afterwards. Commits may have to wait for that clone.
func whyNoSpace(c *Case, d *v1alpha1.Dataset) string {
	needed := Staged(c, d).TotalBytes
	for _, m := range d.Spec.Members {
		o, fresh := snapshot.FreshObservation(c.Snapshot, d, m.Cluster)
		if m.Cluster != c.Committed.Run.Spec.To.Cluster && fresh && o.Staging != nil && o.Staging.FreeBytes < needed {
			return fmt.Sprintf("the volume in cluster %s needs %d MiB of free space, to hold the restored database beside its present data. Expand that volume",
				m.Cluster, needed>>20+1)
		}
	}
	return ""
}

// commitDataReplacement records in the commit of d's new epoch that its primary begins with the restored database.
func (j *Journal) commitDataReplacement(d *v1alpha1.Dataset) {
	run := j.input.Committed.Run
	if run.Spec.RestoredDatabase == nil || run.Spec.RestoredDatabase.Dataset != d.Name {
		return
	}
	r := &v1alpha1.DataReplacement{Epoch: d.Status.Epoch, Restore: run.Spec.RestoredDatabase.Name, RunUID: run.UID, LastCommit: Staged(j.input, d).LastCommit}
	for _, m := range d.Spec.Members {
		if m.Cluster != d.Status.Primary {
			r.PendingReplicas = append(r.PendingReplicas, m.Cluster)
		}
	}
	d.Status.DataReplacement = r
	j.Note(snapshot.NoteDecision, snapshot.Key(d).String(), fmt.Sprintf("the new primary begins with restore %s (UID %s). "+
		"Each replica keeps its previous data in tripod/aside on its volume", r.Restore, run.Spec.RestoredDatabase.UID), 0)
}
