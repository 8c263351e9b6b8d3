package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ReasonPlanNames ends an order whose plan names something that does not exist.
const ReasonPlanNames = "PlanNames"

// misordered refuses a new order whose plan is missing or misspelt, or that bypasses a mandatory one.
// A failover goes on past a misspelt name: a team that deletes its application must not cost the others their recovery.
func (c *Case) misordered() *obstacle {
	run := c.was.Run
	if app := c.was.App; app != nil && untouched(run) && c.bypassesPlan(app) != nil {
		return c.bypassesPlan(app)
	}
	if run.Spec.Plan == "" || run.Spec.Requester == "" || c.ofWaves() || !untouched(run) || c.rank().changed(run) {
		return nil
	}
	if _, no := c.planning().runbookOf(run); no != nil {
		return &obstacle{ends, no.reason, no.message + ": nothing was changed"}
	}
	if faults := c.inspect().misspelt(c.planning().planOf(run)); len(faults) > 0 && run.Spec.Action != v1alpha1.ActionFailover {
		return &obstacle{ends, ReasonPlanNames, fmt.Sprintf("%s: nothing was changed. An operator mends that with: kubectl edit recoveryplan %s", some(faults), run.Spec.Plan)}
	}
	return nil
}

// ofWaves is true for the run of an application that a plan's run has made.
func (c *Case) ofWaves() bool { return c.was.Run.Spec.Parent != "" && !c.was.Run.Spec.ForPlan() }

// tellMisspelt names in a completed run the names that it has gone past.
func (x *step) tellMisspelt() {
	if x.ofWaves() {
		return
	}
	if faults := x.inspect().misspelt(x.planning().currentPlan(x.was.Run)); len(faults) > 0 {
		x.status().Message = strings.TrimPrefix(x.status().Message+"; "+some(faults), "; ")
	}
}

// selectors are those of a plan, each with its place in the plan.
func selectors(plan *v1alpha1.RecoveryPlan, visit func(where string, s *v1alpha1.ApplicationSelector)) {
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

// misspelt lists the names in a plan, which may be nil, that stand for nothing.
func (s inspector) misspelt(plan *v1alpha1.RecoveryPlan) []string {
	book, no := read(plan)
	if plan == nil || no != nil {
		return nil
	}
	faults := s.unknownApplications(plan, book)
	for i := range plan.Spec.Hooks {
		if fault := s.unknownName(plan, book, &plan.Spec.Hooks[i]); fault != "" {
			faults = append(faults, "hook "+plan.Spec.Hooks[i].Name+": "+fault)
		}
	}
	return faults
}

func (s inspector) unknownApplications(plan *v1alpha1.RecoveryPlan, book runbook) (faults []string) {
	selectors(plan, func(where string, selector *v1alpha1.ApplicationSelector) {
		for _, ref := range selector.Names {
			switch app := s.application(applicationKey(ref)); {
			case app == nil:
				faults = append(faults, fmt.Sprintf("%s names application %s, which does not exist", where, applicationKey(ref)))
			case !book.applications.selects(app):
				faults = append(faults, fmt.Sprintf("%s names application %s, which the plan does not select", where, key(app)))
			}
		}
	})
	return faults
}

// unknownName is the first wave, cluster, service or plan of a hook that does not exist, or empty.
func (s inspector) unknownName(plan *v1alpha1.RecoveryPlan, book runbook, h *v1alpha1.PlanHook) string {
	switch _, known := s.Fleet.Cluster(h.Site().Cluster); {
	case h.Wave != "" && !slices.ContainsFunc(book.waves, func(w v1alpha1.RunWave) bool { return w.Name == h.Wave }):
		return "it would never run: the plan has no wave " + h.Wave
	case h.Site().Cluster != "" && !known:
		return "the fleet has no cluster " + h.Site().Cluster
	case h.Plan != nil:
		return s.uncallable(h.Plan.Name, []string{plan.Name}, map[string]bool{})
	case h.Weights != nil:
		for _, app := range s.Applications {
			if book.applications.selects(app) && concerns(h, app) {
				if fault := s.unweighable(h.Weights, app.Namespace); fault != "" {
					return fault
				}
			}
		}
	}
	return ""
}

func (s inspector) unweighable(h *v1alpha1.WeightsHook, namespace string) string {
	name := types.NamespacedName{Namespace: cmp.Or(h.Namespace, namespace), Name: h.Service}
	g := s.indexed().services[name]
	if g == nil {
		return fmt.Sprintf("GlobalService %s does not exist", name)
	}
	for _, cluster := range sortedKeys(h.Clusters) {
		if !slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Cluster == cluster }) {
			return fmt.Sprintf("GlobalService %s has no endpoint in cluster %s", name, cluster)
		}
	}
	return ""
}

// uncallable follows the calls from a plan on. sound are the plans that were followed to their end.
func (s inspector) uncallable(name string, callers []string, sound map[string]bool) string {
	i := slices.IndexFunc(s.Plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Name == name })
	switch {
	case i < 0:
		return "plan " + name + " does not exist"
	case slices.Contains(callers, name):
		return "plans call each other in a circle: " + strings.Join(append(callers, name), " -> ")
	case sound[name]:
		return ""
	}
	book, _ := read(s.Plans[i])
	fault := some(s.unknownApplications(s.Plans[i], book))
	for _, h := range s.Plans[i].Spec.Hooks {
		if h.Plan != nil && fault == "" {
			fault = s.uncallable(h.Plan.Name, append(callers, name), sound)
		}
	}
	sound[name] = fault == ""
	return fault
}

// names fails for an application's name that selects nobody, and warns of labels that do.
func (s inspector) names(plan *v1alpha1.RecoveryPlan, book runbook, apps []*v1alpha1.Application) v1alpha1.PreflightCheck {
	c := check("Names", "")
	if faults := s.unknownApplications(plan, book); len(faults) > 0 {
		fail(&c, some(faults)+". An operator mends that with: kubectl edit recoveryplan "+plan.Name)
		return c
	}
	var empty []string
	selectors(plan, func(where string, selector *v1alpha1.ApplicationSelector) {
		if m, err := newMatcher(*selector); err == nil && !slices.ContainsFunc(apps, m.selects) {
			empty = append(empty, where+" selects no application")
		}
	})
	if len(empty) > 0 {
		c.Result, c.Message = v1alpha1.PreflightWarning, some(empty)
	}
	return c
}

// overlap fails for an automatic plan whose application another automatic plan takes first.
func (s inspector) overlap(plan *v1alpha1.RecoveryPlan, apps []*v1alpha1.Application) v1alpha1.PreflightCheck {
	c := check("Overlap", "")
	for _, app := range apps {
		if first := s.planning().automaticPlan(app); plan.Spec.Use == v1alpha1.PlanAutomatic && first != nil && first.Name != plan.Name {
			fail(&c, fmt.Sprintf("the loss of %s is answered by plan %s, not by this one: take the application out of one plan, or give one use: Ordered", key(app), first.Name))
			break
		}
	}
	return c
}
