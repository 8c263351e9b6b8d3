package phases

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// attachCompared has a compared standby follow a failover's target while that is promoted.
func (x promoting) attachCompared(d *v1alpha1.Dataset) {
	if firstStandbyCompared(x.Case, d) {
		attach(x.Step, d, d.Status.FirstStandby)
	}
}

// firstStandbyCompared is true if the run has proven that the first standby is not ahead of the target. Any other
// standby must be measured and restarted before it follows.
func firstStandbyCompared(c *runstate.Case, d *v1alpha1.Dataset) bool {
	first := d.Status.FirstStandby
	return first != nil && c.Succeeded(snapshot.StepDetach+"."+first.Cluster, d.Name) && c.Succeeded(snapshot.StepCompare, d.Name)
}

// attachThirdReplica has a replica of the closed source follow a switchover's target. It must not do so
// before the point of no return, because a rollback would have to rewind it.
func (x routing) attachThirdReplica(d *v1alpha1.Dataset) {
	first := d.Status.FirstStandby
	if first == nil || first.Cluster == d.Status.PreviousPrimary || !x.TraitsOf(d).QuickAttach {
		return
	}
	if o, ok := snapshot.FreshObservation(x.Snapshot, d, first.Cluster); ok && o.SupportsQuorum && o.Epoch < d.Status.Epoch {
		attach(x.Step, d, first)
	}
}

// attach points the first standby at the new primary. The standby then needs neither a measurement nor a
// restart, for which the first commits would wait. Nothing depends on the result: a standby that has not
// attached follows later, as any replica does.
func attach(x *runstate.Step, d *v1alpha1.Dataset, first *v1alpha1.FirstStandby) {
	if first.Epoch != d.Status.Epoch {
		return
	}
	c := snapshot.Command{Cluster: first.Cluster, Dataset: snapshot.Key(d), Verb: snapshot.VerbFetch, Epoch: d.Status.Epoch,
		Primary: d.Status.Primary, Revision: snapshot.Revision(d),
		PositionBytes: max(1, x.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: first.Cluster}].PositionBytes), Run: x.Committed.Run.Name,
		Step: fmt.Sprintf("%s.%s.%d", snapshot.StepAttach, d.Name, d.Status.Epoch), Every: x.Config.Directive, Bound: x.Config.Fresh}
	c.ID = snapshot.WithUID(c.Run+"/"+c.Step, d)
	x.Commands = append(x.Commands, c)
}

// standbyMayDelayWrites is true if the outage lasts until a standby has connected to the new primary. A standby that
// attaches during a failover's promotion is faster than the report that would prove it.
func standbyMayDelayWrites(c *runstate.Case, d *v1alpha1.Dataset) bool {
	st, traits := d.Status, c.TraitsOf(d)
	attached := traits.QuickAttach && firstStandbyCompared(c, d)
	return d.EffectiveProtection() == v1alpha1.ZeroLoss && traits.StreamsLog && len(st.SyncTarget) > 0 && !attached
}

// awaitsStandby is true while the new primary cannot commit, because it waits for a standby that does not replicate from it.
func (x routing) awaitsStandby(d *v1alpha1.Dataset) bool {
	st := d.Status
	o, fresh := snapshot.FreshObservation(x.Snapshot, d, st.Primary)
	commits := fresh && o.Epoch == st.Epoch && len(o.Streaming) > 0 &&
		!slices.ContainsFunc(o.Acknowledges, func(name string) bool { return !slices.Contains(o.Streaming, name) })
	if commits || !standbyMayDelayWrites(x.Case, d) {
		return false
	}
	// A standby normally connects within a few seconds, and a message would only add a write to the outage.
	if promoted := x.Status().Timeline.PromotedAt; promoted != nil && x.Now.Sub(promoted.Time) >= x.Config.Detach {
		message := fmt.Sprintf("writes to dataset %s are blocked until a standby replicates from the new primary. "+
			"To continue without a standby until one has caught up: %s", snapshot.Key(d), snapshot.WaiveStandby(d))
		if diverged := meta.FindStatusCondition(d.Status.Conditions, snapshot.ConditionDiverged); diverged != nil {
			message += ". In addition, " + diverged.Message
		}
		x.Wait("", message)
	}
	return true
}

// noteMissingStandby records in the evidence that a failover's target accepts writes without a standby.
func (x promoting) noteMissingStandby(d *v1alpha1.Dataset) {
	if x.ExpectsStandby(d) && len(d.Status.SyncTarget) == 0 {
		x.Note(snapshot.NoteDecision, snapshot.Key(d).String(),
			"no standby can follow the new primary yet, so it commits alone until one has caught up (see status.commitsAlone of the dataset)", 0)
	}
}
