package order

import (
	"cmp"
	"fmt"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// cancelTimeout limits how long a stopped order tries to cancel its migration. The Job's own deadline ends it later.
const cancelTimeout = time.Minute

// cancelling returns the migration whose Job the order is cancelling, or nil.
func cancelling(o *v1alpha1.ReleaseOrder) *v1alpha1.ReleaseStep {
	return find(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool { return step.Phase == v1alpha1.ReleaseCancelling })
}

func cancelKey(step *v1alpha1.ReleaseStep) TaskKey {
	key := migrationKey(step)
	key.Cancel = true
	return key
}

// continueCancellation ends the cancellation of a migration when it has a result, and adds that result to the order's message.
// A point of no return whose Job never started is withdrawn.
func (e *evaluation) continueCancellation(step *v1alpha1.ReleaseStep) {
	e.timers.cancellingSince = cmp.Or(e.timers.cancellingSince, e.now)
	var outcome v1alpha1.Measurement
	for _, result := range e.in.Results {
		if result.Key == cancelKey(step) && outcome.Result != v1alpha1.MeasurementPassed && outcome.Result != v1alpha1.MeasurementFailed {
			outcome = result.Measurement
		}
	}
	switch rest := cancelTimeout - e.now.Sub(e.timers.cancellingSince); {
	case outcome.Result == v1alpha1.MeasurementFailed:
	case outcome.Result == v1alpha1.MeasurementPassed:
		if a := e.apps.named(step.Application); e.status.PointOfNoReturn == step.Name && step.Attempt == 1 && a.status.InitialMinRevision != nil {
			e.status.PointOfNoReturn = ""
			a.withdrawMinimum()
		}
	case rest > 0:
		step.Message = cmp.Or(outcome.Message, step.Message)
		e.requeueAfter(rest)
		return
	default:
		outcome.Message = fmt.Sprintf("the hub could not cancel the Job of migration %s, which may run in cluster %s until its timeout%s",
			step.Migration, step.Clusters[0], detail(step.Message))
	}
	step.Message, e.status.Message = truncate(outcome.Message), truncate(e.status.Message+detail(outcome.Message))
	e.setStep(step, v1alpha1.ReleaseAborted, outcome.Message)
}

// withdrawMinimum also takes the order's revision from the clusters that have joined with it, because its migration has not run.
func (a *application) withdrawMinimum() {
	withdrawn := a.status.MinRevision
	a.status.MinRevision = 0
	for i := range a.status.Initial {
		if initial := &a.status.Initial[i]; initial.Revision == withdrawn {
			initial.Revision = a.oldestCompatible()
		}
	}
}
