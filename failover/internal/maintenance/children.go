package maintenance

import (
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// plans returns the plans with which the run moves applications. The empty name stands for no plan.
func (x *Run) plans() []string {
	if !x.evacuates() {
		return []string{x.Committed.Run.Spec.Plan}
	}
	plans := map[string]bool{}
	for _, o := range x.Status().Maintenance.Applications {
		plans[o.Plan] = true
	}
	return detection.SortedKeys(plans)
}

// moveApplications starts the runs of a step, one for each plan, and blocks until they have ended. The step is committed
// before the runs are created.
func (x *Run) moveApplications(step string, from, to v1alpha1.Place, requester string) findings {
	parent, found := x.Committed.Run, x.unfinishedRuns(step)
	for _, plan := range x.plans() {
		run := &v1alpha1.RecoveryRun{Spec: parent.Spec}
		run.Name = snapshot.StepRunName(parent, step, plan)
		snapshot.FindStep(x.Status(), step, "").Run = run.Name
		if x.FindRun(run.Name) != nil {
			continue
		}
		found = append(found, describeRun(run))
		if committed := snapshot.FindStep(&parent.Status, step, ""); committed == nil || committed.Run == "" {
			continue
		}
		run.Spec.Action, run.Spec.From, run.Spec.To = v1alpha1.ActionSwitchover, from, to
		run.Spec.Parent, run.Spec.ParentUID, run.Spec.Plan, run.Spec.RegionLoss = parent.Name, parent.UID, plan, nil
		if step == snapshot.StepFailOver {
			run.Spec.Action = v1alpha1.ActionFailover
		}
		if requester != run.Spec.Requester {
			run.Spec.Requester, run.Spec.Impersonator = requester, ""
		}
		x.Create = append(x.Create, run)
	}
	return found
}

func (x *Run) childRuns(step string) (runs []*v1alpha1.RecoveryRun) {
	for _, plan := range x.plans() {
		if run := x.FindRun(snapshot.StepRunName(x.Committed.Run, step, plan)); run != nil {
			runs = append(runs, run)
		}
	}
	return runs
}

func (x *Run) unfinishedRuns(steps ...string) (found findings) {
	for _, step := range steps {
		for _, run := range x.childRuns(step) {
			if !snapshot.Finished(run.Status.Phase) {
				found = append(found, describeRun(run))
			}
		}
	}
	return found
}

func describeRun(run *v1alpha1.RecoveryRun) v1alpha1.MaintenanceFinding {
	questions := run.Questions()
	if i := slices.IndexFunc(questions, v1alpha1.Question.Unanswered); i >= 0 {
		return findingOf("RecoveryRun", run, run.WayToAnswer(questions[i]).Command, "waits for an approval")
	}
	if run.WaitsForPerson() {
		return findingOf("RecoveryRun", run, "tripodctl run "+run.Name, "waits for an operator")
	}
	return findingOf("RecoveryRun", run, "tripodctl run "+run.Name, "is still moving database primaries to other clusters")
}
