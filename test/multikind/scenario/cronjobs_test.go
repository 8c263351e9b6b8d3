package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
)

// everyMinute is a CronJob with a name, further metadata, a concurrency policy and the seconds that its Jobs take.
const everyMinute = `---
apiVersion: batch/v1
kind: CronJob
metadata: {name: %s, %s}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: %s
  successfulJobsHistoryLimit: 100
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          terminationGracePeriodSeconds: 1
          containers: [{name: work, image: "tripod.dev/postgres:15", imagePullPolicy: Never, command: [sleep, "%d"]}]
`

const reportPlacement = `---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: report}
spec: {resources: [{apiVersion: batch/v1, kind: CronJob, name: report}], clusters: {names: [north-1, north-2]}}
`

// batchTenant has three CronJobs: settle runs for an hour under Forbid, invoice is short, and report is short and placed.
type batchTenant struct {
	tenant
	// starts has the centers in which Kubernetes has started each Job. It does not rely on the hub's records.
	starts map[string][]string
}

// S192: a switchover during a long Job, and then a power loss whose center catches up before the hub reaches it.
func TestS192EachScheduleStartsAtMostOnce(t *testing.T) {
	b := batchTenant{newTenant(t, fleet(t), "batch"), map[string][]string{}}
	b.protect("books", "{selector: {matchLabels: {app: books}}, clusters: [{name: north-1}, {name: north-2}]}")
	b.awaitReason("books", v1alpha1.ConditionStandbyReady, "False", "NothingSelected")
	b.apply("direct-north-1", fmt.Sprintf(everyMinute+everyMinute, "settle", "labels: {app: books}", "Forbid", 3600, "invoice", "labels: {app: books}", "Allow", 0))
	b.apply("hub", fmt.Sprintf(everyMinute, "report", "annotations: {"+v1alpha1.AnnotationAtMostOnce+": 'true'}", "Allow", 0)+reportPlacement)
	first := b.awaitJob("north-1", "settle", hasStarted)
	b.awaitReason("books", v1alpha1.ConditionReady, "True", "TargetReady", "north-2")

	b.switchover("books", "north-2")
	b.awaitOnSchedule("settle.books", "PreviousJobRunning", first)
	b.awaitJob("north-2", "invoice", hasStarted)
	b.awaitJob("north-2", "settle", func(*batchv1.Job) bool { return true })
	b.wantRunningSettlements("north-2", 0)
	must(t)(b.Kubectl(t.Context(), nil, "--context", "direct-north-1", "-n", b.namespace, "delete", "job", first, "--cascade=foreground"))
	second := b.awaitJob("north-2", "settle", hasStarted)

	b.losesNorth2(second)
	b.runExample(t, manual.Commands(t, "cronjobs", "Release an Unknown Job")[0], "north-2", "direct-north-1", "shop", b.namespace, "settle-29977247", second)
	b.awaitJob("north-1", "settle", hasStarted)
	b.north2CatchesUp()
	noError(t, b.Repair(t.Context()))
	b.has("north-2", "job/"+second+" {.metadata.name}", "")
	b.has("north-2", "jobs {.items[?(@.spec.suspend==true)].metadata.name}", "")
	b.wantRunningSettlements("north-1", 1)
	b.wantRunningSettlements("north-2", 0)
	b.wantEachScheduleOnce()
	says(t, b.runExample(t, manual.Commands(t, "cronjobs", "See what has run")[0], "shop", b.namespace, "storefront", "books"), "invoice.books", "JobAbandoned")

	must(t)(b.Kubectl(t.Context(), nil, "--context", "hub", "-n", b.namespace, "delete", "application", "books"))
	b.has("north-1", "cronjob/invoice {.spec.jobTemplate.spec.suspend}", "")
}

func (b batchTenant) losesNorth2(running string) {
	noError(b.t, b.AwaitNoLossBeside(b.t.Context(), "north-2"))
	b.awaitReason("books", v1alpha1.ConditionReady, "True", "TargetReady", "north-1")
	noError(b.t, b.LeadFrom(b.t.Context(), "north-2"))
	b.inject(b.t, fault.Fault{Kind: fault.PowerOff, Center: "north-2"})
	lost := time.Now()
	b.awaitOnSchedule("settle.books", "PreviousJobUnknown", running)
	for _, cronJob := range []string{"invoice", "report"} {
		b.awaitJob("north-1", cronJob, func(job *batchv1.Job) bool { return hasStarted(job) && scheduledTime(job).After(lost) })
	}
	b.awaitJob("north-1", "settle", func(*batchv1.Job) bool { return true })
	b.wantRunningSettlements("north-1", 0)
}

// north2CatchesUp returns the center without a connection to the hub, so that its CronJobs are still active.
func (b batchTenant) north2CatchesUp() {
	b.cut(b.t, [2]string{"north-2", "north-1"}, [2]string{"north-2", remoteCenter})
	returned := time.Now().Add(-time.Second) // Creation times are whole seconds.
	b.inject(b.t, fault.Fault{Kind: fault.PowerOn, Center: "north-2"})
	duplicate := b.awaitJob("north-2", "invoice", func(job *batchv1.Job) bool { return job.CreationTimestamp.After(returned) })
	b.awaitJob("north-1", "invoice", func(job *batchv1.Job) bool { return job.Name == duplicate && hasStarted(job) })
	b.has("north-2", "job/"+duplicate+" {.status.conditions[0].type}", string(batchv1.JobSuspended))
	b.inject(b.t, fault.Fault{Kind: fault.Heal})
}

func hasStarted(job *batchv1.Job) bool { return job.Status.Active > 0 || job.Status.Succeeded > 0 }

func scheduledTime(job *batchv1.Job) time.Time {
	scheduled, _ := time.Parse(time.RFC3339, job.Annotations[batchv1.CronJobScheduledTimestampAnnotation])
	return scheduled
}

// jobs lists a CronJob's Jobs in a center, and records the starts of all Jobs there.
func (b batchTenant) jobs(ctx context.Context, center, cronJob string) ([]batchv1.Job, error) {
	var list batchv1.JobList
	text, err := b.Kubectl(ctx, nil, "--context", "direct-"+center, "-n", b.namespace, "get", "jobs", "-o", "json")
	if err == nil {
		err = json.Unmarshal([]byte(text), &list)
	}
	for _, job := range list.Items {
		if hasStarted(&job) && !slices.Contains(b.starts[job.Name], center) {
			b.starts[job.Name] = append(b.starts[job.Name], center)
		}
	}
	return slices.DeleteFunc(list.Items, func(job batchv1.Job) bool { return !strings.HasPrefix(job.Name, cronJob+"-") }), err
}

func (b batchTenant) awaitJob(center, cronJob string, matches func(*batchv1.Job) bool) (name string) {
	b.t.Helper()
	noError(b.t, b.awaitEvery(b.t.Context(), 2*time.Second, 150*time.Second, center+" has the expected Job of "+cronJob, func(ctx context.Context) (string, error) {
		jobs, err := b.jobs(ctx, center, cronJob)
		for _, job := range jobs {
			if name = job.Name; matches(&job) {
				return "", nil
			}
		}
		histories, _ := b.Kubectl(ctx, nil, "--context", "hub", "--request-timeout=2s", "-n", b.namespace, "get", "cronjobhistories")
		return fmt.Sprintf("none of its %d Jobs matches\n%s", len(jobs), histories), err
	}))
	b.tell(center + " has Job " + name)
	return name
}

func (b batchTenant) wantRunningSettlements(center string, want int) {
	b.t.Helper()
	jobs, err := b.jobs(b.t.Context(), center, "settle")
	noError(b.t, err)
	if running := slices.DeleteFunc(jobs, func(job batchv1.Job) bool { return *job.Spec.Suspend }); len(running) != want {
		b.t.Fatalf("%s runs %d Jobs of settle, want %d", center, len(running), want)
	}
}

func (b batchTenant) history(ctx context.Context, name string, avoid ...string) (history v1alpha1.CronJobHistory, _ error) {
	api, err := b.API(avoid...)
	if err == nil {
		err = api.Get(ctx, client.ObjectKey{Namespace: b.namespace, Name: name}, &history)
	}
	return history, err
}

func (b batchTenant) awaitOnSchedule(name, reason, job string) {
	b.t.Helper()
	noError(b.t, b.await(b.t.Context(), 150*time.Second, name+" has the reason "+reason, func(ctx context.Context) (string, error) {
		history, err := b.history(ctx, name, "north-2")
		if c := meta.FindStatusCondition(history.Status.Conditions, v1alpha1.ConditionOnSchedule); c != nil && c.Reason == reason && strings.Contains(c.Message, job) {
			b.tell(c.Message)
			return "", nil
		}
		return fmt.Sprintf("%+v", history.Status), err
	}))
}

// wantEachScheduleOnce checks every minute from a CronJob's first start to its last.
func (b batchTenant) wantEachScheduleOnce() {
	for cronJob, name := range map[string]string{"settle": "settle.books", "invoice": "invoice.books", "report": "report"} {
		history, err := b.history(b.t.Context(), name)
		noError(b.t, err)
		var minutes []int64
		for job := range b.starts {
			var minute int64
			if _, err := fmt.Sscanf(job, cronJob+"-%d", &minute); err == nil {
				minutes = append(minutes, minute)
			}
		}
		for minute := slices.Min(minutes); minute <= slices.Max(minutes); minute++ {
			at, job := time.Unix(minute*60, 0), fmt.Sprint(cronJob, "-", minute)
			reported := slices.ContainsFunc(history.Status.Missed, func(m v1alpha1.MissedSchedules) bool { return !at.Before(m.First.Time) && !at.After(m.Last.Time) })
			b.tell(fmt.Sprintf("%s started in %v; reported as missed: %t", job, b.starts[job], reported))
			if len(b.starts[job]) > 1 || len(b.starts[job]) == 0 && !reported {
				b.t.Errorf("Job %s must start once or be reported; it started in %v, and the history is %+v", job, b.starts[job], history.Status)
			}
		}
	}
}
