package order

import (
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// TaskKey identifies a series, or an attempt of a migration, within an order.
type TaskKey struct {
	Step, Check, Cluster string
	Attempt              int32
	// Cancel is true for the task that keeps a migration from starting.
	Cancel bool
}

// Task is a check or a migration that should run. It has either Check or Migration.
type Task struct {
	Key         TaskKey
	Application v1alpha1.ReleaseApplication
	Migration   *v1alpha1.ReleaseMigration
	// HasRun is true once the migration's Job has been seen running.
	HasRun bool

	Check           *v1alpha1.ReleaseCheck
	Updated, Stable releaseorder.Pods
	// HadData is true if the check's last measurement had a result.
	HadData bool
	// NotBefore is the end of the check's initial delay.
	NotBefore time.Time
}

// JobRunning is an interim result of a migration. It is never stored.
const JobRunning v1alpha1.MeasurementResult = "Running"

// Result is the result of running a Task once. Its time must be a whole number of microseconds, as in the status.
type Result struct {
	Key TaskKey
	v1alpha1.Measurement
}

// Tasks returns what should run for a committed order.
func Tasks(o *v1alpha1.ReleaseOrder, observed []Application) (tasks []Task) {
	if step := cancelling(o); step != nil {
		a := applicationsOf(o, observed).named(step.Application)
		return []Task{{Key: cancelKey(step), Application: a.spec, Migration: migrationOf(a, step)}}
	}
	if o.Status.Finished() || o.Status.Phase == v1alpha1.ReleaseRollingBack || o.Status.RejectedBy != "" || o.Spec.Control.State == v1alpha1.ControlAborted {
		return nil
	}
	apps := applicationsOf(o, observed)
	if step := currentStep(o); isMigration(step) && step.Phase == v1alpha1.ReleaseProgressing {
		// The Placement must remember a point of no return before the Job exists, because the order can be deleted.
		if a := apps.named(step.Application); migrationOutage(a, step) == nil && a.Placement.Status.Release.MinRevision >= a.status.MinRevision {
			tasks = append(tasks, Task{Key: migrationKey(step), Application: a.spec, Migration: migrationOf(a, step), HasRun: step.ReadyAt != nil})
		}
	}
	for _, s := range measurableSeries(o, apps) {
		if s.cluster.Unreported || s.check.Job != nil && (s.passed() || s.failed()) {
			continue
		}
		tasks = append(tasks, Task{
			Key: s.key(), Application: s.app.spec, Check: s.check, HadData: s.Last != nil && s.Last.Result != v1alpha1.MeasurementNoData,
			Updated: releaseorder.Pods{Cluster: s.Cluster, Selectors: s.app.updatedPods(*s.cluster).Selectors}, Stable: s.stablePods(),
			NotBefore: stepNamed(o, s.Step).ReadyAt.Add(time.Duration(s.check.InitialDelaySeconds) * time.Second),
		})
	}
	return tasks
}

// stablePods prefers the stable pods beside the candidate to those of another cluster.
func (s series) stablePods() releaseorder.Pods {
	for _, c := range append([]Cluster{*s.cluster}, s.app.Clusters...) {
		baseIsMeasured := c.Name == s.Cluster && len(c.Candidate.Selectors) == 0
		if !baseIsMeasured && c.Assigned.Revision != s.app.spec.Revision && c.Base.Ready > 0 && s.app.canUse(c) {
			return releaseorder.Pods{Cluster: c.Name, Selectors: c.Base.Selectors}
		}
	}
	return releaseorder.Pods{}
}
