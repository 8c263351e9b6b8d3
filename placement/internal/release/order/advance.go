package order

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/internal/release"
)

// evaluation is the state of one call of Advance.
type evaluation struct {
	recorder
	in     Input
	apps   applications
	timers *Timers
}

// Advance changes the status of a copy of the committed order. It starts at most one step, and must be called again
// after each commit.
func Advance(o *v1alpha1.ReleaseOrder, in Input, timers *Timers) Outcome {
	if o.Status.Finished() {
		return Outcome{}
	}
	key := o.Status.CurrentStep
	if step := stepNamed(o, key); step != nil {
		key += " " + string(step.Phase)
	}
	if timers.step != key || timers.deadlines == nil {
		*timers = Timers{step: key, deadlines: make([]release.Deadline, len(o.Spec.Applications))}
	}
	e := &evaluation{recorder: newRecorder(o, in.Now), in: in, apps: applicationsOf(o, in.Applications), timers: timers}
	for _, a := range e.apps {
		if a.reserved && a.status != nil {
			a.syncClusters()
		}
	}
	switch unapproved := missingApprovalStage(o, e.apps); {
	case o.Status.Phase == v1alpha1.ReleaseRollingBack:
		e.continueRollback()
	case o.Status.RejectedBy != "":
		e.stop(because(v1alpha1.ReasonApprovalRejected, "%s", currentStep(o).Message))
	case o.Spec.Control.State == v1alpha1.ControlAborted:
		e.stop(because(v1alpha1.ReasonAbortedByUser, "user %q aborted the order", o.Spec.Control.User))
	case unapproved != nil:
		e.stop(unapproved)
	case len(o.Status.Applications) == 0:
		e.prepare()
	default:
		e.progress()
	}
	for _, a := range e.apps {
		if a.status != nil {
			a.describeClusters()
		}
	}
	return e.close()
}

// prepare starts the order, and plans its steps once all Placements are reserved.
func (e *evaluation) prepare() {
	queued := e.in.Queued
	for _, a := range e.apps {
		if err := releaseorder.CheckPlacement(e.order, a.spec, a.Placement); err != nil {
			e.stop(because(v1alpha1.ReasonReleaseRefused, "%v", err))
			return
		}
		if queued == "" && a.Placement.Status.Release.InProgress() {
			queued = fmt.Sprintf("the order waits until the current release of Placement %s has ended", a.key())
		}
	}
	if e.status.StartedAt == nil && queued != "" {
		e.setPhase(v1alpha1.ReleasePending, because(v1alpha1.ReasonReleaseQueued, "%s", queued))
		return
	}
	for _, a := range e.apps {
		if !a.reserved {
			e.show(working("the hub is reserving Placement %s for the order. If this persists, check the Placement's conditions", a.key()))
			return
		}
	}
	if err := plan(e.order, e.apps); err != nil {
		e.status.Applications, e.status.Steps = nil, nil
		e.setPhase(v1alpha1.ReleaseFailed, because(v1alpha1.ReasonReleaseRefused, "%v", err))
		return
	}
	e.show(working("the hub has planned the order's steps"))
}

// progress evaluates the current step, and starts the next one if nothing holds the order.
func (e *evaluation) progress() {
	for _, a := range e.apps {
		if !a.reserved {
			e.stop(because(v1alpha1.ReasonReleaseRefused, "Placement %s was deleted or lost its spec.release while the order was running", a.key()))
			return
		}
	}
	checks := analysis{&e.recorder, e.apps}
	checks.apply(e.in.Results)
	applyMigrationResults(&e.recorder, e.in.Results)
	e.resume(checks)
	unready, overdue := e.checkHealth()
	if failure := cmp.Or(checks.failure(), overdue); failure != nil && e.status.PointOfNoReturn == "" {
		e.stop(failure)
		return
	}
	e.markReady()
	checks.syncSeries()
	waiting := e.evaluate(currentStep(e.order), checks, unready)
	if waiting != nil && waiting.reason == v1alpha1.ReasonApprovalRejected {
		e.stop(waiting)
		return
	}
	step := currentStep(e.order)
	if step != nil {
		e.status.CurrentStep = step.Name
	}
	hold := cmp.Or(e.outage(step), userPause(e.order), withoutRollback(e.order, cmp.Or(checks.failure(), overdue)), migrationPause(e.order, step),
		checks.missingData(), e.freeze(step), waiting, unready, checks.unconfirmedFailure(), keySpaceWait(e.apps, step))
	switch {
	case hold != nil:
		e.show(hold)
	case step != nil:
		e.start(step)
	default:
		e.finish(v1alpha1.ReleaseSucceeded, working("all applications are released to all clusters"))
	}
}

func (e *evaluation) start(step *v1alpha1.ReleaseStep) {
	step.StartedAt, step.FinishedAt, step.Message = e.timestamp(), nil, ""
	var next *cause
	switch step.Type {
	case v1alpha1.ReleaseStepApproval:
		next = approvalPause(e.order, step)
	case v1alpha1.ReleaseStepPause:
		next = stagePause(e.order, step)
	case v1alpha1.ReleaseStepMigration:
		startMigration(e.apps.named(step.Application), step)
		next = migrationProgress(step)
	default:
		next = working("revision %d of application %s is being deployed to these clusters: %s",
			e.apps.named(step.Application).spec.Revision, step.Application, cmp.Or(strings.Join(step.Clusters, ", "), "none"))
	}
	e.setStep(step, v1alpha1.ReleaseProgressing, next.message)
	e.show(next)
}

// evaluate completes a running step, or returns what the step is waiting for.
func (e *evaluation) evaluate(step *v1alpha1.ReleaseStep, checks analysis, unready *cause) *cause {
	switch {
	case step == nil || step.Phase != v1alpha1.ReleaseProgressing:
		return nil
	case step.Type == v1alpha1.ReleaseStepApproval:
		return countApprovals(&e.recorder, step, e.in.Approvals)
	case step.Type == v1alpha1.ReleaseStepPause:
		return stagePause(e.order, step)
	case step.Type == v1alpha1.ReleaseStepMigration:
		return migrationProgress(step)
	}
	return e.evaluateUpdate(step, checks, unready)
}

// finish sets a final phase once the Placements have the last assignments.
func (e *evaluation) finish(phase v1alpha1.ReleasePhase, why *cause) {
	switch {
	case e.apps.copied():
		e.setPhase(phase, why)
	case e.status.Phase != v1alpha1.ReleaseRollingBack:
		e.show(working("the order ends when its Placements have sent the last changes to the clusters. If this persists, check their conditions"))
	}
}

// currentStep returns the first step that is not complete, or nil.
func currentStep(o *v1alpha1.ReleaseOrder) *v1alpha1.ReleaseStep {
	return find(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool {
		return step.Phase != v1alpha1.ReleaseSucceeded && step.Phase != v1alpha1.ReleaseSkipped
	})
}

func stepNamed(o *v1alpha1.ReleaseOrder, name string) *v1alpha1.ReleaseStep {
	return find(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool { return step.Name == name })
}
