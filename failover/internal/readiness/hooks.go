package readiness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// hookCheck checks whether a hook could run. The result is only a warning if the hook's failure
// would not stop the run.
func hookCheck(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, runbook snapshot.Runbook, h *v1alpha1.PlanHook) v1alpha1.PreflightCheck {
	c := targetchecks.NewCheck("Hook", h.Name)
	warn := func(format string, args ...any) {
		c.Result, c.Message = v1alpha1.PreflightWarning, fmt.Sprintf(format, args...)
	}
	fault := cmp.Or(validateHook(h), s.HookFaults[snapshot.HookRef{Plan: plan.Name, Generation: plan.Generation, Hook: h.Name}])
	gates := plan.Spec.Use == v1alpha1.PlanAutomatic && GatesFailover(h)
	site := h.Site()
	switch unknown := planning.UnknownName(s, plan, runbook, h); {
	case unknown != "" && fault == "":
		targetchecks.Fail(&c, unknown)
	case fault != "" && h.OnFailure == v1alpha1.HookContinue:
		warn("%s", fault)
	case fault != "":
		targetchecks.Fail(&c, fault)
	case gates && site.In == v1alpha1.HookActive:
		targetchecks.Fail(&c,
			fmt.Sprintf("the hook would block an automatic failover, because its %s runs in the primary's cluster, which would be down. "+
				"Set \"onFailure: Continue\" on the hook, or run it in another cluster", site.Object))
	case (site.In == v1alpha1.HookTarget || h.Weights != nil && h.Weights.Target != nil) &&
		slices.Contains([]v1alpha1.HookPoint{"BeforeRun", "BeforeClose", "BeforeFence"}, h.At):
		warn("the hook may fail, because it needs the run's target cluster, which may not be chosen yet at stage %s. "+
			"Move the hook to a later stage, or request the run with --to",
			h.At)
	case h.Wait != nil && strings.Contains(h.Wait.Condition, string(v1alpha1.DatasetSteady)) && (h.At == "AfterPromote" || h.At == "BeforeRoute"):
		warn("the hook would time out in a switchover. It waits at stage %s for the dataset phase \"Steady\", which is reached only after that stage. "+
			"Move the hook to stage AfterRoute",
			h.At)
	case gates:
		warn("if the hook fails at stage %s, a failover waits for an operator. To let the failover continue instead, set \"onFailure: Continue\" on the hook", h.At)
	}
	return c
}

// GatesFailover is true for a hook whose failure stops a failover before clients are served.
func GatesFailover(h *v1alpha1.PlanHook) bool {
	endless := h.Ask != nil && h.Ask.WithinSeconds == 0 && !planning.IsFinalHook(h)
	return h.BelongsTo(v1alpha1.ActionFailover) && (endless || !planning.MayFail(h)) &&
		!slices.Contains([]v1alpha1.HookPoint{"BeforeClose", "AfterClose", "AfterRoute", "BeforeVerify"}, h.At)
}

// validateHook describes an error in the hook's own definition, or is empty.
func validateHook(h *v1alpha1.PlanHook) string {
	if h.Applications != nil {
		if _, err := snapshot.NewMatcher(*h.Applications); err != nil {
			return fmt.Sprintf("the hook matches no application, because its applications selector is invalid: %v", err)
		}
	}
	wave := h.At == planning.BeforeWave || h.At == planning.AfterWave
	whole, site := h.OfWholePlan(), h.Site()
	switch {
	case h.Wave != "" && !wave:
		return fmt.Sprintf("the hook is limited to wave %s, but its stage %s is not tied to a wave. "+
			"Run the hook at BeforeWave or AfterWave, or remove its \"wave\" field", h.Wave, h.At)
	case whole && site.In != "" && site.In != v1alpha1.HookNamed:
		return fmt.Sprintf("the hook must name its cluster. At stage %s it runs once for many applications, so \"in: %s\" does not identify one cluster. "+
			"Set \"in: Named\" and specify a cluster", h.At, site.In)
	case whole && site.Field != "" && site.Namespace == "":
		return fmt.Sprintf(
			"the hook must name a namespace. At stage %s it runs once for many applications, so its %s has no default namespace. To fix that, set %s.namespace",
			h.At, site.Object, site.Field)
	case whole && h.Weights != nil && (h.Weights.Active != nil || h.Weights.Target != nil):
		return fmt.Sprintf("the hook must set its traffic weights by cluster name, in weights.clusters. "+
			"At stage %s it runs once for many applications, so there is no single source cluster (weights.active) or destination cluster (weights.target)", h.At)
	}
	return ""
}

// JobPlace is a cluster and namespace in which a hook's Job or workload may have to run.
type JobPlace struct{ Cluster, Namespace string }

// maxJobLocations limits the locations that are checked for one hook.
const maxJobLocations = 64

// JobPlaces returns the locations of a plan's hook: the namespace of each application that it applies to,
// in each cluster with a replica. It returns only the first ones if there are many.
func JobPlaces(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, h *v1alpha1.PlanHook) []JobPlace {
	runbook, no := snapshot.ParsePlan(plan)
	if no != nil || h.Site().In == "" || validateHook(h) != "" {
		return nil
	}
	found := map[JobPlace]bool{}
	concerned := snapshot.Matcher{}
	if h.Applications != nil {
		concerned, _ = snapshot.NewMatcher(*h.Applications) // the selector has been validated
	}
	for _, app := range s.Applications {
		if !runbook.Applications.Selects(app) || !concerned.Selects(app) {
			continue
		}
		p := JobPlace{Cluster: h.Site().Cluster, Namespace: h.Site().Namespace}
		if p.Namespace == "" {
			p.Namespace = app.Namespace
		}
		if p.Cluster != "" {
			found[p] = true
			continue
		}
		for _, d := range s.DatasetsOf(app) {
			for _, m := range d.Spec.Members {
				found[JobPlace{m.Cluster, p.Namespace}] = true
			}
		}
	}
	locations := make([]JobPlace, 0, len(found))
	for p := range found {
		locations = append(locations, p)
	}
	slices.SortFunc(locations, func(a, b JobPlace) int {
		return strings.Compare(a.Cluster+"/"+a.Namespace, b.Cluster+"/"+b.Namespace)
	})
	return locations[:min(len(locations), maxJobLocations)]
}
