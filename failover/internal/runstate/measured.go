package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// renewalJitter is how much two hub members' times of the same lease renewal normally differ.
const renewalJitter = 250 * time.Millisecond

// unavailableFor is how long a dataset has not been known to accept writes, or 0 if the age of its cluster's lease covers
// that time. The dataset's status outlives leaders, agents and earlier runs, but a condition's time has only whole seconds.
func (c *Case) unavailableFor(d *v1alpha1.Dataset) (down time.Duration) {
	if c.IsPlanned() {
		return 0
	}
	if unavailable := snapshot.FalseCondition(d.Status.Conditions, v1alpha1.ConditionAvailable); unavailable != nil {
		down = c.Now.Sub(unavailable.LastTransitionTime.Time) - time.Second
	}
	// The statement of a region loss has a more precise time.
	if at := d.Status.LastServedAt; at != nil && !c.Attested(d.Status.Primary) && c.Now.Sub(at.Time) > c.SinceRenewal(d.Status.Primary, 0)+renewalJitter {
		down = max(down, c.Now.Sub(at.Time))
	}
	if last := outages.LastMeasuredMove(c.Snapshot, c.Committed.App); last != nil { // the status may have missed a short recovery
		down = min(down, c.Now.Sub(last.Status.Timeline.RoutedAt.Time))
	}
	if f, faulty := replicas.CurrentFault(c.Snapshot, d, d.Status.Primary); faulty && c.Detection.Classes[d.Status.Primary] == detection.Healthy {
		down = max(down, f.Lasted)
	}
	if c.Attested(d.Status.Primary) { // a recovered hub counts leases from its own start
		loss := c.Index().RegionLoss.Spec.RegionLoss
		down = max(down, c.Now.Sub(cmp.Or(loss.LastContact, &loss.StoppedAt).Time))
	}
	if start := c.inheritedOutage(d.Name, d.Status.Epoch, c.Now.Add(-max(down, c.SinceRenewal(d.Status.Primary, 0)))); start != nil {
		down = max(down, c.Now.Sub(start.Time))
	}
	return max(0, down)
}

// inheritedOutage returns the start of an earlier move's outage, if that move promoted a dataset's primary of an epoch and had
// not restored service when that primary failed. Otherwise it returns nil.
func (c *Case) inheritedOutage(dataset string, epoch int64, failedAt time.Time) *metav1.MicroTime {
	for _, run := range c.Index().RunsOf[snapshot.Key(c.Committed.App)] {
		at := run.Status.Timeline
		promoted := slices.ContainsFunc(run.Status.Datasets, func(rd v1alpha1.RunDataset) bool { return rd.Name == dataset && rd.Epoch == epoch && rd.Promoted })
		if promoted && at.RoutedAt == nil && at.OpenedAt == nil && (at.FinishedAt == nil || !at.FinishedAt.Time.Before(failedAt)) {
			return cmp.Or(at.OutageStartedAt, at.ClosingAt)
		}
	}
	return nil
}

// recordOutage journals when the outage began, as far as that is known when the old primary loses its role.
func (j *Journal) recordOutage(d *v1alpha1.Dataset) {
	st := j.Status()
	before := j.input.unavailableFor(d) - j.input.SinceRenewal(d.Status.Primary, 0)
	for i := range st.Datasets {
		rd := &st.Datasets[i]
		rd.FailedMillis = max(rd.FailedMillis, before.Milliseconds())
	}
	if len(st.Datasets) > 0 && !j.input.IsPlanned() {
		st.Timeline.OutageStartedAt = nil
		st.Timeline.OutageStartedAt = new(metav1.NewMicroTime(j.input.Now.Add(-j.SinceDown(&st.Datasets[0]))))
	}
}

// RecordLastCommit moves the start of a failover's outage to the last commit that the standbys prove for every dataset.
// It deducts the difference from the phases that are already measured, so it must precede the measurement of the next one.
func (j *Journal) RecordLastCommit() {
	c, st := j.input, j.Status()
	// The primary that a replacement run leaves has had no clients, although its standbys may have received its test write.
	// The same holds for a primary whose own run never restored service.
	if c.IsPlanned() || c.Committed.Run.Spec.InsteadOf != "" || len(st.Datasets) == 0 || st.Measured == nil {
		return
	}
	var down time.Duration
	for _, rd := range st.Datasets {
		d := c.Committed.Dataset(rd.Name)
		if d == nil || d.Status.Epoch > rd.Epoch || c.inheritedOutage(rd.Name, rd.PreviousEpoch, c.Now.Add(-j.SinceDown(&rd))) != nil {
			return
		}
		age, known := replicas.SinceLastCommit(c.Snapshot, d, rd.PreviousPrimary, rd.FencingRevision)
		if !known {
			return
		}
		down = max(down, age)
	}
	first, assumed := &st.Datasets[0], j.SinceDown(&st.Datasets[0])
	served := (assumed - down).Truncate(time.Millisecond)
	if served <= 0 {
		return
	}
	for i := range st.Datasets {
		st.Datasets[i].ServedMillis += served.Milliseconds()
	}
	st.Timeline.OutageStartedAt = new(metav1.NewMicroTime(c.Now.Add(served - assumed)))
	rest := served
	for _, phase := range []*string{&st.Measured.DetectSeconds, &st.Measured.FenceSeconds} {
		if *phase != "" {
			took := snapshot.ParseSeconds(*phase)
			*phase, rest = snapshot.FormatSeconds(max(0, took-rest)), max(0, rest-took)
		}
	}
	j.Milestone(snapshot.MarkServed, snapshot.NoteObservation, first.PreviousPrimary, fmt.Sprintf(
		"the standbys kept receiving commits from the old primary in cluster %s, so the outage began %s s later than assumed so far",
		first.PreviousPrimary, snapshot.FormatSeconds(served)), served)
}

// SinceDown is the time since writes were last known to be possible, and so the RTO so far. For a planned move that is the
// write pause, unless clients were cut off before. Otherwise it is the age of the old primary's last lease, corrected by the
// time for which the dataset had been unavailable by then, and by the time for which it served afterwards.
//
// A restarted hub member underestimates the age of a lease, and the wall clocks of two leaders may differ. The result is
// therefore the longer of both measurements.
func (j *Journal) SinceDown(rd *v1alpha1.RunDataset) time.Duration {
	c := j.input
	down := writesClosedFor(c)
	if !c.IsPlanned() {
		down = c.SinceRenewal(rd.PreviousPrimary, rd.FencingRevision) + time.Duration(rd.FailedMillis-rd.ServedMillis)*time.Millisecond
	}
	if start := j.Status().Timeline.OutageStartedAt; start != nil {
		down = max(down, c.Now.Sub(start.Time))
	}
	return down
}
