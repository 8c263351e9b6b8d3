package failover

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// unsafe says which safety rule of the plan forbids that a run goes on without a
// person, or is empty. The rules bind the engine alone: a person who orders a run
// has decided.
func (c *Case) unsafe() string {
	plan := c.planning().planOf(c.was.Run)
	if plan == nil || !c.unasked() {
		return ""
	}
	return c.planning().brokenRule(plan, c.was.Run.Spec.From.Center, func(cl Cluster) Class { return c.det.Classes[cl.Name] })
}

// vantages counts the centers but one in which a hub member reports.
func (s planner) vantages(but string) int {
	centers := map[string]bool{}
	for _, m := range s.Fleet.Members {
		if m.Reported <= s.Config.VantageAge && m.Center != but {
			centers[m.Center] = true
		}
	}
	return len(centers)
}

// brokenRule names a safety rule of a plan that the loss of a center breaks, or is empty.
func (s planner) brokenRule(plan *v1alpha1.RecoveryPlan, center string, class func(Cluster) Class) string {
	rules, lost, active := plan.Spec.Safety, 0, map[string]bool{}
	for _, c := range s.Fleet.Clusters {
		switch {
		case c.ExpectedDown:
		case class(c) == Lost:
			lost++
		case class(c) == Healthy:
			active[c.Center] = true
		}
	}
	vantages := s.vantages(center)
	all := len(s.Fleet.Clusters)
	most, bounded := rules.MaxLostFraction.Value()
	switch {
	case bounded && float64(lost) > most*float64(all):
		return fmt.Sprintf("safety rule maxLostFraction %s of plan %s: %d of %d clusters are lost", rules.MaxLostFraction, plan.Name, lost, all)
	case len(active) < int(rules.MinActiveCenters):
		return fmt.Sprintf("safety rule minActiveCenters %d of plan %s: %d centers have a healthy cluster", rules.MinActiveCenters, plan.Name, len(active))
	case vantages < int(rules.MinVantageCenters):
		return fmt.Sprintf("safety rule minVantageCenters %d of plan %s: hub members of %d other centers report", rules.MinVantageCenters, plan.Name, vantages)
	}
	return ""
}
