package order

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
)

// stop starts the rollback, and the cancellation of a migration that has not started. It ends the order instead if
// there is nothing to undo, or after a point of no return.
func (e *evaluation) stop(why *cause) {
	step := currentStep(e.order)
	running := step != nil && step.Phase == v1alpha1.ReleaseProgressing
	cancels := running && isMigration(step) && step.ReadyAt == nil
	if running && isMigration(step) && !cancels {
		why.message += fmt.Sprintf(". The Job of migration %s may still be running in cluster %s", step.Migration, step.Clusters[0])
	}
	if cancels {
		step.Message = ""
		e.setStep(step, v1alpha1.ReleaseCancelling, "the order was stopped, and the hub is cancelling the migration's Job")
	}
	rollsBack := e.canRollBack()
	if rollsBack || cancels {
		e.setPhase(v1alpha1.ReleaseRollingBack, why)
	} else {
		e.finish(finalPhase(why.reason), e.withOutcome(why))
	}
	if rollsBack {
		e.rollBackNext()
	}
	if running && step.Phase == v1alpha1.ReleaseProgressing && (rollsBack || e.status.Finished()) {
		e.setStep(step, v1alpha1.ReleaseAborted, "the order was stopped during this step")
	}
}

func (e *evaluation) canRollBack() bool {
	return e.status.PointOfNoReturn == "" && lastInEffect(e.order) != nil
}

// withOutcome adds to the cause of a stop what the clusters are left with.
func (e *evaluation) withOutcome(why *cause) *cause {
	switch {
	case e.status.PointOfNoReturn != "":
		why.message += fmt.Sprintf(". Nothing was rolled back, because step %s is a point of no return", e.status.PointOfNoReturn)
	case e.status.RollbackStartedAt != nil:
		why.message += ". The release was rolled back"
		for _, a := range e.apps {
			if a.reserved && slices.ContainsFunc(a.updates(), started) && len(a.Placement.Status.Release.RestoredSecrets) > 0 {
				why.message += fmt.Sprintf(". In application %s, %s", a.spec.Name, revision.SecretsWarning(a.Placement.Status.Release.RestoredSecrets))
			}
		}
	}
	return why
}

func finalPhase(reason string) v1alpha1.ReleasePhase {
	if reason == v1alpha1.ReasonAbortedByUser || reason == v1alpha1.ReasonApprovalRejected {
		return v1alpha1.ReleaseAborted
	}
	return v1alpha1.ReleaseFailed
}

func lastInEffect(o *v1alpha1.ReleaseOrder) *v1alpha1.ReleaseStep {
	for i := range slices.Backward(o.Status.Steps) {
		if step := &o.Status.Steps[i]; inEffect(step) {
			return step
		}
	}
	return nil
}

// rollBackNext rolls back the last update that is in effect, every running canary, and the earlier updates whose
// clusters are thereby all restored.
func (e *evaluation) rollBackNext() {
	last := lastInEffect(e.order)
	e.status.CurrentStep, e.status.RollbackStartedAt = last.Name, cmp.Or(e.status.RollbackStartedAt, e.timestamp())
	for i := range slices.Backward(e.status.Steps) {
		step := &e.status.Steps[i]
		if !inEffect(step) {
			continue
		}
		runsCanary, restored := false, true
		for _, cluster := range step.Clusters {
			deciding := e.apps.named(step.Application).lastUpdate(cluster, started)
			runsCanary = runsCanary || deciding == step && step.GroupPercent == 0
			restored = restored && !inEffect(deciding)
		}
		if step == last || runsCanary || restored {
			e.setStep(step, v1alpha1.ReleaseRollingBack, "the step's clusters are returning to the revisions that they had before the order")
		}
	}
}

// continueRollback keeps the reason and the message of the verdict.
func (e *evaluation) continueRollback() {
	if step := cancelling(e.order); step != nil {
		e.continueCancellation(step)
	}
	if !e.completeRollbacks() {
		return
	}
	if e.canRollBack() {
		e.rollBackNext()
		return
	}
	if cancelling(e.order) != nil {
		return
	}
	why := e.withOutcome(because(e.status.Reason, "%s", e.status.Message))
	if step := find(e.status.Steps, func(step v1alpha1.ReleaseStep) bool { return step.RolledBackAt != nil && step.Message != "" }); step != nil {
		why = because(v1alpha1.ReasonRollbackIncomplete, "%s. The rollback began because %s", step.Message, e.status.Message)
	}
	e.finish(finalPhase(why.reason), why)
}

// completeRollbacks ends the running rollbacks when their available clusters are ready or have missed the deadline,
// and reports whether it has done so. A missed deadline becomes the step's message.
func (e *evaluation) completeRollbacks() bool {
	rollingBack := func(step *v1alpha1.ReleaseStep) bool { return step.Phase == v1alpha1.ReleaseRollingBack }
	complete, missed := true, map[string]string{}
	for i, a := range e.apps {
		if !a.reserved {
			continue
		}
		switch c, rest := e.timers.deadlines[i].Observe(a.healthAfter(rollingBack), *a.Placement.Spec.Release, e.now); {
		case c == nil:
		case rest > 0:
			complete = false
			e.requeueAfter(rest)
		default:
			missed[a.lastUpdate(c.Name, started).Name] = fmt.Sprintf("application %s did not become healthy in cluster %s after its rollback. %s",
				a.spec.Name, c.Name, c.Unhealthy)
		}
	}
	for i := range slices.Backward(e.status.Steps) {
		if step := &e.status.Steps[i]; complete && rollingBack(step) {
			step.Message, step.RolledBackAt = truncate(missed[step.Name]), e.timestamp()
			e.setStep(step, v1alpha1.ReleaseRolledBack, cmp.Or(step.Message, "the step's available clusters are healthy again"))
		}
	}
	return complete
}
