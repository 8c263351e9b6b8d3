package plan

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/crontab"
)

// maxMissedRanges limits status.missed.
const maxMissedRanges = 20

// after returns the first schedule after t, or zero if there is none. A schedule without a time zone is in UTC.
func (d *decision) after(t time.Time) time.Time {
	if d.schedule == nil {
		return time.Time{}
	}
	return d.schedule.Next(t.UTC())
}

func (d *decision) isDue(t time.Time) bool { return !t.IsZero() && !t.After(d.Now) }

func (d *decision) isLate(t time.Time) bool {
	return d.settings.Deadline != nil && d.Now.Sub(t) > *d.settings.Deadline
}

// isDecided is true for a schedule that can no longer be assigned.
func (d *decision) isDecided(t time.Time) bool {
	// Each cluster counts an @every schedule from another time, so their Jobs for one period differ in time.
	interval := crontab.Interval(d.schedule)
	return !t.After(d.decidedThrough()) || slices.ContainsFunc(d.next.Status.Jobs, func(entry v1alpha1.ScheduledJob) bool {
		return entry.UID != "" && t.Before(entry.ScheduledTime.Add(interval))
	})
}

// skipOutdated skips what Kubernetes skips: every due schedule except the newest, and that one after its deadline.
func (d *decision) skipOutdated() {
	var through time.Time
	for t := d.after(d.decidedThrough()); d.isDue(t) && (d.isDue(d.after(t)) || d.isLate(t)); t = d.after(t) {
		through = t
	}
	reason := ReasonNotStarted
	if blockers := d.blockers(); slices.ContainsFunc(blockers, isUnknown) {
		reason = ReasonPreviousJobUnknown
	} else if slices.ContainsFunc(blockers, func(entry v1alpha1.ScheduledJob) bool { return entry.Started }) {
		reason = ReasonPreviousJobRunning
	}
	d.skipThrough(through, reason)
}

func isUnknown(entry v1alpha1.ScheduledJob) bool { return entry.State == v1alpha1.JobUnknown }

// skipThrough decides all schedules up to a time, and reports those that have no Job.
func (d *decision) skipThrough(through time.Time, reason string) {
	var first, last time.Time
	var count int64
	flush := func() {
		if count > 0 {
			d.recordMissed(first, last, count, reason)
		}
		count = 0
	}
	for t := d.after(d.decidedThrough()); !t.IsZero() && !t.After(through); t = d.after(t) {
		d.setDecidedThrough(t)
		if !d.isMissed(t) {
			flush()
			continue
		}
		if count == 0 {
			first = t
		}
		last, count = t, count+1
	}
	flush()
}

// isMissed is true for a schedule without a recorded Job, if Kubernetes has created one or was expected to.
func (d *decision) isMissed(t time.Time) bool {
	if slices.ContainsFunc(d.next.Status.Jobs, func(entry v1alpha1.ScheduledJob) bool { return entry.UID != "" && entry.ScheduledTime.Time.Equal(t) }) {
		return false
	}
	return !d.quiet || slices.ContainsFunc(d.Clusters, func(c Cluster) bool {
		return c.Eligible && slices.ContainsFunc(c.Jobs, func(job Job) bool { return job.ScheduledTime.Equal(t) })
	})
}

func (d *decision) recordMissed(first, last time.Time, count int64, reason string) {
	status := &d.next.Status
	status.MissedCount += count
	if len(status.Missed) > 0 && status.Missed[0].Reason == reason && d.after(status.Missed[0].Last.Time).Equal(first) {
		status.Missed[0].Last = metav1.NewTime(last)
		status.Missed[0].Count += count
	} else {
		missed := v1alpha1.MissedSchedules{First: metav1.NewTime(first), Last: metav1.NewTime(last), Count: count, Reason: reason}
		status.Missed = slices.Insert(status.Missed[:min(len(status.Missed), maxMissedRanges-1)], 0, missed)
	}
	if reason != ReasonPreviousJobRunning {
		status.LastMissReportTime = new(metav1.NewTime(d.Now))
		d.warnMissed(first, last, count, reason)
	}
}
