package runstate

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// PlanBlocker refuses a new request whose plan is missing or has an unknown name, or that bypasses a
// mandatory plan. A failover continues past an unknown name, so that one team's deleted application does
// not block the recovery of the others.
func (c *Case) PlanBlocker() *Blocker {
	run := c.Committed.Run
	if app := c.Committed.App; app != nil && outages.IsNew(run) && c.BypassesPlan(app) != nil {
		return c.BypassesPlan(app)
	}
	if run.Spec.Plan == "" || run.Spec.Requester == "" || c.isChild() || !outages.IsNew(run) || outages.HasChanged(c.Snapshot, run) {
		return nil
	}
	if _, no := planning.RunbookOf(c.Snapshot, run); no != nil {
		return &Blocker{Abort, no.Reason, no.Message + ". The run has ended, and nothing was changed"}
	}
	if faults := planning.UnknownNames(c.Snapshot, planning.PlanOf(c.Snapshot, run)); len(faults) > 0 && run.Spec.Action != v1alpha1.ActionFailover {
		return &Blocker{Abort, snapshot.ReasonPlanNames,
			fmt.Sprintf("the run was refused, and nothing was changed, because its plan has errors (%s). To fix the plan: kubectl edit recoveryplan %s",
				snapshot.JoinFirst(faults), run.Spec.Plan)}
	}
	return nil
}

// ReportUnknownNames lists the skipped unknown names in the message of a completed run.
func (x *Step) ReportUnknownNames() {
	if x.isChild() {
		return
	}
	if faults := planning.UnknownNames(x.Snapshot, planning.CurrentPlan(x.Snapshot, x.Committed.Run)); len(faults) > 0 {
		x.Status().Message = strings.TrimPrefix(x.Status().Message+"; "+snapshot.JoinFirst(faults), "; ")
	}
}

// ViolatedSafetyRule names the plan's safety rule that keeps a run from continuing without an approval, or is empty.
// The rules apply only to automatic runs.
func (c *Case) ViolatedSafetyRule() string {
	plan := planning.PlanOf(c.Snapshot, c.Committed.Run)
	if plan == nil || !c.IsAutomatic() {
		return ""
	}
	return planning.ViolatedRule(c.Snapshot, plan, c.Committed.Run.Spec.From.Center, func(cl detection.Cluster) detection.Class {
		return c.Detection.Classes[cl.Name]
	})
}
