package plan_test

import (
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/plan"
)

// cluster models the CronJob and Job controllers of Kubernetes 1.36 for one CronJob that is due every minute.
type cluster struct {
	name            string
	off, cut        bool
	skew            time.Duration
	cronJob         plan.CronJob
	lastSchedule    time.Time
	jobs            []*job
	createdJobCount int
}

type job struct {
	plan.Job
	// remaining is the work left. It decreases only while the cluster has power.
	remaining time.Duration
}

func (j *job) runs() bool { return !j.Waiting && j.Result == "" }

// schedule follows syncCronJob: it creates a Job for the most recent schedule only. It returns that Job, or nil.
func (c *cluster) schedule(now time.Time, work time.Duration, gated bool) *job {
	now = now.Add(c.skew)
	due := now.Truncate(time.Minute)
	unfinished := func(j *job) bool { return j.Result == "" }
	switch {
	case c.cronJob.Suspended || !due.After(c.lastSchedule):
		return nil
	case c.cronJob.Deadline != nil && now.Sub(due) > *c.cronJob.Deadline:
		return nil
	case c.cronJob.Policy == batchv1.ForbidConcurrent && slices.ContainsFunc(c.jobs, unfinished): // A suspended Job counts as active.
		return nil
	case c.cronJob.Policy == batchv1.ReplaceConcurrent:
		c.jobs = slices.DeleteFunc(c.jobs, unfinished)
	}
	c.createdJobCount++
	j := &job{remaining: work, Job: plan.Job{
		Name: fmt.Sprint("settle-", due.Unix()/60), UID: fmt.Sprint(c.name, "/", c.createdJobCount), ScheduledTime: due, Waiting: gated}}
	c.jobs, c.lastSchedule, c.cronJob.HasScheduled = append(c.jobs, j), due, true
	return j
}

// work runs the Jobs, and keeps historyLimit finished ones.
func (c *cluster) work(elapsed time.Duration, historyLimit int) {
	c.jobs = slices.DeleteFunc(c.jobs, func(j *job) bool { return j.Deleting })
	for i := len(c.jobs) - 1; i >= 0; i-- {
		j := c.jobs[i]
		if j.runs() {
			if j.remaining -= elapsed; j.remaining <= 0 {
				j.Result = v1alpha1.JobSucceeded
			}
		}
		if j.Result != "" {
			if historyLimit--; historyLimit < 0 {
				c.jobs = slices.Delete(c.jobs, i, i+1)
			}
		}
	}
}

func (c *cluster) reachable() bool { return !c.off && !c.cut }

func (c *cluster) observe(eligible bool) plan.Cluster {
	observed := plan.Cluster{Name: c.name, Eligible: eligible}
	if c.reachable() {
		observed.Reachable, observed.CronJob = true, new(c.cronJob)
		for _, j := range c.jobs {
			observed.Jobs = append(observed.Jobs, j.Job)
		}
	}
	return observed
}

// perform returns the Job that it has started, or nil. It ignores a request for a Job that has changed.
func (c *cluster) perform(a plan.Action) *job {
	i := slices.IndexFunc(c.jobs, func(j *job) bool { return j.Job == a.Job })
	switch {
	case i < 0 || !c.reachable():
	case a.Verb == plan.Resume:
		c.jobs[i].Waiting = false
		return c.jobs[i]
	case c.jobs[i].Waiting:
		c.jobs = slices.Delete(c.jobs, i, i+1)
	default:
		c.jobs[i].Deleting = true
	}
	return nil
}
