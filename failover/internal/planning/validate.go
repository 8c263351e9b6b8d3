package planning

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// VisitSelectors visits each selector of a plan, with its field path.
func VisitSelectors(plan *v1alpha1.RecoveryPlan, visit func(where string, s *v1alpha1.ApplicationSelector)) {
	visit("plan "+plan.Name, &plan.Spec.Applications)
	for _, w := range plan.Spec.Waves {
		visit("wave "+w.Name, &w.Applications)
	}
	for _, h := range plan.Spec.Hooks {
		if h.Applications != nil {
			visit("hook "+h.Name, h.Applications)
		}
	}
}

// UnknownNames lists the names in a plan that refer to nothing. The plan may be nil.
func UnknownNames(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan) []string {
	runbook, no := snapshot.ParsePlan(plan)
	if plan == nil || no != nil {
		return nil
	}
	faults := UnknownApplications(s, plan, runbook)
	for i := range plan.Spec.Hooks {
		if fault := UnknownName(s, plan, runbook, &plan.Spec.Hooks[i]); fault != "" {
			faults = append(faults, "hook "+plan.Spec.Hooks[i].Name+": "+fault)
		}
	}
	return faults
}

func UnknownApplications(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, runbook snapshot.Runbook) (faults []string) {
	VisitSelectors(plan, func(where string, selector *v1alpha1.ApplicationSelector) {
		for _, ref := range selector.Names {
			switch app := s.FindApplication(snapshot.ApplicationKey(ref)); {
			case app == nil:
				faults = append(faults, fmt.Sprintf("%s refers to application %s, which does not exist", where, snapshot.ApplicationKey(ref)))
			case !runbook.Applications.Selects(app):
				faults = append(faults, fmt.Sprintf("%s refers to application %s, which the plan does not select in spec.applications", where, snapshot.Key(app)))
			}
		}
	})
	return faults
}

// UnknownName is the first wave, cluster, service or plan of a hook that does not exist, or empty.
func UnknownName(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, runbook snapshot.Runbook, h *v1alpha1.PlanHook) string {
	switch _, known := s.Fleet.Cluster(h.Site().Cluster); {
	case h.Wave != "" && !slices.ContainsFunc(runbook.Waves, func(w v1alpha1.RunWave) bool { return w.Name == h.Wave }):
		return "the hook would never run, because the plan's spec.waves has no wave " + h.Wave
	case h.Site().Cluster != "" && !known:
		return "the hook cannot run, because the hub has no cluster " + h.Site().Cluster
	case h.Plan != nil:
		return validateCalls(s, h.Plan.Name, []string{plan.Name}, map[string]bool{})
	case h.Weights != nil:
		for _, app := range s.Applications {
			if runbook.Applications.Selects(app) && HookApplies(h, app) {
				if fault := validateWeights(s, h.Weights, app.Namespace); fault != "" {
					return fault
				}
			}
		}
	}
	return ""
}

func validateWeights(s *snapshot.Snapshot, h *v1alpha1.WeightsHook, namespace string) string {
	name := types.NamespacedName{Namespace: cmp.Or(h.Namespace, namespace), Name: h.Service}
	g := s.Index().Services[name]
	if g == nil {
		return fmt.Sprintf("GlobalService %s does not exist", name)
	}
	for _, cluster := range detection.SortedKeys(h.Clusters) {
		if !slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Cluster == cluster }) {
			return fmt.Sprintf("GlobalService %s has no endpoint in cluster %s", name, cluster)
		}
	}
	return ""
}

// validateCalls follows the calls from a plan and describes the first invalid one. sound holds the
// plans that have been checked completely.
func validateCalls(s *snapshot.Snapshot, name string, callers []string, sound map[string]bool) string {
	i := slices.IndexFunc(s.Plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Name == name })
	switch {
	case i < 0:
		return fmt.Sprintf("plan %s does not exist", name)
	case slices.Contains(callers, name):
		return "plans call each other in a cycle: " + strings.Join(append(callers, name), " -> ")
	case sound[name]:
		return ""
	}
	runbook, _ := snapshot.ParsePlan(s.Plans[i])
	fault := snapshot.JoinFirst(UnknownApplications(s, s.Plans[i], runbook))
	for _, h := range s.Plans[i].Spec.Hooks {
		if h.Plan != nil && fault == "" {
			fault = validateCalls(s, h.Plan.Name, append(callers, name), sound)
		}
	}
	sound[name] = fault == ""
	return fault
}
