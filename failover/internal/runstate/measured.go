package runstate

import (
	"cmp"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// unavailableFor is a lower bound of how long a dataset has accepted no writes, or 0. The condition
// Available outlives leaders, agents and earlier runs, but its time has only whole seconds.
func (c *Case) unavailableFor(d *v1alpha1.Dataset) (down time.Duration) {
	if c.IsPlanned() {
		return 0
	}
	if unavailable := snapshot.FalseCondition(d.Status.Conditions, v1alpha1.ConditionAvailable); unavailable != nil {
		down = c.Now.Sub(unavailable.LastTransitionTime.Time) - time.Second
		if last := outages.LastMeasuredMove(c.Snapshot, c.Committed.App); last != nil { // the condition may have missed a short recovery
			down = min(down, c.Now.Sub(last.Status.Timeline.RoutedAt.Time))
		}
	}
	if f, faulty := replicas.CurrentFault(c.Snapshot, d, d.Status.Primary); faulty && c.Detection.Classes[d.Status.Primary] == detection.Healthy {
		down = max(down, f.Lasted)
	}
	if c.Attested(d.Status.Primary) { // a recovered hub counts leases from its own start
		loss := c.Index().RegionLoss.Spec.RegionLoss
		down = max(down, c.Now.Sub(cmp.Or(loss.LastContact, &loss.StoppedAt).Time))
	}
	return max(0, down)
}

// recordOutage journals the part of the outage that came before the old primary's last lease renewal.
func (j *Journal) recordOutage(d *v1alpha1.Dataset) {
	before := j.input.unavailableFor(d) - j.input.SinceRenewal(d.Status.Primary, 0)
	for i := range j.Status().Datasets {
		rd := &j.Status().Datasets[i]
		rd.FailedMillis = max(rd.FailedMillis, before.Milliseconds())
	}
}

// SinceDown is the time since writes were last possible, and so the RTO so far. For a planned
// move that is the write pause. Otherwise it is the age of the old primary's last lease, plus the
// time for which the dataset had been unavailable by then.
func (c *Case) SinceDown(rd *v1alpha1.RunDataset) time.Duration {
	if c.IsPlanned() {
		return writesClosedFor(c)
	}
	return c.SinceRenewal(rd.PreviousPrimary, rd.FencingRevision) + time.Duration(rd.FailedMillis)*time.Millisecond
}
