package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// HookRef names a hook of a plan as it was written.
type HookRef struct {
	Plan       string
	Generation int64
	Hook       string
}

// hookCheck asks whether a hook could run. One whose failure does not stop the run is
// a warning.
func (s inspector) hookCheck(plan *v1alpha1.RecoveryPlan, book runbook, h *v1alpha1.PlanHook) v1alpha1.PreflightCheck {
	c := check("Hook", h.Name)
	warn := func(format string, args ...any) {
		c.Result, c.Message = v1alpha1.PreflightWarning, fmt.Sprintf(format, args...)
	}
	fault := cmp.Or(hookFault(h), s.HookFaults[HookRef{plan.Name, plan.Generation, h.Name}])
	gates := plan.Spec.Use == v1alpha1.PlanAutomatic && gatesFailover(h)
	site := h.Site()
	switch unknown := s.unknownName(plan, book, h); {
	case unknown != "" && fault == "":
		fail(&c, unknown)
	case fault != "" && h.OnFailure == v1alpha1.HookContinue:
		warn("%s", fault)
	case fault != "":
		fail(&c, fault)
	case gates && site.In == v1alpha1.HookActive:
		fail(&c, "its "+site.Object+" runs where the primary is, which is lost when the plan is used by itself: give it onFailure: Continue, or another place")
	case (site.In == v1alpha1.HookTarget || h.Weights != nil && h.Weights.Target != nil) && slices.Contains([]v1alpha1.HookPoint{"BeforeRun", "BeforeClose", "BeforeFence"}, h.At):
		warn("at %s the target is known only if the order names it, or somebody approved: have the hook run later, or order with --to", h.At)
	case h.Wait != nil && strings.Contains(h.Wait.Condition, string(v1alpha1.DatasetSteady)) && (h.At == "AfterPromote" || h.At == "BeforeRoute"):
		warn("at %s the datasets of a switchover are not Steady yet, so that it can return: wait for that at AfterRoute", h.At)
	case gates:
		warn("if it fails at %s, a loss waits for a person: give it onFailure: Continue unless that is meant", h.At)
	}
	return c
}

// gatesFailover is true for a hook whose failure stops a failover before clients are served.
func gatesFailover(h *v1alpha1.PlanHook) bool {
	endless := h.Ask != nil && h.Ask.WithinSeconds == 0 && !last(h)
	return h.BelongsTo(v1alpha1.ActionFailover) && (endless || !mayFail(h)) && !slices.Contains([]v1alpha1.HookPoint{"BeforeClose", "AfterClose", "AfterRoute", "BeforeVerify"}, h.At)
}

// hookFault is what is wrong with a hook by itself, or empty.
func hookFault(h *v1alpha1.PlanHook) string {
	if h.Applications != nil {
		if _, err := newMatcher(*h.Applications); err != nil {
			return fmt.Sprintf("it concerns nobody: applications: %v", err)
		}
	}
	wave := h.At == beforeWave || h.At == afterWave
	whole, site := h.OfWholePlan(), h.Site()
	switch {
	case h.Wave != "" && !wave:
		return fmt.Sprintf("it names wave %s and runs at %s: a wave's hook is at BeforeWave or AfterWave", h.Wave, h.At)
	case whole && site.In != "" && site.In != v1alpha1.HookNamed:
		return fmt.Sprintf("at %s there is no %s cluster: a plan's run is of many; name a cluster with in: Named", h.At, site.In)
	case whole && site.Field != "" && site.Namespace == "":
		return fmt.Sprintf("at %s there is no application whose namespace its %s could take: give %s.namespace", h.At, site.Object, site.Field)
	case whole && h.Weights != nil && (h.Weights.Active != nil || h.Weights.Target != nil):
		return fmt.Sprintf("at %s there is no active cluster and no target: a plan's run is of many; give weights.clusters", h.At)
	}
	return ""
}

// JobPlace is where a hook's Job or workload may have to run.
type JobPlace struct{ Cluster, Namespace string }

// mostPlaces bounds the places of one hook that are looked at.
const mostPlaces = 64

// JobPlaces of a hook of a plan: those of every application that it concerns, in
// every cluster that holds a copy of its data. The first of them, if they are many.
func JobPlaces(s *Snapshot, plan *v1alpha1.RecoveryPlan, h *v1alpha1.PlanHook) []JobPlace {
	book, no := read(plan)
	if no != nil || h.Site().In == "" || hookFault(h) != "" {
		return nil
	}
	found := map[JobPlace]bool{}
	concerned := matcher{}
	if h.Applications != nil {
		concerned, _ = newMatcher(*h.Applications) // hookFault has read it
	}
	for _, app := range s.Applications {
		if !book.applications.selects(app) || !concerned.selects(app) {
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
		for _, d := range s.datasetsOf(app) {
			for _, m := range d.Spec.Members {
				found[JobPlace{m.Cluster, p.Namespace}] = true
			}
		}
	}
	places := make([]JobPlace, 0, len(found))
	for p := range found {
		places = append(places, p)
	}
	slices.SortFunc(places, func(a, b JobPlace) int {
		return strings.Compare(a.Cluster+"/"+a.Namespace, b.Cluster+"/"+b.Namespace)
	})
	return places[:min(len(places), mostPlaces)]
}
