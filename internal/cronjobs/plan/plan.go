// Package plan decides which Job of a gated CronJob starts, and which schedules are missed. It is pure.
// See docs/decisions/0061-the-hub-starts-scheduled-jobs.md.
//
// The guarantee rests on status.decidedThrough, which never decreases. A Job is resumed only after a committed
// status has assigned its schedule to it, and only a schedule after decidedThrough can be assigned.
package plan

import (
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/crontab"
)

// Input is a snapshot of one CronJob in the fleet. Status must have been read before Clusters.
type Input struct {
	// Name is the CronJob's name.
	Name   string
	Status v1alpha1.CronJobHistoryStatus
	// Clusters are those that have the CronJob, had it or should have it, sorted by name.
	Clusters    []Cluster
	Incarnation int64
	Now         time.Time
}

// Cluster is the state of the CronJob in one cluster.
type Cluster struct {
	Name string
	// Eligible is true for the application's active cluster, or for one that the Placement selects.
	Eligible bool
	// DeclaredLost is true if operators have attested that the cluster's region has stopped.
	DeclaredLost bool
	// CronJob and Jobs are known only if Reachable is true.
	Reachable bool
	CronJob   *CronJob
	Jobs      []Job
}

// CronJob holds the settings that affect a start.
type CronJob struct {
	// Schedule includes the time zone.
	Schedule string
	Policy   batchv1.ConcurrencyPolicy
	// Deadline is spec.startingDeadlineSeconds, or nil.
	Deadline *time.Duration
	Gated    bool
	// Suspended is spec.suspend. SuspendedByUser is false if only Tripod keeps the CronJob suspended.
	Suspended, SuspendedByUser bool
	// HasScheduled is true if Kubernetes has ever created a Job for it.
	HasScheduled bool
	// ReleasedJobs and UnknownJobTimeout come from its annotations. A timeout of zero means none.
	ReleasedJobs      []string
	UnknownJobTimeout time.Duration
	// InvalidTimeout is true if the timeout's annotation is not a positive duration.
	InvalidTimeout bool
}

// Job is a Job that the CronJob owns.
type Job struct {
	Name, UID string
	// ScheduledTime is zero for a Job that a user has created from the CronJob.
	ScheduledTime time.Time
	// Waiting is true while the start gate keeps the Job suspended.
	Waiting  bool
	Deleting bool
	// Result is JobSucceeded or JobFailed, and empty for an unfinished Job.
	Result v1alpha1.ScheduledJobState
}

// Verb is what an Action does.
type Verb string

// Verbs.
const (
	Resume Verb = "resume"
	Delete Verb = "delete"
)

// Action is a write to a Job. It must fail if the Job has changed since it was observed.
type Action struct {
	Verb    Verb
	Cluster string
	Job     Job
}

// Warning is the content of an Event.
type Warning struct{ Reason, Message string }

// Result is the outcome of Decide. The caller must commit Status, on the condition that Input.Status is still
// current, before it performs any of the Actions.
type Result struct {
	Status   v1alpha1.CronJobHistoryStatus
	Actions  []Action
	Warnings []Warning
	// Obsolete is true if no cluster has the gated CronJob any longer. The other fields are then empty.
	Obsolete bool
	// RecheckAfter is when Decide must run again, even if no object has changed.
	RecheckAfter time.Duration
}

type decision struct {
	Input
	// next is the result in progress.
	next Result
	// settings are those of the most authoritative reachable CronJob, or empty.
	settings CronJob
	// schedule is nil until the hub has read a valid one.
	schedule crontab.Schedule
	// quiet is true if the schedules that are skipped now were never expected to run.
	quiet bool
}

// Decide computes the next status and the writes that follow from it. It does not change its input.
func Decide(in Input) Result {
	in.Now = in.Now.Truncate(time.Second) // The API stores whole seconds.
	d := &decision{Input: in, next: Result{Status: *in.Status.DeepCopy()}}
	if d.next.Status.Clusters = d.holders(); len(d.next.Status.Clusters) == 0 {
		return Result{Obsolete: true}
	}
	d.readSettings()
	if in.Status.DecidedThrough == nil {
		d.setDecidedThrough(d.beforeWaitingJobs())
	}
	d.observeJobs()
	if in.Status.DecidedThrough == nil || in.Status.Incarnation != in.Incarnation {
		d.coverLostRecord()
	}
	d.skipOutdated()
	d.assign()
	d.planActions()
	d.pruneJobs()
	d.report()
	return d.next
}

// holders lists the clusters that have, or may still have, the gated CronJob or a waiting Job.
func (d *decision) holders() (names []string) {
	for _, c := range d.Clusters {
		holds := c.CronJob != nil && c.CronJob.Gated || slices.ContainsFunc(c.Jobs, func(job Job) bool { return job.Waiting })
		if holds || !c.Reachable && slices.Contains(d.Status.Clusters, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (c Cluster) mayStart() bool { return c.Eligible && c.CronJob != nil && !c.CronJob.Suspended }

func (d *decision) cluster(name string) Cluster {
	if i := slices.IndexFunc(d.Clusters, func(c Cluster) bool { return c.Name == name }); i >= 0 {
		return d.Clusters[i]
	}
	return Cluster{Name: name}
}

func (d *decision) readSettings() {
	status := &d.next.Status
	for _, preferred := range []func(Cluster) bool{
		Cluster.mayStart,
		func(c Cluster) bool { return c.Eligible && c.CronJob != nil },
		func(c Cluster) bool { return c.CronJob != nil && c.CronJob.Gated },
	} {
		if i := slices.IndexFunc(d.Clusters, preferred); i >= 0 {
			d.settings = *d.Clusters[i].CronJob
			status.Schedule = d.settings.Schedule
			break
		}
	}
	// An unreachable cluster's CronJob may be the only one that is not suspended.
	allEligibleRead := slices.ContainsFunc(d.Clusters, func(c Cluster) bool { return c.Eligible }) &&
		!slices.ContainsFunc(d.Clusters, func(c Cluster) bool { return c.Eligible && !c.Reachable })
	status.Suspended = (!d.settings.Gated || d.settings.SuspendedByUser) && (status.Suspended || allEligibleRead)
	// An edited schedule says nothing about the past. Neither does a backup about what happened after it.
	edited := d.Status.Schedule != "" && d.Status.Schedule != status.Schedule
	d.quiet = (d.Status.Suspended || edited) && (d.Status.Incarnation == d.Incarnation || status.Suspended)
	if schedule, err := crontab.ParseCronJob(status.Schedule); err == nil {
		d.schedule = schedule
	}
}

func (d *decision) decidedThrough() time.Time { return d.next.Status.DecidedThrough.UTC() }

func (d *decision) setDecidedThrough(t time.Time) {
	if status := &d.next.Status; status.DecidedThrough == nil || t.After(status.DecidedThrough.Time) {
		status.DecidedThrough = new(metav1.NewTime(t))
	}
}

// beforeWaitingJobs is where a new history begins, so that it reports the Jobs that it will not start.
func (d *decision) beforeWaitingJobs() time.Time {
	begin := d.Now
	for _, c := range d.Clusters {
		for _, job := range c.Jobs {
			if job.Waiting && !job.ScheduledTime.IsZero() && !job.ScheduledTime.After(begin) {
				begin = job.ScheduledTime.Add(-time.Second)
			}
		}
	}
	return begin
}

// coverLostRecord handles a history that is new or comes from a backup. Any schedule until now may have
// started, and its Job may still run in an unreachable cluster.
func (d *decision) coverLostRecord() {
	d.skipThrough(d.Now, ReasonNoRecord)
	d.setDecidedThrough(d.Now)
	d.next.Status.Incarnation = d.Incarnation
	if d.Status.DecidedThrough == nil && !slices.ContainsFunc(d.Clusters, func(c Cluster) bool { return c.CronJob != nil && c.CronJob.HasScheduled }) {
		return // The CronJob itself is new.
	}
	for _, c := range d.Clusters {
		if !c.Reachable {
			d.addJob(c.Name, Job{Name: unrecordedName(d.Name, d.Now), ScheduledTime: d.Now}, v1alpha1.JobUnknown)
		}
	}
}

// assign gives the newest due schedule to one of its waiting Jobs.
func (d *decision) assign() {
	cluster, job := d.candidate()
	if job == nil || len(d.blockers()) > 0 {
		return
	}
	for i := range d.next.Status.Jobs {
		entry := &d.next.Status.Jobs[i]
		replaced := d.settings.Policy == batchv1.ReplaceConcurrent && !finished(entry.State)
		released := d.settings.Policy == batchv1.ForbidConcurrent && entry.State == v1alpha1.JobUnknown
		if replaced || released {
			d.setState(entry, v1alpha1.JobAbandoned)
		}
	}
	d.addJob(cluster, *job, v1alpha1.JobStarting)
	d.setDecidedThrough(job.ScheduledTime)
}

func (d *decision) candidate() (cluster string, newest *Job) {
	for _, c := range d.Clusters {
		for _, job := range c.Jobs {
			// A Job from a cluster with a fast clock waits, because it would move decidedThrough into the future.
			due := job.Waiting && !job.Deleting && !job.ScheduledTime.After(d.Now) && !d.isDecided(job.ScheduledTime) && !d.isLate(job.ScheduledTime)
			if due && c.mayStart() && (newest == nil || job.ScheduledTime.After(newest.ScheduledTime)) {
				cluster, newest = c.Name, &job
			}
		}
	}
	return cluster, newest
}

// blockers lists the Jobs for which the next one must wait.
func (d *decision) blockers() (blockers []v1alpha1.ScheduledJob) {
	if d.settings.Policy != batchv1.ForbidConcurrent {
		return nil
	}
	for _, entry := range d.next.Status.Jobs {
		switch {
		case finished(entry.State):
		case entry.State == v1alpha1.JobAbandoned && !d.cluster(entry.Cluster).Reachable:
		case entry.State == v1alpha1.JobUnknown && d.isReleased(entry):
		default:
			blockers = append(blockers, entry)
		}
	}
	return blockers
}

func (d *decision) isReleased(entry v1alpha1.ScheduledJob) bool {
	if timeout := d.settings.UnknownJobTimeout; timeout > 0 && d.Now.Sub(entry.Since.Time) >= timeout {
		return true
	}
	return d.cluster(entry.Cluster).DeclaredLost ||
		slices.ContainsFunc(d.Clusters, func(c Cluster) bool { return c.CronJob != nil && slices.Contains(c.CronJob.ReleasedJobs, entry.Name) })
}

func (d *decision) planActions() {
	for _, c := range d.Clusters {
		for _, job := range c.Jobs {
			if verb := d.verbFor(c, job); verb != "" {
				d.next.Actions = append(d.next.Actions, Action{verb, c.Name, job})
			}
		}
	}
}

func (d *decision) verbFor(c Cluster, job Job) Verb {
	switch entry := d.entryOf(c.Name, job); {
	case job.Deleting || job.Result != "":
		return ""
	case entry != nil && entry.State == v1alpha1.JobAbandoned:
		return Delete
	case !job.Waiting:
		return ""
	case job.ScheduledTime.IsZero():
		return Resume
	case entry != nil && entry.State == v1alpha1.JobStarting && c.mayStart() && job.ScheduledTime.Equal(d.decidedThrough()) && !d.isLate(job.ScheduledTime):
		return Resume
	case d.isDecided(job.ScheduledTime):
		return Delete
	}
	return ""
}
