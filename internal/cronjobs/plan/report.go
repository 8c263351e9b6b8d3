package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Reasons of the condition OnSchedule, of missed schedules and of Events.
const (
	// ReasonOnSchedule means that no Job of the CronJob is overdue.
	ReasonOnSchedule = "OnSchedule"
	// ReasonCronJobSuspended means that a user has suspended or deleted the CronJob.
	ReasonCronJobSuspended = "CronJobSuspended"
	// ReasonJobOverdue means that a schedule is due, but no cluster has started its Job.
	ReasonJobOverdue = "JobOverdue"
	// ReasonPreviousJobRunning means that the concurrency policy Forbid holds a schedule back for a running Job.
	ReasonPreviousJobRunning = "PreviousJobRunning"
	// ReasonPreviousJobUnknown means that the concurrency policy Forbid holds a schedule back for a Job in an unreachable cluster.
	ReasonPreviousJobUnknown = "PreviousJobUnknown"
	// ReasonNotStarted means that a schedule had not started by its deadline, or when the next one became due.
	ReasonNotStarted = "NotStarted"
	// ReasonStartUnconfirmed means that a Job was deleted before the hub saw it start.
	ReasonStartUnconfirmed = "StartUnconfirmed"
	// ReasonNoRecord means that the hub cannot tell whether a schedule has started, for example after a restore.
	ReasonNoRecord = "NoRecord"
	// ReasonScheduleMissed means that the hub will not start one or more schedules of a CronJob.
	ReasonScheduleMissed = "ScheduleMissed"
	// ReasonJobUnknown means that the hub cannot reach the cluster of an unfinished Job.
	ReasonJobUnknown = "JobUnknown"
	// ReasonJobAbandoned means that a later Job has taken the place of an unfinished one.
	ReasonJobAbandoned = "JobAbandoned"
)

const (
	// overdueAfter allows for a slow CronJob controller, and for a cluster's slow clock.
	overdueAfter = 30 * time.Second
	// A watch does not report that its cluster has become unreachable or has returned, so the hub also polls.
	pollWaiting, pollRunning, pollIdle = 3 * time.Second, 15 * time.Second, 10 * time.Minute
)

func (d *decision) warnf(reason, format string, values ...any) {
	d.next.Warnings = append(d.next.Warnings, Warning{reason, fmt.Sprintf(format, values...)})
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func (d *decision) warnMissed(first, last time.Time, count int64, reason string) {
	what := "the schedule of " + formatTime(first)
	if count > 1 {
		what = fmt.Sprintf("%d schedules from %s to %s", count, formatTime(first), formatTime(last))
	}
	advice := "To run the work now"
	if reason == ReasonNoRecord || reason == ReasonStartUnconfirmed {
		advice = "The Job may have run, so check its effects first. To run the work now"
	}
	d.warnf(ReasonScheduleMissed, "CronJob %s has missed %s (%s). %s: kubectl create job NAME --from cronjob/%[1]s", d.Name, what, reason, advice)
}

func (d *decision) report() {
	condition := metav1.Condition{Type: v1alpha1.ConditionOnSchedule, Status: metav1.ConditionTrue, LastTransitionTime: metav1.NewTime(d.Now)}
	condition.Reason, condition.Message = d.verdict()
	if condition.Reason == ReasonPreviousJobUnknown || condition.Reason == ReasonJobOverdue {
		condition.Status = metav1.ConditionFalse
	}
	meta.SetStatusCondition(&d.next.Status.Conditions, condition)
	d.next.RecheckAfter = d.recheckAfter()
}

func (d *decision) verdict() (reason, message string) {
	due, blockers := d.after(d.decidedThrough()), d.blockers()
	if d.next.Status.Suspended {
		return ReasonCronJobSuspended, "no Job is expected, because the CronJob is suspended or deleted"
	}
	if slices.ContainsFunc(blockers, isUnknown) {
		return ReasonPreviousJobUnknown, d.releaseAdvice(blockers)
	}
	for _, entry := range d.next.Status.Jobs {
		if entry.State == v1alpha1.JobStarting && d.Now.Sub(entry.Since.Time) > overdueAfter {
			return ReasonJobOverdue, fmt.Sprintf("cluster %s does not let the hub resume Job %s. See the Events of this CronJobHistory", entry.Cluster, entry.Name)
		}
	}
	switch {
	case d.isDue(due) && len(blockers) > 0:
		return ReasonPreviousJobRunning, fmt.Sprintf("the next Job waits for Job %s in cluster %s", blockers[0].Name, blockers[0].Cluster)
	case d.isDue(due) && d.Now.Sub(due) > overdueAfter && d.Now.Sub(d.lastFinish()) > overdueAfter:
		return ReasonJobOverdue, fmt.Sprintf("no Job has started for the schedule of %s. Check with `tripodctl status` that a cluster runs the CronJob. "+
			"If its kube-controller-manager does not use UTC, set the CronJob's spec.timeZone", formatTime(due))
	}
	return ReasonOnSchedule, "no Job is overdue"
}

func (d *decision) lastFinish() (last time.Time) {
	for _, entry := range d.next.Status.Jobs {
		if finished(entry.State) && entry.Since.After(last) {
			last = entry.Since.Time
		}
	}
	return last
}

func (d *decision) releaseAdvice(blockers []v1alpha1.ScheduledJob) string {
	var names, clusters []string
	for _, entry := range blockers {
		if isUnknown(entry) {
			names, clusters = append(names, entry.Name), append(clusters, entry.Cluster)
		}
	}
	jobs := strings.Join(slices.Compact(names), ",")
	advice := fmt.Sprintf("the next Job waits, because Job %s may still be running in the unreachable cluster %s. ",
		jobs, strings.Join(slices.Compact(clusters), ", "))
	if d.settings.InvalidTimeout {
		advice += fmt.Sprintf("The hub ignores the annotation %s, which must be a positive duration such as 30m. ", v1alpha1.AnnotationUnknownJobTimeout)
	}
	return advice + fmt.Sprintf("If the Job has stopped or may overlap, run this in the CronJob's cluster and namespace: "+
		"kubectl annotate cronjob %s --overwrite %s=%s", d.Name, v1alpha1.AnnotationReleaseJobs, jobs)
}

func (d *decision) recheckAfter() time.Duration {
	after := pollIdle
	if next := d.after(d.decidedThrough()); !next.IsZero() && !d.next.Status.Suspended {
		after = min(after, max(next.Sub(d.Now), pollWaiting))
	}
	for _, entry := range d.next.Status.Jobs {
		if entry.State == v1alpha1.JobRunning {
			after = min(after, pollRunning)
		} else if !finished(entry.State) {
			after = min(after, pollWaiting)
		}
	}
	for _, c := range d.Clusters {
		if slices.ContainsFunc(c.Jobs, func(job Job) bool { return job.Waiting && job.ScheduledTime.After(d.Now) }) {
			after = min(after, pollWaiting)
		}
	}
	return after
}
