package runstate

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failover stalls in Promoting if its target is lost or refuses after the old primary was fenced. A user
// may then request a replacement run, to a third replica or back to the old primary. The replacement is an
// ordinary failover away from a primary that may have started: it has its own epoch, proves that the first
// target has stopped, and shows the data loss before it changes anything. The first run is suspended
// meanwhile. It is aborted when the replacement commits its epoch, and continues if the replacement ends
// before that.

// isStalled is true for a failover that may be replaced: only its target's promotion, and the
// hooks before it, remain. At an earlier point the old primary may still be running.
func isStalled(c *Case, run *v1alpha1.RecoveryRun) bool {
	switch phase := run.Status.Stands(); {
	case run.Spec.Action.Planned():
		return false
	case phase != v1alpha1.RunFencing:
		return phase == v1alpha1.RunPromoting
	}
	return len(run.Status.Datasets) > 0 && !slices.ContainsFunc(run.Status.Datasets, func(rd v1alpha1.RunDataset) bool {
		d := c.Committed.Dataset(rd.Name)
		return d != nil && (d.Status.Epoch < rd.Epoch || d.Status.Epoch == rd.Epoch && d.Status.Phase == v1alpha1.DatasetFencing)
	})
}

// IsReplacement is true for a replacement run, until its preflight has seen what happens to the
// replaced run.
func IsReplacement(c *Case) bool {
	old := outages.ReplacedBy(c.Snapshot, c.Committed.Run)
	return old != nil && (outages.IsNew(c.Committed.Run) || !snapshot.Finished(old.Status.Phase) && old.Spec.Application == c.Committed.Run.Spec.Application)
}

// replacedRunEnded is true if the replaced run has ended and left no dataset in a role change. The
// replacement is then an ordinary failover.
func replacedRunEnded(c *Case) bool {
	old := outages.ReplacedBy(c.Snapshot, c.Committed.Run)
	return old != nil && snapshot.Finished(old.Status.Phase) && (old.Status.Reason == snapshot.ReasonReplaced || old.Status.Reason == snapshot.ReasonTargetLost)
}

// ReplacementBlocker suspends a stalled run while a replacement is pending, and ends it when the
// replacement has taken over.
func ReplacementBlocker(c *Case) *Blocker {
	run, st := c.Committed.Run, c.Committed.Run.Status
	if !isStalled(c, run) {
		return nil
	}
	for i := range st.Datasets {
		if o := Overtaken(c, c.Committed.Dataset(st.Datasets[i].Name), &st.Datasets[i]); o != nil {
			return o
		}
	}
	next, resting := outages.ReplacementOf(c.Snapshot, run), st.Reason == snapshot.ReasonReplaced
	switch {
	case next != nil && resting:
		return &Blocker{Action: Suspend}
	case next != nil:
		return &Blocker{pause, snapshot.ReasonReplaced,
			fmt.Sprintf("this run is paused, because run %s was requested to replace it. To cancel the replacement and continue this run: tripodctl run abort %s",
				next.Name, next.Name)}
	case resting && st.Phase == v1alpha1.RunPaused:
		return &Blocker{Action: resume, Message: "the replacement run has ended without changing anything"}
	}
	return nil
}

// awaitReplacedRun ends or delays a replacement run until the replaced run is suspended, so that
// only one of them changes a dataset.
func awaitReplacedRun(c *Case) *Blocker {
	spec := c.Committed.Run.Spec
	old := outages.ReplacedBy(c.Snapshot, c.Committed.Run)
	ending := func(format string, args ...any) *Blocker {
		return &Blocker{Abort, snapshot.ReasonNothingToDo, fmt.Sprintf(format, args...)}
	}
	switch {
	case spec.InsteadOf == "":
		return nil
	case slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool { return Inherits(c, d) && d.Status.UnsettledAfter == 0 }):
		return ending("this failover cannot safely replace the unfinished run %s, which an older hub version started. "+
			"Nothing was changed. To let the earlier run finish, reconnect its target cluster",
			spec.InsteadOf)
	case old == nil:
		return nil
	case old.Spec.Application != spec.Application:
		return ending("--instead-of names run %s, which does not belong to application %s/%s, so nothing was changed",
			old.Name, spec.Application.Namespace, spec.Application.Name)
	case old.Spec.Action.Planned() && !replacedRunEnded(c):
		return ending("--instead-of can only replace a failover, but run %s is a %s. Nothing was changed. To roll that run back: tripodctl run abort %s",
			old.Name, old.Spec.Action, old.Name)
	case snapshot.Finished(old.Status.Phase) || isStalled(c, old) && old.Status.Phase == v1alpha1.RunPaused:
		return nil
	}
	return &Blocker{WaitInPreflight, snapshot.ReasonInsteadOf,
		fmt.Sprintf("this run is waiting to replace run %s. That run (now in phase %s) can be replaced only when it is stuck waiting to promote a replica. "+
			"To see its progress: tripodctl run %[1]s",
			old.Name, old.Status.Phase)}
}

// Inherits is true for a dataset that waits for the replaced run's target.
func Inherits(c *Case, d *v1alpha1.Dataset) bool {
	of := c.Committed.Run.Spec.InsteadOf
	return of != "" && d.Status.Run == of && d.Status.Phase == v1alpha1.DatasetPromoting
}

// inheritedDatasets returns the datasets that a replacement run moves: those that wait for the
// promotion, and those that the same target has already taken over, because an application stays together.
func inheritedDatasets(c *Case) []*v1alpha1.Dataset {
	if !slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool { return Inherits(c, d) }) {
		return nil
	}
	old := outages.ReplacedBy(c.Snapshot, c.Committed.Run)
	var all []*v1alpha1.Dataset
	for _, d := range c.Committed.Datasets {
		took := old != nil && slices.ContainsFunc(old.Status.Datasets, func(rd v1alpha1.RunDataset) bool {
			return rd.Name == d.Name && d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target
		})
		if took || Inherits(c, d) {
			all = append(all, d)
		}
	}
	return all
}

// ReplacementHint tells the user how to choose another replica when the target cannot take over.
func ReplacementHint(c *Case) string {
	run := c.Committed.Run
	return fmt.Sprintf(". To use another replica or the old primary instead: tripodctl failover %s/%s --instead-of %s",
		run.Spec.Application.Namespace, run.Spec.Application.Name, run.Name)
}

// EarlierPrimaryMayRun is true if stopping the last target does not prove that the primary before it has stopped: the
// new primary is neither that replica nor one whose pledge it needs.
func EarlierPrimaryMayRun(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	former := d.Status.Lingers
	return former != "" && former != rd.Target && former != rd.PreviousPrimary && !snapshot.InSyncSet(d, rd.Target)
}
