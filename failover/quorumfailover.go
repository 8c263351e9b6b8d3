package failover

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failover away from a primary with a quorum compares the quorum's standbys (docs/decisions/0042).
// Each stops following and reports where its log ends. If one is ahead of the target, the target
// fetches the rest from it. The target then has every acknowledged write, and joins the sync set.

const (
	stepCompare = "compare"
	stepDetach  = "detach"
	stepFetch   = "fetch"
	stepAttach  = "attach"
	// losslessEpochsKept is the schema's limit.
	losslessEpochsKept = 8
)

// absentFromQuorum returns a standby of the quorum that cannot be compared, or is empty. One that is
// only silent may answer yet.
func (s copyFacts) absentFromQuorum(det Detection, d *v1alpha1.Dataset) string {
	for _, name := range d.Status.Quorum.Members() {
		_, failed := s.failures().failed(d, name)
		if class := det.Classes[name]; class != Healthy && class != Silent || failed || member(d, name) == nil || s.incomplete(d, name) != "" {
			return name
		}
	}
	return ""
}

// lossless is true for a target that has every acknowledged write, or can fetch them.
func (s copyFacts) lossless(det Detection, d *v1alpha1.Dataset, target string) bool {
	return inSyncSet(d, target) || slices.Contains(d.Status.Quorum.Members(), target) && s.absentFromQuorum(det, d) == ""
}

// comparable is true while a failover's target is not proven to have every write, and a comparison
// can prove it. One that has taken longer than a directive may is not tried again.
func (c *Case) comparable(d *v1alpha1.Dataset) bool {
	step := journalled(&c.was.Run.Status, stepCompare, d.Name)
	overdue := step != nil && step.State == v1alpha1.StepFailed && step.FinishedAt.Sub(step.StartedAt.Time) >= c.Config.Directive
	return d.Status.Phase == v1alpha1.DatasetFencing && !c.planned() && d.Status.UnsettledAfter == 0 && !overdue &&
		!inSyncSet(d, d.Status.Primary) && c.copies().lossless(c.det, d, d.Status.Primary)
}

// compare takes the comparison of a dataset's quorum one step on, and says what it waits for. It is
// empty when the comparison has succeeded, or when the run must go on without one and accept a loss.
func (x fencing) compare(d *v1alpha1.Dataset) (waits string) {
	target, step := d.Status.Primary, journalled(x.status(), stepCompare, d.Name)
	switch {
	case !x.comparable(d):
		if step != nil && step.State == v1alpha1.StepRunning && !inSyncSet(d, target) {
			x.fail(stepCompare, d.Name, x.copies().absentFromQuorum(x.det, d)+" is unavailable")
		}
		return ""
	case step == nil:
		x.begin(stepCompare, target, d.Name)
	case step.State == v1alpha1.StepFailed:
		step.State, step.Attempt, step.StartedAt, step.FinishedAt = v1alpha1.StepRunning, step.Attempt+1, *x.mark(), nil
	}
	ends, waits := x.detach(d)
	if waits == "" {
		waits = x.fetch(d, ends)
	}
	if waits != "" && step != nil && x.Now.Sub(step.StartedAt.Time) > x.Config.Directive {
		x.fail(stepCompare, d.Name, "timed out "+waits)
	}
	return waits
}

// detach asks every standby of the quorum for the end of its log, all at once.
func (x fencing) detach(d *v1alpha1.Dataset) (ends map[string]Result, waits string) {
	ends = map[string]Result{}
	for _, name := range d.Status.Quorum.Members() {
		step := stepDetach + "." + name
		x.ask(step, Command{Cluster: name, Dataset: key(d), Verb: VerbDetach, Epoch: d.Status.Epoch, Primary: d.Status.Primary})
		if result, done := x.answer(step, d.Name); done && result.Outcome == Done {
			ends[name] = result
		} else {
			waits = fmt.Sprintf("waiting for %s to stop following %s%s", name, d.Status.PreviousPrimary, x.lastError(step, d.Name))
		}
	}
	return ends, waits
}

// fetch brings the target level with the standby that is furthest ahead, and adds it to the sync set.
func (x fencing) fetch(d *v1alpha1.Dataset, ends map[string]Result) (waits string) {
	target, ahead := d.Status.Primary, d.Status.Primary
	for _, name := range d.Status.Quorum.Members() {
		x.finish(stepDetach+"."+name, name, d.Name, "its log ends at "+ends[name].Position)
		if ends[name].PositionBytes > ends[ahead].PositionBytes {
			ahead = name
		}
	}
	end := ends[ahead]
	if ahead != target {
		x.ask(stepFetch, Command{Cluster: target, Dataset: key(d), Verb: VerbFetch, Epoch: d.Status.Epoch, Primary: ahead, PositionBytes: end.PositionBytes})
		if result, done := x.answer(stepFetch, d.Name); !done || result.Outcome != Done || result.PositionBytes < end.PositionBytes {
			return fmt.Sprintf("waiting for %s to fetch the log up to %s from %s%s", target, end.Position, ahead, x.lastError(stepFetch, d.Name))
		}
		x.finish(stepFetch, target, d.Name, fmt.Sprintf("fetched %d bytes from %s", end.PositionBytes-ends[target].PositionBytes, ahead))
	}
	text := fmt.Sprintf("%s has the log up to %s, and no standby of the quorum has more", target, end.Position)
	for _, step := range []string{stepCompare, stepFetch, stepLoss} {
		if step == stepCompare || journalled(x.status(), step, d.Name) != nil {
			x.finish(step, target, d.Name, text)
		}
	}
	x.note(NoteResult, key(d).String(), text, 0)
	next := &x.now.dataset(d.Name).Status
	next.SyncSet = append(next.SyncSet, target)
	return ""
}

// attachFirstStandby has a compared standby follow the target while that is promoted. It then needs
// neither a measurement nor a restart, for which the new primary's first commits would wait. Nothing
// depends on the result: a standby that has not attached follows later, as any replica does.
func (x promoting) attachFirstStandby(d *v1alpha1.Dataset) {
	first := d.Status.FirstStandby
	if first == nil || first.Epoch != d.Status.Epoch || !slices.Contains(d.Status.Quorum.Members(), first.Cluster) || !x.succeeded(stepCompare, d.Name) {
		return
	}
	c := Command{Cluster: first.Cluster, Dataset: key(d), Verb: VerbFetch, Epoch: d.Status.Epoch, Primary: d.Status.Primary, Revision: revision(d),
		PositionBytes: max(1, x.Observed[Copy{key(d), first.Cluster}].PositionBytes), Run: x.was.Run.Name,
		Step: fmt.Sprintf("%s.%s.%d", stepAttach, d.Name, d.Status.Epoch), Every: x.Config.Directive, Bound: x.Config.Fresh}
	c.ID = unique(c.Run+"/"+c.Step, d)
	x.commands = append(x.commands, c)
}

// lastError continues a sentence with the reason why a step has not succeeded, or is empty.
func (c *Case) lastError(step, dataset string) string {
	why := c.failure(step, dataset)
	if result, done := c.answer(step, dataset); done && result.Outcome == Refused {
		why = result.Message
	}
	if why == "" {
		return ""
	}
	return " (" + why + ")"
}

// quorumText continues a list of the sync set, or is empty.
func quorumText(d *v1alpha1.Dataset) string {
	if d.Status.Quorum == nil {
		return ""
	}
	return " and one of " + strings.Join(d.Status.Quorum.Standbys, " ")
}

// compared is true once a comparison has proven that the coming primary has every write.
func compared(d *v1alpha1.Dataset) bool {
	return d.Status.Quorum != nil && d.Status.UnsettledAfter == 0 && inSyncSet(d, d.Status.Primary)
}

// noteLossless records an epoch whose primary is about to begin with every acknowledged write.
func noteLossless(d *v1alpha1.Dataset) {
	st := &d.Status
	if d.Spec.Protection == v1alpha1.ZeroLoss && st.CatchUp == nil && st.UnsettledAfter == 0 && inSyncSet(d, st.Primary) {
		st.LosslessEpochs = append(st.LosslessEpochs[max(0, len(st.LosslessEpochs)+1-losslessEpochsKept):], st.Epoch)
	}
}
