package plan_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/plan"
)

var noon = time.Date(2027, time.January, 4, 12, 0, 0, 0, time.UTC)

func hour(n int) time.Time { return noon.Add(time.Duration(n-12) * time.Hour) }

func waiting(at time.Time) plan.Job {
	return plan.Job{Name: at.Format("15:04"), UID: "waiting " + at.String(), ScheduledTime: at, Waiting: true}
}

// world is an hourly CronJob under Forbid at 13:01. Its Job of 12:00 has run in a, and b is now active with a waiting Job of 13:00.
type world struct {
	plan.Input
	a, b *plan.Cluster
}

func newWorld() *world {
	cronJob := plan.CronJob{Schedule: "0 * * * *", Policy: batchv1.ForbidConcurrent, Gated: true, HasScheduled: true}
	w := &world{Input: plan.Input{Name: "settle", Incarnation: 1, Now: hour(13).Add(time.Minute),
		Status: v1alpha1.CronJobHistoryStatus{DecidedThrough: new(metav1.NewTime(noon)), Incarnation: 1, Schedule: cronJob.Schedule, Clusters: []string{"a", "b"},
			Jobs: []v1alpha1.ScheduledJob{{Name: "12:00", Cluster: "a", UID: "first", ScheduledTime: metav1.NewTime(noon), Since: metav1.NewTime(noon),
				State: v1alpha1.JobSucceeded, Started: true}}},
		Clusters: []plan.Cluster{
			{Name: "a", Reachable: true, CronJob: new(cronJob)},
			{Name: "b", Reachable: true, CronJob: new(cronJob), Eligible: true, Jobs: []plan.Job{waiting(hour(13))}},
		}}}
	w.a, w.b = &w.Clusters[0], &w.Clusters[1]
	return w
}

func (w *world) firstJobRuns() {
	w.Status.Jobs[0].State, w.a.Jobs = v1alpha1.JobRunning, []plan.Job{{Name: "12:00", UID: "first", ScheduledTime: noon}}
}

func (w *world) firstJobIsUnknown() {
	w.Status.Jobs[0].State, *w.a = v1alpha1.JobUnknown, plan.Cluster{Name: "a"}
}

func (w *world) setSchedule(schedule string) {
	w.Status.Schedule, w.b.CronJob.Schedule = schedule, schedule
}

// describe lists the condition's reason, the actions, the missed schedules and the Events.
func describe(r plan.Result) []string {
	if r.Obsolete {
		return []string{"obsolete"}
	}
	all := []string{r.Status.Conditions[0].Reason}
	for _, a := range r.Actions {
		all = append(all, fmt.Sprint(a.Verb, " ", a.Cluster, "/", a.Job.Name))
	}
	for _, m := range r.Status.Missed {
		all = append(all, fmt.Sprint(m.Reason, " ", m.First.Format("15:04"), "x", m.Count))
	}
	for _, w := range r.Warnings {
		all = append(all, w.Reason)
	}
	return all
}

type decisions map[string]struct {
	change func(w *world)
	want   []string
}

func (d decisions) check(t *testing.T) {
	t.Helper()
	for name, test := range d {
		w := newWorld()
		test.change(w)
		if diff := cmp.Diff(test.want, describe(plan.Decide(w.Input))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWhichJobStarts(t *testing.T) {
	decisions{
		"a returning cluster's duplicate is deleted": {func(w *world) { w.a.Jobs = []plan.Job{waiting(hour(13))} },
			[]string{"OnSchedule", "delete a/13:00", "resume b/13:00"}},
		"the new cluster's catch-up of a started schedule is deleted": {func(w *world) { w.Now, w.b.Jobs = noon, []plan.Job{waiting(noon)} },
			[]string{"OnSchedule", "delete b/12:00"}},
		"no Job starts during a move":                 {func(w *world) { w.b.Eligible = false }, []string{"JobOverdue"}},
		"a Job from a fast clock waits":               {func(w *world) { w.Now = hour(13).Add(-time.Second) }, []string{"OnSchedule"}},
		"Forbid waits for another cluster's Job":      {(*world).firstJobRuns, []string{"PreviousJobRunning"}},
		"Forbid waits for a Job from before the gate": {func(w *world) { w.firstJobRuns(); w.Status.Jobs = nil }, []string{"PreviousJobRunning"}},
		"Replace deletes another cluster's Job": {func(w *world) { w.firstJobRuns(); w.b.CronJob.Policy = batchv1.ReplaceConcurrent },
			[]string{"OnSchedule", "delete a/12:00", "resume b/13:00", "JobAbandoned"}},
		"a manual Job starts anywhere": {func(w *world) { w.Now, w.b.Jobs, w.a.Jobs = noon, nil, []plan.Job{waiting(time.Time{})} },
			[]string{"OnSchedule", "resume a/00:00"}},
		"an @every schedule starts once in its period":   {func(w *world) { w.setSchedule("@every 2h") }, []string{"OnSchedule", "delete b/13:00"}},
		"a CronJob that no cluster has needs no history": {func(w *world) { w.a.CronJob, w.b.CronJob, w.b.Jobs = nil, nil, nil }, []string{"obsolete"}},
	}.check(t)
}

func TestUnknownJobs(t *testing.T) {
	released := []string{"OnSchedule", "resume b/13:00", "JobAbandoned"}
	decisions{
		"an unreachable Job blocks the next": {func(w *world) { w.firstJobRuns(); *w.a = plan.Cluster{Name: "a"} }, []string{"PreviousJobUnknown", "JobUnknown"}},
		"Allow does not wait":                {func(w *world) { w.firstJobIsUnknown(); w.b.CronJob.Policy = batchv1.AllowConcurrent }, released[:2]},
		"an operator releases it":            {func(w *world) { w.firstJobIsUnknown(); w.b.CronJob.ReleasedJobs = []string{"12:00"} }, released},
		"the release of another Job does not": {func(w *world) { w.firstJobIsUnknown(); w.b.CronJob.ReleasedJobs = []string{"11:00"} },
			[]string{"PreviousJobUnknown"}},
		"a release does not apply to a reachable Job": {func(w *world) { w.firstJobRuns(); w.b.CronJob.ReleasedJobs = []string{"12:00"} },
			[]string{"PreviousJobRunning"}},
		"a timeout releases it": {func(w *world) { w.firstJobIsUnknown(); w.b.CronJob.UnknownJobTimeout = time.Hour }, released},
		"a longer timeout does not": {func(w *world) { w.firstJobIsUnknown(); w.b.CronJob.UnknownJobTimeout = 2 * time.Hour },
			[]string{"PreviousJobUnknown"}},
		"a lost region's statement releases": {func(w *world) { w.firstJobIsUnknown(); w.a.DeclaredLost = true }, released},
		"an abandoned Job that returns is deleted first": {func(w *world) { w.firstJobRuns(); w.Status.Jobs[0].State = v1alpha1.JobAbandoned },
			[]string{"PreviousJobRunning", "delete a/12:00"}},
	}.check(t)
}

func TestMissedSchedules(t *testing.T) {
	decisions{
		"only the newest schedule starts after an outage": {func(w *world) { w.Now, w.b.Jobs = hour(15), append(w.b.Jobs, waiting(hour(15))) },
			[]string{"OnSchedule", "delete b/13:00", "resume b/15:00", "NotStarted 13:00x2", "ScheduleMissed"}},
		"a deadline ends a schedule": {func(w *world) { w.b.CronJob.Deadline = new(time.Second) },
			[]string{"OnSchedule", "delete b/13:00", "NotStarted 13:00x1", "ScheduleMissed"}},
		"a skip for a running Job is no warning": {func(w *world) { w.firstJobRuns(); w.Now = hour(14) },
			[]string{"PreviousJobRunning", "delete b/13:00", "PreviousJobRunning 13:00x1"}},
		"schedules are counted while no cluster is reachable": {func(w *world) { w.Now, w.Clusters = hour(14), []plan.Cluster{{Name: "b", Eligible: true}} },
			[]string{"OnSchedule", "NotStarted 13:00x1", "ScheduleMissed"}},
		"a suspended CronJob misses nothing": {func(w *world) {
			w.Now, w.b.Jobs, w.Status.Suspended, w.b.CronJob.Suspended, w.b.CronJob.SuspendedByUser = hour(20), nil, true, true, true
		}, []string{"CronJobSuspended"}},
		"a Job proves that the CronJob was resumed during an outage": {func(w *world) { w.Now, w.Status.Suspended = hour(14), true },
			[]string{"OnSchedule", "delete b/13:00", "NotStarted 13:00x1", "ScheduleMissed"}},
		"an edited schedule has missed nothing": {func(w *world) { w.b.Jobs, w.b.CronJob.Schedule = nil, "* * * * *" }, []string{"OnSchedule"}},
		"the time zone applies":                 {func(w *world) { w.b.Jobs = nil; w.setSchedule("TZ=Asia/Shanghai 0 21 * * *") }, []string{"JobOverdue"}},
	}.check(t)
}

func TestLostRecords(t *testing.T) {
	unverified := []string{"OnSchedule", "delete b/13:00", "NoRecord 13:00x1", "ScheduleMissed"}
	decisions{
		"a restored hub starts no earlier schedule": {func(w *world) { w.Incarnation++ }, unverified},
		"neither does a deleted history":            {func(w *world) { w.Status = v1alpha1.CronJobHistoryStatus{} }, unverified},
		"a suspension in the backup hides nothing": {func(w *world) { w.Incarnation, w.Status.Suspended, w.b.Jobs = 2, true, nil },
			[]string{"OnSchedule", "NoRecord 13:00x1", "ScheduleMissed"}},
		"a Job that a cluster still has is not missed": {func(w *world) {
			w.Incarnation++
			w.a.Jobs = []plan.Job{{UID: "second", ScheduledTime: hour(13), Result: v1alpha1.JobSucceeded}}
		}, []string{"OnSchedule", "delete b/13:00"}},
		"an unreachable cluster may run an unrecorded Job": {func(w *world) { w.Incarnation, w.Now, w.b.Jobs, *w.a = 2, noon, nil, plan.Cluster{Name: "a"} },
			[]string{"PreviousJobUnknown"}},
		"unless the CronJob is new": {func(w *world) {
			w.Status, w.b.Jobs, w.b.CronJob.HasScheduled, *w.a = v1alpha1.CronJobHistoryStatus{}, nil, false, plan.Cluster{Name: "a"}
		}, []string{"OnSchedule"}},
	}.check(t)
}
