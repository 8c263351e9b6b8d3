package readiness

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxOutages is the length of status.outages.
const maxOutages = 8

// outageLog updates an application's status.outages.
type outageLog struct {
	*snapshot.Snapshot
	app      *v1alpha1.Application
	datasets []*v1alpha1.Dataset
	// run is the move in progress, or nil.
	run *v1alpha1.RecoveryRun
}

// recordMeasured records the outages of an application with a probe. It must precede assessReachable, because it reads
// what the previous leader has seen.
func (l outageLog) recordMeasured() {
	l.recordProbe()
	l.recordMove()
}

// recordProbe records the outages in which the probe has failed.
func (l outageLog) recordProbe() {
	result, measured := l.Measurement(l.app)
	if !measured {
		return
	}
	seen := result.Outage
	switch last := lastOutage(l.app); {
	case last != nil && last.EndedAt == nil:
		if !seen.AfterPass { // This leader has not seen the start, and a failover may have dated it since.
			start, source := l.primariesDownSince(last.StartedAt.Time), last.Source
			l.app.Status.Outages = l.app.Status.Outages[:len(l.app.Status.Outages)-1]
			l.begin(start, source)
			last = lastOutage(l.app)
		}
		if result.Passing() && seen.End.After(last.StartedAt.Time) {
			l.end(seen.End)
		} else if result.Passing() {
			l.end(result.PassingSince)
		}
	case seen.AfterPass && result.Failing():
		l.begin(seen.Start, v1alpha1.OutageOfProbe)
	case seen.AfterPass && (last == nil || timestamp(seen.End).After(last.EndedAt.Time)): // It has ended between two updates of the status.
		l.begin(seen.Start, v1alpha1.OutageOfProbe)
		l.end(seen.End)
	case result.Failing() && l.passedBefore(): // A probe that has never passed shows a new deployment or a mistake, and no outage.
		l.begin(l.primariesDownSince(seen.Start), v1alpha1.OutageOfProbe)
	}
}

// recordMove records the pause of a move that was too short for the probe to fail. It must follow recordProbe, whose
// measurement takes precedence.
func (l outageLog) recordMove() {
	move := outages.LastMeasuredMove(l.Snapshot, l.app)
	if move == nil || move.Status.Serving != v1alpha1.ResultServing {
		return
	}
	start := timestamp(move.Status.Timeline.RoutedAt.Add(-snapshot.ParseSeconds(move.Status.Measured.RTO()))).Time
	if last := lastOutage(l.app); last == nil || last.EndedAt != nil && !last.EndedAt.After(start) {
		l.begin(start, v1alpha1.OutageOfProbe)
		l.end(start.Add(snapshot.ParseSeconds(move.Status.Measured.ApplicationRTO())))
	}
}

// passedBefore is true if the stored status says that this probe passes.
func (l outageLog) passedBefore() bool {
	c := meta.FindStatusCondition(l.app.Status.Conditions, v1alpha1.ConditionReachable)
	return c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == l.app.Generation
}

// recordDatasets records the outages of an application that no probe measures. Its health must be up to date.
func (l outageLog) recordDatasets() {
	if _, measured := l.Measurement(l.app); measured {
		return
	}
	last := lastOutage(l.app)
	if last == nil || last.EndedAt != nil {
		if slices.ContainsFunc(l.app.Status.Health.Problems, func(p v1alpha1.HealthProblem) bool {
			return p.Kind == "Dataset" && p.State == v1alpha1.HealthUnavailable
		}) && !l.movedAfter(l.primariesDownSince(l.Now)) {
			l.begin(l.primariesDownSince(l.Now), v1alpha1.OutageOfDataset)
		}
		return
	}
	switch {
	case last.Source == v1alpha1.OutageOfDataset && l.movedAfter(last.StartedAt.Time): // The run has measured this outage more precisely.
		l.app.Status.Outages = l.app.Status.Outages[:len(l.app.Status.Outages)-1]
	case l.run != nil && l.run.Changed():
	case !slices.ContainsFunc(l.datasets, func(d *v1alpha1.Dataset) bool {
		return !meta.IsStatusConditionTrue(d.Status.Conditions, v1alpha1.ConditionAvailable)
	}):
		l.end(l.Now)
	}
}

func (l outageLog) movedAfter(at time.Time) bool {
	move := outages.LastMeasuredMove(l.Snapshot, l.app)
	return move != nil && move.Status.Timeline.RoutedAt.After(at)
}

// primariesDownSince returns the earliest time since which a primary is known to be down, or else latest.
func (l outageLog) primariesDownSince(latest time.Time) time.Time {
	times := []time.Time{latest}
	if l.run != nil && l.run.Status.Timeline.OutageStartedAt != nil {
		times = append(times, l.run.Status.Timeline.OutageStartedAt.Time)
	}
	for _, d := range l.datasets {
		if c := snapshot.FalseCondition(d.Status.Conditions, v1alpha1.ConditionAvailable); c != nil {
			times = append(times, c.LastTransitionTime.Time)
			if d.Status.LastServedAt != nil {
				times = append(times, d.Status.LastServedAt.Time)
			}
		}
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func (l outageLog) begin(at time.Time, source v1alpha1.OutageSource) {
	st := &l.app.Status
	if last := lastOutage(l.app); last != nil && last.EndedAt.After(at) {
		at = last.EndedAt.Time
	}
	st.Outages = append(st.Outages[max(0, len(st.Outages)+1-maxOutages):], v1alpha1.Outage{StartedAt: timestamp(at), Source: source})
}

// end gives each outage a positive length, because its start identifies it.
func (l outageLog) end(at time.Time) {
	last := lastOutage(l.app)
	last.EndedAt = new(timestamp(slices.MaxFunc([]time.Time{at, last.StartedAt.Add(time.Millisecond)}, time.Time.Compare)))
}

// timestamp drops the precision that the API would not store.
func timestamp(at time.Time) metav1.MicroTime {
	return metav1.NewMicroTime(at.Truncate(time.Millisecond))
}

func lastOutage(app *v1alpha1.Application) *v1alpha1.Outage {
	if all := app.Status.Outages; len(all) > 0 {
		return &all[len(all)-1]
	}
	return nil
}
