package order

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// stop starts the rollback. It ends the order instead if there is nothing to roll back, or after a point of no return.
func (e *evaluation) stop(why *cause) {
	step := currentStep(e.order)
	running := step != nil && step.Phase == v1alpha1.ReleaseProgressing
	if running && isMigration(step) {
		why.message += fmt.Sprintf(". The Job of migration %s may still be running in cluster %s", step.Migration, step.Clusters[0])
	}
	if e.status.PointOfNoReturn != "" {
		why.message += fmt.Sprintf(". Nothing was rolled back, because step %s is a point of no return", e.status.PointOfNoReturn)
	}
	rollsBack := e.status.PointOfNoReturn == "" && lastInEffect(e.order) != nil
	if rollsBack {
		e.status.RollbackStartedAt = e.timestamp()
		e.setPhase(v1alpha1.ReleaseRollingBack, why)
		e.rollBackNext()
	} else {
		e.finish(finalPhase(why.reason), why)
	}
	if running && step.Phase == v1alpha1.ReleaseProgressing && (rollsBack || e.status.Finished()) {
		e.setStep(step, v1alpha1.ReleaseAborted, "the order was stopped during this step")
	}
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
	e.status.CurrentStep = last.Name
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
	if !e.completeRollbacks() {
		return
	}
	if lastInEffect(e.order) != nil {
		e.rollBackNext()
		return
	}
	why := because(e.status.Reason, "%s. The release was rolled back", e.status.Message)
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
