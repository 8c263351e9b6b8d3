package ordercontroller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/internal/release/order"
)

// maxMigrationDelay limits the backoff of a migration that returns no result.
const maxMigrationDelay = 30 * time.Second

// runner runs one order's checks and migrations in the background, with one call at a time for each task.
type runner struct {
	config Config
	group  *sync.WaitGroup
	// wakeAfter queues the order.
	wakeAfter func(time.Duration)

	mu      sync.Mutex
	tasks   map[order.TaskKey]*taskState
	results []order.Result
}

type taskState struct {
	// cancel is nil unless a call is running.
	cancel context.CancelFunc
	// The next call starts at least delay after endedAt.
	endedAt time.Time
	delay   time.Duration
}

func newRunner(config Config, group *sync.WaitGroup, wakeAfter func(time.Duration)) *runner {
	return &runner{config: config, group: group, wakeAfter: wakeAfter, tasks: map[order.TaskKey]*taskState{}}
}

// uncommitted returns the results that the status may lack.
func (r *runner) uncommitted() []order.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.results)
}

// committed drops the oldest results.
func (r *runner) committed(count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results = r.results[count:]
}

// cancelExcept cancels the calls of all other tasks. Their results are discarded.
func (r *runner) cancelExcept(wanted sets.Set[order.TaskKey]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, state := range r.tasks {
		if state.cancel != nil && !wanted.Has(key) {
			state.cancel()
		}
	}
}

// run starts the tasks that are due, and cancels those that are not listed.
func (r *runner) run(ctx context.Context, o *v1alpha1.ReleaseOrder, tasks []order.Task) {
	wanted := sets.New[order.TaskKey]()
	for _, task := range tasks {
		wanted.Insert(task.Key)
		r.startIfDue(ctx, o, task)
	}
	r.cancelExcept(wanted)
}

func (r *runner) startIfDue(ctx context.Context, o *v1alpha1.ReleaseOrder, task order.Task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state, now := cmp.Or(r.tasks[task.Key], &taskState{}), r.config.Now()
	if state.cancel != nil {
		return
	}
	if wait := max(task.NotBefore.Sub(now), state.endedAt.Add(state.delay).Sub(now)); wait > 0 {
		r.wakeAfter(wait)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	r.tasks[task.Key], state.cancel = state, cancel
	r.group.Go(func() {
		defer cancel()
		measurement := r.call(ctx, o, task)
		defer r.wakeAfter(0)
		r.mu.Lock()
		defer r.mu.Unlock()
		if state.cancel = nil; ctx.Err() != nil {
			return
		}
		state.endedAt, state.delay = r.config.Now(), nextDelay(task, state.delay)
		measurement.At = metav1.NewMicroTime(state.endedAt.Truncate(time.Microsecond))
		r.results = append(r.results, order.Result{Key: task.Key, Measurement: measurement})
	})
}

func (r *runner) call(ctx context.Context, o *v1alpha1.ReleaseOrder, task order.Task) v1alpha1.Measurement {
	subject := releaseorder.Task{
		Order: o, Application: task.Application, Step: task.Key.Step, Cluster: task.Key.Cluster, Attempt: task.Key.Attempt, HadData: task.HadData,
	}
	if task.Key.Cancel { // It starts no image, and must work although a policy refuses one.
		return r.config.Analyzer.Cancel(ctx, subject, *task.Migration)
	}
	task, err := r.pinJobImage(o, task)
	if err != nil {
		return v1alpha1.Measurement{Result: v1alpha1.MeasurementNoData, Message: err.Error()}
	}
	if task.Migration != nil {
		subject.HasRun, subject.OnRunning = task.HasRun, func() { r.reportRunning(task.Key) }
		return r.config.Analyzer.Migrate(ctx, subject, *task.Migration)
	}
	return r.config.Analyzer.Measure(ctx, subject, *task.Check, task.Updated, task.Stable)
}

// pinJobImage returns a copy of a task whose Job runs the digest that the ImagePolicies have approved.
func (r *runner) pinJobImage(o *v1alpha1.ReleaseOrder, task order.Task) (_ order.Task, err error) {
	task.Migration, task.Check = task.Migration.DeepCopy(), task.Check.DeepCopy()
	var job *v1alpha1.ReleaseJob
	if task.Migration != nil {
		job = &task.Migration.Job
	} else if job = task.Check.Job; job == nil {
		return task, nil
	}
	key := releaseorder.PlacementOf(o, task.Application)
	p := r.config.Catalog.Placement(key)
	if p == nil {
		return task, fmt.Errorf("Placement %s does not exist", key)
	}
	job.Image, err = r.config.Catalog.ImageGate(p).Resolve(job.Image)
	return task, err
}

func (r *runner) reportRunning(key order.TaskKey) {
	defer r.wakeAfter(0)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results = append(r.results, order.Result{Key: key, Measurement: v1alpha1.Measurement{Result: order.JobRunning}})
}

func nextDelay(task order.Task, last time.Duration) time.Duration {
	if task.Check != nil {
		return time.Duration(task.Check.PeriodSeconds) * time.Second
	}
	return min(max(2*last, time.Second), maxMigrationDelay)
}
