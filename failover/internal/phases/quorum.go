package phases

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failover away from a primary with a quorum compares the quorum's standbys (docs/decisions/0042). Each
// stops following and reports where its WAL ends. If one is ahead of the target, the target fetches the
// rest from it. The target then has every acknowledged write, and joins the sync set.

// quorumUnconfirmed delays the failover of a working primary until every standby of its quorum has reported since the request.
// A standby that was cut off a moment earlier could not be compared, so stopping the primary would begin an outage that only
// an accepted data loss ends. Such a standby leaves the quorum within seconds.
func quorumUnconfirmed(c *runstate.Case, moving []*v1alpha1.Dataset, target targets.Target) *runstate.Blocker {
	// A creation timestamp has only whole seconds. It is in the future if the clock of an earlier leader was ahead.
	requested := c.Now.Sub(c.Committed.Run.CreationTimestamp.Time) - time.Second
	if c.IsPlanned() || target.Loss.Possible || requested < -time.Second {
		return nil
	}
	for _, d := range moving {
		if c.Detection.Classes[d.Status.Primary] != detection.Healthy || replicas.PrimaryFaulty(c.Snapshot, d) {
			continue
		}
		for _, name := range d.Status.Quorum.Members() {
			if o, fresh := snapshot.FreshObservation(c.Snapshot, d, name); !fresh || o.Age > requested {
				return &runstate.Blocker{Action: runstate.WaitInPreflight, Reason: snapshot.ReasonConfirmingStandbys,
					Message: fmt.Sprintf("the run is checking that the standbys of dataset %s are still connected, before it stops the primary", snapshot.Key(d))}
			}
		}
	}
	return nil
}

// comparable is true while a failover's target is not proven to have every write, and a comparison can
// prove it. A comparison that has exceeded the command timeout is retried only when it would succeed at once.
func comparable(c *runstate.Case, d *v1alpha1.Dataset) bool {
	step := snapshot.FindStep(&c.Committed.Run.Status, snapshot.StepCompare, d.Name)
	overdue := step != nil && step.State == v1alpha1.StepFailed && step.FinishedAt.Sub(step.StartedAt.Time) >= c.Config.Directive &&
		(step.Attempt >= maxComparisons || !targetLeads(c, d))
	return d.Status.Phase == v1alpha1.DatasetFencing && !c.IsPlanned() && d.Status.UnsettledAfter == 0 && !overdue &&
		d.Status.PromotingRestore() == nil && !snapshot.InSyncSet(d, d.Status.Primary) && replicas.Lossless(c.Snapshot, c.Detection, d, d.Status.Primary)
}

// maxComparisons bounds the attempts that time out, because operators cannot accept a data loss during one.
const maxComparisons = 4

// targetLeads is true if the standbys report that they have left the old primary, and none is ahead of the target.
func targetLeads(c *runstate.Case, d *v1alpha1.Dataset) bool {
	target, _ := snapshot.FreshObservation(c.Snapshot, d, d.Status.Primary)
	return !slices.ContainsFunc(d.Status.Quorum.Members(), func(name string) bool {
		o, fresh := snapshot.FreshObservation(c.Snapshot, d, name)
		return !fresh || o.Epoch != d.Status.Epoch || !o.State.Runs() || o.PositionBytes > target.PositionBytes
	})
}

// beginComparison records the steps of a comparison together with the new epoch, so that its commands need no further commit.
func beginComparison(x *runstate.Step, d *v1alpha1.Dataset) {
	if !comparable(x.Case, d) {
		return
	}
	x.Begin(snapshot.StepCompare, d.Status.Primary, d.Name)
	for _, name := range d.Status.Quorum.Members() {
		x.Begin(snapshot.StepDetach+"."+name, name, d.Name)
	}
}

// compare advances the comparison of a dataset's quorum by one step, and says what it waits for. The
// result is empty when the comparison has succeeded, or when the run must continue without one and accept
// data loss.
func (x fencing) compare(d *v1alpha1.Dataset) (waits string) {
	target, step := d.Status.Primary, snapshot.FindStep(x.Status(), snapshot.StepCompare, d.Name)
	switch {
	case !comparable(x.Case, d):
		if step != nil && step.State == v1alpha1.StepRunning && !snapshot.InSyncSet(d, target) {
			x.Fail(snapshot.StepCompare, d.Name, fmt.Sprintf("the run cannot determine which standby has the latest writes, "+
				"because the standby in cluster %s is unavailable", replicas.AbsentFromQuorum(x.Snapshot, x.Detection, d)))
		}
		return ""
	case step == nil:
		x.Begin(snapshot.StepCompare, target, d.Name)
	case step.State == v1alpha1.StepFailed:
		step.State, step.Attempt, step.StartedAt, step.FinishedAt = v1alpha1.StepRunning, step.Attempt+1, *x.Timestamp(), nil
	}
	ends, waits := x.detach(d)
	if waits == "" {
		waits = x.fetch(d, ends)
	}
	if waits != "" && step != nil && x.Now.Sub(step.StartedAt.Time) > x.Config.Directive {
		x.Fail(snapshot.StepCompare, d.Name, "the search for the standby with the latest writes timed out. Its last status was: "+waits)
	}
	return waits
}

// detach asks all standbys of the quorum in parallel for the end of their WAL.
func (x fencing) detach(d *v1alpha1.Dataset) (ends map[string]snapshot.Result, waits string) {
	ends = map[string]snapshot.Result{}
	for _, name := range d.Status.Quorum.Members() {
		step := snapshot.StepDetach + "." + name
		x.Send(step, snapshot.Command{Cluster: name, Dataset: snapshot.Key(d), Verb: snapshot.VerbDetach, Epoch: d.Status.Epoch, Primary: d.Status.Primary})
		if result, done := x.Result(step, d.Name); done && result.Outcome == snapshot.Done {
			ends[name] = result
		} else {
			waits = fmt.Sprintf("the run is waiting for the standby in cluster %s to stop replicating from the old primary in cluster %s, "+
				"so that the standbys' WAL positions can be compared%s", name, d.Status.PreviousPrimary, x.LastError(step, d.Name))
		}
	}
	return ends, waits
}

// fetch brings the target up to the standby that is furthest ahead, and adds it to the sync set.
func (x fencing) fetch(d *v1alpha1.Dataset, ends map[string]snapshot.Result) (waits string) {
	target, ahead := d.Status.Primary, d.Status.Primary
	for _, name := range d.Status.Quorum.Members() {
		x.Finish(snapshot.StepDetach+"."+name, name, d.Name,
			"the standby has stopped replicating from the old primary, and its WAL or binlog ends at "+ends[name].Position)
		if ends[name].PositionBytes > ends[ahead].PositionBytes {
			ahead = name
		}
	}
	end := ends[ahead]
	if ahead != target {
		x.Send(snapshot.StepFetch, snapshot.Command{Cluster: target, Dataset: snapshot.Key(d), Verb: snapshot.VerbFetch,
			Epoch: d.Status.Epoch, Primary: ahead, PositionBytes: end.PositionBytes})
		if result, done := x.Result(snapshot.StepFetch, d.Name); !done || result.Outcome != snapshot.Done || result.PositionBytes < end.PositionBytes {
			return fmt.Sprintf("the run is waiting for the failover target, cluster %s, to fetch its missing WAL up to position %s from the standby in cluster %s%s",
				target, end.Position, ahead, x.LastError(snapshot.StepFetch, d.Name))
		}
		x.Finish(snapshot.StepFetch, target, d.Name, fmt.Sprintf("the failover target fetched the WAL or binlog between %s and %s from the standby in cluster %s",
			ends[target].Position, end.Position, ahead))
	}
	text := fmt.Sprintf("the failover target, cluster %s, has all the WAL that any synchronous standby received (up to position %s)",
		target, end.Position)
	for _, step := range []string{snapshot.StepCompare, snapshot.StepFetch, snapshot.StepLoss} {
		if step == snapshot.StepCompare || snapshot.FindStep(x.Status(), step, d.Name) != nil {
			x.Finish(step, target, d.Name, text)
		}
	}
	x.Note(snapshot.NoteResult, snapshot.Key(d).String(), text, 0)
	next := &x.Next.Dataset(d.Name).Status
	next.SyncSet = append(next.SyncSet, target)
	return ""
}
