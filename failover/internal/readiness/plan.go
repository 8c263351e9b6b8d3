package readiness

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxNamedApplications limits the applications that a plan's status names.
const maxNamedApplications = 20

// AssessPlan writes a plan's status: whether a run would succeed now, and what would stop it first. No
// decision depends on it.
func AssessPlan(s *snapshot.Snapshot, det detection.Detection, plan *v1alpha1.RecoveryPlan) {
	st := &plan.Status
	st.ObservedGeneration = plan.Generation
	st.Preflight = planChecks(s, det, plan)
	ready, reason, message := planReadiness(s, plan)
	status := metav1.ConditionFalse
	if ready {
		status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&st.Conditions, metav1.Condition{Type: v1alpha1.ConditionReady, Status: status, Reason: reason, Message: message,
		ObservedGeneration: plan.Generation, LastTransitionTime: transitionTime(st.Conditions, v1alpha1.ConditionReady, status, s)})
}

// planReadiness names the first thing that would stop a run, in the order in which
// a run would meet it.
func planReadiness(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan) (bool, string, string) {
	for _, run := range s.Index().PlanRuns {
		if run.Spec.Plan == plan.Name && !snapshot.Finished(run.Status.Phase) {
			return false, "RunInProgress", fmt.Sprintf("run %s of the plan is in progress: tripodctl run %[1]s shows the next steps", run.Name)
		}
	}
	for _, c := range plan.Status.Preflight {
		if c.Result == v1alpha1.PreflightFailed {
			return false, c.Check, strings.TrimPrefix(c.Target+": "+c.Message, ": ")
		}
	}
	return true, "PlanReady", "a run of the plan would succeed now"
}

func planChecks(s *snapshot.Snapshot, det detection.Detection, plan *v1alpha1.RecoveryPlan) []v1alpha1.PreflightCheck {
	selected := targetchecks.NewCheck("Applications", "")
	runbook, no := snapshot.ParsePlan(plan)
	if no != nil {
		targetchecks.Fail(&selected, no.Message)
		return []v1alpha1.PreflightCheck{selected}
	}
	var apps []*v1alpha1.Application
	for _, app := range s.Applications {
		if runbook.Applications.Selects(app) {
			apps = append(apps, app)
		}
	}
	if len(apps) == 0 && !slices.ContainsFunc(plan.Spec.Hooks, func(h v1alpha1.PlanHook) bool { return h.Plan != nil }) {
		targetchecks.Fail(&selected, "the plan selects no application: check spec.applications")
	}
	if why := tooLargeInACenter(s, apps); why != "" {
		targetchecks.Fail(&selected, why)
	}
	request := targetchecks.NewCheck("Order", "")
	if remarks := planning.SortApplications(runbook, s.Graph(), apps).Remarks; len(remarks) > 0 {
		request.Result, request.Message = v1alpha1.PreflightWarning, snapshot.JoinFirst(remarks)
	}
	checks := []v1alpha1.PreflightCheck{selected, namesCheck(s, plan, runbook, apps), overlapCheck(s, plan, apps),
		request, approversCheck(s, plan), safetyRulesCheck(s, plan)}
	for i := range plan.Spec.Hooks {
		checks = append(checks, hookCheck(s, plan, runbook, &plan.Spec.Hooks[i]))
	}
	checks = append(checks, capacityChecks(s, det, apps)...)
	checks = append(checks, memberChecks(s, plan, apps)...)
	return append(checks, targetchecks.Packing(s, checks, apps...)...)
}

// tooLargeInACenter explains why one run could not move the applications out of a center, or is empty.
func tooLargeInACenter(s *snapshot.Snapshot, apps []*v1alpha1.Application) string {
	if planning.WhyTooLarge(apps) == "" {
		return ""
	}
	byCenter := map[string][]*v1alpha1.Application{}
	for _, app := range apps {
		if datasets := s.DatasetsOf(app); len(datasets) > 0 {
			center := s.CenterOf(datasets[0].Status.Primary)
			byCenter[center] = append(byCenter[center], app)
		}
	}
	for _, center := range detection.SortedKeys(byCenter) {
		if why := planning.WhyTooLarge(byCenter[center]); why != "" {
			return fmt.Sprintf("the plan selects too many applications in data center %s: %s", center, why)
		}
	}
	return ""
}

// memberChecks reports the applications that are not ready, and those that an automatic plan leaves
// out.
func memberChecks(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, apps []*v1alpha1.Application) []v1alpha1.PreflightCheck {
	var checks []v1alpha1.PreflightCheck
	more := 0
	for _, app := range apps {
		c := targetchecks.NewCheck("Application", snapshot.Key(app).String())
		ready := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionReady)
		policy := app.Spec.Failover
		switch {
		case ready == nil:
			targetchecks.Fail(&c, "the hub has not evaluated the application yet")
		case plan.Spec.Use == v1alpha1.PlanAutomatic && policy.WithinRegion == v1alpha1.FailoverManual && policy.AcrossRegions == v1alpha1.FailoverManual:
			targetchecks.Fail(&c, "the application's failover policy is Manual, so an automatic run of this plan skips it")
		case ready.Status != metav1.ConditionTrue && (plan.Spec.Use == v1alpha1.PlanAutomatic || !needsUser(ready.Reason)):
			targetchecks.Fail(&c, ready.Reason+": "+ready.Message)
		default:
			continue
		}
		if len(checks) == maxNamedApplications {
			more++
			continue
		}
		checks = append(checks, c)
	}
	if more > 0 {
		c := targetchecks.NewCheck("Application", "")
		targetchecks.Fail(&c, fmt.Sprintf("%d more applications of this plan are not ready to fail over", more))
		checks = append(checks, c)
	}
	return checks
}

// safetyRulesCheck checks whether an automatic plan's safety rules allow it to run after the loss of
// any one center.
func safetyRulesCheck(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan) v1alpha1.PreflightCheck {
	c, rules := targetchecks.NewCheck("Safety", ""), plan.Spec.Safety
	if plan.Spec.Use != v1alpha1.PlanAutomatic {
		return c
	}
	clusters, members := map[string]int{}, map[string]bool{}
	for _, cl := range s.Fleet.Clusters {
		clusters[cl.Center]++
	}
	for _, m := range s.Fleet.Members {
		members[m.Center] = true
	}
	most, bounded := rules.MaxLostFraction.Value()
	for _, center := range detection.SortedKeys(clusters) {
		vantages := len(members)
		if members[center] {
			vantages--
		}
		var why string
		switch {
		case bounded && float64(clusters[center]) > most*float64(len(s.Fleet.Clusters)):
			why = fmt.Sprintf("data center %s has %d of the %d clusters, which is more than the safety rule maxLostFraction (%s) allows to be lost",
				center, clusters[center], len(s.Fleet.Clusters), rules.MaxLostFraction)
		case len(clusters)-1 < int(rules.MinActiveCenters):
			why = fmt.Sprintf("the safety rule minActiveCenters requires clusters in %d surviving data centers, but losing data center %s would leave %d",
				rules.MinActiveCenters, center, len(clusters)-1)
		case vantages < int(rules.MinVantageCenters):
			why = fmt.Sprintf("the safety rule minVantageCenters requires hub members in %d data centers to confirm an outage, but losing data center %s would leave %d",
				rules.MinVantageCenters, center, vantages)
		}
		if why != "" {
			targetchecks.Fail(&c, why+". If that data center is lost, the plan will wait for an operator instead of running automatically")
		}
	}
	return c
}

// capacityChecks checks whether the targets have capacity for all applications that would leave one
// center. Each application's own preflight checks it alone.
func capacityChecks(s *snapshot.Snapshot, det detection.Detection, apps []*v1alpha1.Application) []v1alpha1.PreflightCheck {
	type way struct{ center, target string }
	need := map[way]v1alpha1.Resources{}
	var ways []way
	for _, app := range apps {
		datasets := s.DatasetsOf(app)
		if len(datasets) == 0 || datasets[0].Status.Primary == "" {
			continue
		}
		active := datasets[0].Status.Primary
		from, known := s.Fleet.Cluster(active)
		target, why := targets.ChooseBetween(s, det, app, datasets, v1alpha1.Place{Center: from.Center}, v1alpha1.Place{})
		if !known || why != "" {
			continue
		}
		w := way{from.Center, target.Cluster}
		sum, seen := need[w]
		for _, p := range targetchecks.PlacementsOf(s, app) {
			if p.Status.Needs == nil || p.Spec.WhenLost != v1alpha1.WhenLostMove {
				continue
			}
			for _, share := range p.Status.Needs.Shares {
				if share.Cluster == active {
					sum.CPU.Add(share.Requests.CPU)
					sum.Memory.Add(share.Requests.Memory)
				}
			}
		}
		if need[w] = sum; !seen {
			ways = append(ways, w)
		}
	}
	var checks []v1alpha1.PreflightCheck
	for _, w := range ways {
		k := s.Kubernetes[w.target]
		if k == nil {
			continue
		}
		c, sum := targetchecks.NewCheck("Capacity", w.target), need[w]
		free := v1alpha1.Resources{CPU: k.Allocatable.CPU.DeepCopy(), Memory: k.Allocatable.Memory.DeepCopy()}
		for _, used := range []v1alpha1.Resources{k.Requested, sum} {
			free.CPU.Sub(used.CPU)
			free.Memory.Sub(used.Memory)
		}
		if (sum.CPU.Sign() > 0 || sum.Memory.Sign() > 0) && (free.CPU.Sign() < 0 || free.Memory.Sign() < 0) {
			targetchecks.Fail(&c,
				fmt.Sprintf("if the plan moved all applications from data center %s here, this cluster would lack %s. Add nodes or free up capacity",
					w.center, targetchecks.Shortage(free)))
		}
		checks = append(checks, c)
	}
	return checks
}

// namesCheck fails if an application's name selects nothing, and warns if a label selector does.
func namesCheck(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, runbook snapshot.Runbook, apps []*v1alpha1.Application) v1alpha1.PreflightCheck {
	c := targetchecks.NewCheck("Names", "")
	if faults := planning.UnknownApplications(s, plan, runbook); len(faults) > 0 {
		targetchecks.Fail(&c, snapshot.JoinFirst(faults)+". An operator can fix that with: kubectl edit recoveryplan "+plan.Name)
		return c
	}
	var empty []string
	planning.VisitSelectors(plan, func(where string, selector *v1alpha1.ApplicationSelector) {
		if m, err := snapshot.NewMatcher(*selector); err == nil && !slices.ContainsFunc(apps, m.Selects) {
			empty = append(empty, where+" selects no application")
		}
	})
	if len(empty) > 0 {
		c.Result, c.Message = v1alpha1.PreflightWarning, snapshot.JoinFirst(empty)
	}
	return c
}

// overlapCheck fails for an automatic plan whose application is selected first by another automatic
// plan.
func overlapCheck(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, apps []*v1alpha1.Application) v1alpha1.PreflightCheck {
	c := targetchecks.NewCheck("Overlap", "")
	for _, app := range apps {
		if first := snapshot.AutomaticPlanFor(s, app); plan.Spec.Use == v1alpha1.PlanAutomatic && first != nil && first.Name != plan.Name {
			targetchecks.Fail(&c, fmt.Sprintf("two automatic plans select application %s, and a failover would use plan %s instead of this plan. "+
				"Remove the application from one plan, or set that plan's spec.use to \"Ordered\" (run only on request)",
				snapshot.Key(app), first.Name))
			break
		}
	}
	return c
}
