package plan

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Limits of status.jobs.
const maxJobs, maxFinishedJobs = 100, 10

func finished(state v1alpha1.ScheduledJobState) bool {
	return state == v1alpha1.JobSucceeded || state == v1alpha1.JobFailed || state == v1alpha1.JobDeleted
}

// unrecordedName names the entry for Jobs of which the hub has no record. The time keeps an old release from applying to it.
func unrecordedName(cronJob string, now time.Time) string {
	return fmt.Sprintf("%s-unrecorded-%d", cronJob, now.Unix())
}

func (d *decision) entryOf(cluster string, job Job) *v1alpha1.ScheduledJob {
	jobs := d.next.Status.Jobs
	if i := slices.IndexFunc(jobs, func(entry v1alpha1.ScheduledJob) bool { return entry.Cluster == cluster && entry.UID == job.UID }); i >= 0 {
		return &jobs[i]
	}
	return nil
}

func (d *decision) addJob(cluster string, job Job, state v1alpha1.ScheduledJobState) {
	status := &d.next.Status
	status.Jobs = append(status.Jobs, v1alpha1.ScheduledJob{Name: job.Name, Cluster: cluster, UID: job.UID, ScheduledTime: metav1.NewTime(job.ScheduledTime),
		State: state, Since: metav1.NewTime(d.Now), Started: job.UID != "" && !job.Waiting})
	slices.SortStableFunc(status.Jobs, func(a, b v1alpha1.ScheduledJob) int { return b.ScheduledTime.Compare(a.ScheduledTime.Time) })
}

func (d *decision) setState(entry *v1alpha1.ScheduledJob, state v1alpha1.ScheduledJobState) {
	if entry.State == state {
		return
	}
	entry.State, entry.Since = state, metav1.NewTime(d.Now)
	switch {
	case state == v1alpha1.JobUnknown:
		d.warnf(ReasonJobUnknown, "Job %s may still be running, because the hub cannot reach cluster %s", entry.Name, entry.Cluster)
	case state == v1alpha1.JobAbandoned:
		d.warnf(ReasonJobAbandoned, "a later Job takes the place of Job %s in cluster %s, which the hub deletes if it has not finished. Check its effects",
			entry.Name, entry.Cluster)
	case state == v1alpha1.JobDeleted && !entry.Started:
		d.recordMissed(entry.ScheduledTime.Time, entry.ScheduledTime.Time, 1, ReasonStartUnconfirmed)
	}
}

// observeJobs updates the recorded Jobs, and adds those that have started without a record.
func (d *decision) observeJobs() {
	status := &d.next.Status
	status.Jobs = slices.DeleteFunc(status.Jobs, func(entry v1alpha1.ScheduledJob) bool { return entry.UID == "" && d.cluster(entry.Cluster).Reachable })
	for i := range status.Jobs {
		if !finished(status.Jobs[i].State) {
			d.observe(&status.Jobs[i])
		}
	}
	newest := d.decidedThrough()
	for _, c := range d.Clusters {
		for _, job := range c.Jobs {
			if job.Waiting || job.ScheduledTime.IsZero() || job.ScheduledTime.After(d.Now) || d.entryOf(c.Name, job) != nil {
				continue
			}
			if job.ScheduledTime.After(d.decidedThrough()) || job.Result == "" && len(status.Jobs) < maxJobs {
				d.addJob(c.Name, job, stateOf(job))
			}
			if job.ScheduledTime.After(newest) {
				newest = job.ScheduledTime
			}
		}
	}
	d.skipThrough(newest, ReasonNoRecord)
	d.setDecidedThrough(newest)
}

func stateOf(job Job) v1alpha1.ScheduledJobState {
	if job.Result != "" {
		return job.Result
	}
	return v1alpha1.JobRunning
}

func (d *decision) observe(entry *v1alpha1.ScheduledJob) {
	c := d.cluster(entry.Cluster)
	i := slices.IndexFunc(c.Jobs, func(job Job) bool { return job.UID == entry.UID })
	entry.Started = entry.Started || i >= 0 && !c.Jobs[i].Waiting
	switch {
	case c.Reachable && i < 0:
		d.setState(entry, v1alpha1.JobDeleted)
	case c.Reachable && c.Jobs[i].Result != "":
		d.setState(entry, c.Jobs[i].Result)
	case entry.State == v1alpha1.JobAbandoned:
	case !c.Reachable:
		d.setState(entry, v1alpha1.JobUnknown)
	case entry.Started:
		d.setState(entry, v1alpha1.JobRunning)
	default:
		d.setState(entry, v1alpha1.JobStarting)
	}
}

func (d *decision) pruneJobs() {
	var kept []v1alpha1.ScheduledJob
	finishedJobs := 0
	for _, entry := range d.next.Status.Jobs {
		if finished(entry.State) {
			finishedJobs++
		}
		if len(kept) < maxJobs && (!finished(entry.State) || finishedJobs <= maxFinishedJobs) {
			kept = append(kept, entry)
		}
	}
	d.next.Status.Jobs = kept
}
