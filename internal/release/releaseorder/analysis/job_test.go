package analysis

import (
	"context"
	"errors"
	"slices"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var (
	migration = v1alpha1.ReleaseMigration{Name: "schema", Job: v1alpha1.ReleaseJob{Image: "web:7", TimeoutSeconds: 1}}
	jobCheck  = v1alpha1.ReleaseCheck{Name: "smoke", Job: &migration.Job}
	exited    = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 3, StartedAt: metav1.Now()}}
)

// setResult does the work of the Job controller and the kubelet.
func (c *cluster) setResult(t *testing.T, job *batchv1.Job, result batchv1.JobConditionType, state corev1.ContainerState, condition corev1.PodConditionType) {
	pod := readyPod(string(job.UID), "")
	pod.Labels, pod.OwnerReferences = job.Spec.Template.Labels, []metav1.OwnerReference{{UID: job.UID, Controller: new(true)}}
	pod.Status.Conditions[0].Type, pod.Status.ContainerStatuses = condition, []corev1.ContainerStatus{{Name: containerName, State: state}}
	job.Status.Conditions = []batchv1.JobCondition{{Type: result, Status: corev1.ConditionTrue}}
	if err := errors.Join(c.Create(t.Context(), pod), c.Status().Update(t.Context(), job)); err != nil {
		t.Error(err)
	}
}

func expectEnv(t *testing.T, job *batchv1.Job, name, value string) {
	t.Helper()
	if env := job.Spec.Template.Spec.Containers[0].Env; !slices.Contains(env, corev1.EnvVar{Name: name, Value: value}) {
		t.Errorf("the environment %v lacks %s=%s", env, name, value)
	}
}

func TestJobCheckIsRepeatedOnlyWithoutAResult(t *testing.T) {
	for name, test := range map[string]struct {
		result    batchv1.JobConditionType
		state     corev1.ContainerState
		condition corev1.PodConditionType
		want      string
		jobs      int
	}{
		"completed":     {batchv1.JobComplete, exited, "", "Passed", 1},
		"failed":        {batchv1.JobFailed, exited, "", "Failed: exit code 3. For details, run `kubectl logs -n pay job/", 1},
		"evicted":       {batchv1.JobFailed, exited, corev1.DisruptionTarget, "NoData: will be repeated", 2},
		"never started": {batchv1.JobFailed, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{StartedAt: metav1.Unix(0, 0)}}, "", "NoData: will be repeated", 2},
		"no image":      {"", corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}, "", "NoData: ImagePullBackOff", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, started := newCluster(t), make(chan *batchv1.Job, 2)
			c.started = func(job *batchv1.Job) {
				c.setResult(t, job, test.result, test.state, test.condition)
				started <- job
			}
			for range 2 {
				expect(t, c.Measure(t.Context(), task, jobCheck, updatedPods, stablePods), test.want)
			}
			if len(started) != test.jobs {
				t.Fatalf("%d Jobs were started, want %d", len(started), test.jobs)
			}
			job := <-started
			expectEnv(t, job, "TRIPOD_POD_IPS", "127.0.0.1")
			expectEnv(t, job, "TRIPOD_STABLE_POD_IPS", "127.0.0.1")
		})
	}
}

func TestMigrationHasOneJobForEachAttempt(t *testing.T) {
	c, started := newCluster(t), make(chan *batchv1.Job, 3)
	term, endTerm := context.WithCancel(t.Context())
	c.started = func(job *batchv1.Job) {
		expectEnv(t, job, "TRIPOD_IDEMPOTENCY_KEY", "order/web/migration/schema")
		expectEnv(t, job, "PGAPPNAME", "tripod-migration")
		if term.Err() != nil {
			c.Delete(t.Context(), job)
		}
		started <- job
		endTerm()
	}
	if expect(t, c.Migrate(term, task, migration), "NoData"); len(started) != 1 {
		t.Fatal("the first leader started no Job")
	}
	c.setResult(t, <-started, batchv1.JobFailed, exited, "")
	expect(t, c.Migrate(t.Context(), task, migration), "Failed: exit code 3")
	retry := task
	retry.Attempt++
	expect(t, c.Migrate(t.Context(), retry, migration), "Failed: was deleted")
}

func TestAJobThatTheHubDidNotCreatePassesNothing(t *testing.T) {
	foreign := NewJob(task, "migration/schema", &migration.Job, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay"}})
	foreign.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
	expect(t, newCluster(t, foreign).Migrate(t.Context(), task, migration), "NoData: did not create")
}

func TestAMigrationThatHasRunIsNotCreatedAgain(t *testing.T) {
	c, task, started := newCluster(t), task, make(chan *batchv1.Job, 2)
	term, endTerm := context.WithCancel(t.Context())
	defer endTerm()
	c.started = func(job *batchv1.Job) {
		job.Status.Ready = new(int32(1))
		c.Status().Update(t.Context(), job)
		started <- job
	}
	task.OnRunning = func() { task.HasRun = true; endTerm() }
	expect(t, c.Migrate(term, task, migration), "NoData")
	c.Delete(t.Context(), <-started)
	if expect(t, c.Migrate(t.Context(), task, migration), "Failed: was deleted"); len(started) > 0 {
		t.Error("the migration ran twice")
	}
}

func TestACancelledMigrationNeverStarts(t *testing.T) {
	for name, test := range map[string]struct {
		state corev1.ContainerState
		want  string
	}{
		"no image": {corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}, "Passed: cancelled before it started"},
		"running":  {corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}, "Failed: had already started"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			term, endTerm := context.WithCancel(t.Context())
			defer endTerm()
			c.started = func(job *batchv1.Job) {
				switch {
				case term.Err() == nil:
					c.setResult(t, job, "", test.state, "")
					endTerm()
				case test.state.Running != nil || *job.Spec.Parallelism != 0:
					t.Errorf("the cancellation changed the Job to %+v", job.Spec)
				default:
					job.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobFailed, Status: corev1.ConditionTrue}}
					c.Status().Update(t.Context(), job)
				}
			}
			expect(t, c.Migrate(term, task, migration), "NoData")
			expect(t, c.Cancel(t.Context(), task, migration), test.want)
		})
	}
}
