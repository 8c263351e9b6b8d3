package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// course says what a run moves where, and what people are asked for that.
type course struct{ *Case }

// question is what people are asked for a target.
func (c course) question(t Target) string {
	text := t.NeedsApproval
	if t.Loss.Possible {
		text += fmt.Sprintf("; possible loss (%s): %s", extent(&t.Loss), t.Loss.Message)
	}
	return fmt.Sprintf("%s. Approve with: tripodctl approve %s", text, c.was.Run.Name)
}

// moves are the datasets of the run, as its journal says, or, where an earlier leader
// died between the commit of the first change and that of the journal, as the datasets
// do. A run that had needed an approval has a journal.
func (c course) moves() []v1alpha1.RunDataset {
	if all := c.was.Run.Status.Datasets; len(all) > 0 {
		return all
	}
	var all []v1alpha1.RunDataset
	for _, d := range c.was.Datasets {
		if d.Status.Run != c.was.Run.Name {
			continue
		}
		rd := v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.PreviousPrimary,
			Target: d.Status.Primary, PreviousEpoch: d.Status.Epoch - 1, Epoch: d.Status.Epoch, Unenforced: unenforced(d)}
		if cu := d.Status.CatchUp; cu != nil && cu.Target != d.Status.Primary {
			rd.PreviousPrimary, rd.Target, rd.PreviousEpoch, rd.Epoch = d.Status.Primary, cu.Target, d.Status.Epoch, d.Status.Epoch+1
		}
		all = append(all, rd)
	}
	if len(all) == 0 || !c.planned() && c.was.Run.Spec.InsteadOf == "" {
		return all
	}
	// Others may have lost their first change together with the journal. The proof that
	// each of them needs is still to come.
	target := all[0].Target
	for _, d := range c.moving() {
		if member(d, target) != nil && d.Status.Primary != target {
			all = append(all, v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.Primary, Target: target,
				PreviousEpoch: d.Status.Epoch, Epoch: d.Status.Epoch + 1})
		}
	}
	return all
}

// moving are the datasets that the run takes over: those whose primary is in
// the place that the run leaves.
func (c course) moving() []*v1alpha1.Dataset {
	run := c.was.Run
	if run.Spec.Action == v1alpha1.ActionFailback {
		return slices.DeleteFunc(astray(c.was.Datasets), func(d *v1alpha1.Dataset) bool { return returnedBy(d, run) })
	}
	if run.Spec.Backup != "" {
		return c.restored()
	}
	if run.Spec.InsteadOf != "" && !c.instead.madeWay() {
		return c.instead.inherited()
	}
	all := c.planning().leaves(c.was.Datasets, run.Spec.From, run.Spec.To)
	return slices.DeleteFunc(all, func(d *v1alpha1.Dataset) bool {
		return d.Status.Phase != v1alpha1.DatasetSteady || returnedBy(d, run)
	})
}

// target is the ordered one if the spec names one, else the best.
func (c course) target(moving []*v1alpha1.Dataset) (Target, string) {
	to := c.was.Run.Spec.To
	if c.planned() {
		return c.plannedTarget(moving)
	}
	if c.was.Run.Spec.Backup != "" {
		return c.restoreTarget(moving)
	}
	if to.Cluster != "" {
		t, why := weigh(c.Snapshot, c.det, c.was.App, moving, to.Cluster)
		if why != "" {
			return Target{}, fmt.Sprintf("target %s %s: the run waits for it, or abort the run and name another one", to.Cluster, why)
		}
		if c.was.Run.Spec.Parent == "" { // else the plan's run has asked
			t.NeedsApproval = cmp.Or(t.NeedsApproval, c.unsafe())
		}
		return t.Target, ""
	}
	t, why := choose(c.Snapshot, c.det, c.was.App, moving, c.was.Run.Spec.From, to)
	if t.NeedsApproval != "" { // people answer the question that they were asked
		if asked, gone := weigh(c.Snapshot, c.det, c.was.App, moving, c.askedAbout()); gone == "" {
			return asked.Target, ""
		}
	}
	return t.Target, why
}

// askedAbout is the target that an unchanged run has shown to people, or empty.
func (c course) askedAbout() string {
	if planned := c.was.Run.Status.Datasets; len(planned) > 0 {
		return planned[0].Target
	}
	return ""
}

// approvedBefore is the loss that people have accepted for the plan's run that ordered
// this one, where their word covers it: the same target, no more loss than they were
// shown, and no role change since, which they knew nothing of. Else it is nil.
func (c course) approvedBefore(target Target, moving []*v1alpha1.Dataset) *v1alpha1.LossEstimate {
	parent := c.parent()
	if parent == nil || parent.Status.Timeline.ApprovedAt == nil {
		return nil
	}
	i := slices.IndexFunc(parent.Status.Applications, func(a v1alpha1.RunApplication) bool {
		return a.Namespace == c.was.App.Namespace && a.Name == c.was.App.Name
	})
	if i < 0 {
		return nil
	}
	a, loss := parent.Status.Applications[i], v1alpha1.LossEstimate{}
	if a.Loss != nil {
		loss = *a.Loss
	}
	more := target.Loss.Possible && (!loss.Possible || target.soFar > parent.Status.Loss.Seconds)
	if a.NeedsApproval == "" || a.Target != target.Cluster || a.Epoch != nextEpoch(moving) || more {
		return nil
	}
	return &loss
}

// approved judges what people have said since they were asked.
func (c course) approved(loss *v1alpha1.LossEstimate) Approved {
	run, since := c.was.Run, time.Time{}
	if at := run.Status.Timeline.AwaitingSince; at != nil {
		since = at.Time
	}
	return CountApprovals(c.Snapshot, c.planning().policyOf(run), run.Name, stepApprove, &run.Spec, since, loss)
}

// grown is the target when more is lost by now than people were shown, or nil: a source
// that is not lost, or outlives its lease, goes on writing while people think. Who
// accepted less has not accepted this.
func (c course) grown(moving []*v1alpha1.Dataset) *Target {
	if c.planned() {
		return nil
	}
	st := c.was.Run.Status
	target, why := c.target(moving)
	if why != "" || st.Loss == nil || target.Cluster != st.Datasets[0].Target || target.soFar <= st.Loss.Seconds {
		return nil
	}
	return &target
}

// plannedTarget is the ordered target, or the best, once a switchover to it would
// be short: the source runs, and everything that it will wait for when it closes
// is nearly caught up. The catch-up proof takes the place of the sync set.
func (c course) plannedTarget(moving []*v1alpha1.Dataset) (Target, string) {
	name := c.was.Run.Spec.To.Cluster
	if c.was.Run.Spec.Action == v1alpha1.ActionFailback {
		name = moving[0].Home()
	}
	if name == "" {
		best, why := choose(c.Snapshot, c.det, c.was.App, moving, c.was.Run.Spec.From, c.was.Run.Spec.To)
		if why != "" {
			return Target{}, why
		}
		name = best.Cluster
	}
	t, why := weigh(c.Snapshot, c.det, c.was.App, moving, name)
	why = cmp.Or(why, standbyLacks(c.was.App, name))
	for _, d := range moving {
		if why == "" {
			why = c.copies().unready(c.det, d, name, c.was.Run.Spec.PauseLimit())
		}
	}
	if why != "" {
		return Target{}, fmt.Sprintf("target %s %s: the run waits, nothing is changed; to give up: tripodctl run abort %s", name, why, c.was.Run.Name)
	}
	to, _ := c.Fleet.Cluster(name)
	t.sync, t.Loss = true, v1alpha1.LossEstimate{Message: "none: the target is proven to hold everything before it takes over"}
	t.NeedsApproval = needsApproval(c.was.App, t, to)
	return t.Target, ""
}
