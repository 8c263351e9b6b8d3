package planning

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ReportingCenters counts the centers, except one, in which a hub member is reporting.
func ReportingCenters(s *snapshot.Snapshot, but string) int {
	centers := map[string]bool{}
	for _, m := range s.Fleet.Members {
		if m.Reported <= s.Config.VantageAge && m.Center != but {
			centers[m.Center] = true
		}
	}
	return len(centers)
}

// ViolatedRule names a safety rule of a plan that the loss of a center violates, or is empty.
func ViolatedRule(s *snapshot.Snapshot, plan *v1alpha1.RecoveryPlan, center string, class func(detection.Cluster) detection.Class) string {
	rules, lost, active := plan.Spec.Safety, 0, map[string]bool{}
	for _, c := range s.Fleet.Clusters {
		switch {
		case c.ExpectedDown:
		case class(c) == detection.Lost:
			lost++
		case class(c) == detection.Healthy:
			active[c.Center] = true
		}
	}
	vantages := ReportingCenters(s, center)
	all := len(s.Fleet.Clusters)
	most, bounded := rules.MaxLostFraction.Value()
	switch {
	case bounded && float64(lost) > most*float64(all):
		return fmt.Sprintf("losing %d of %d clusters exceeds the limit for an automatic failover (maxLostFraction is %s in plan %s)",
			lost, all, rules.MaxLostFraction, plan.Name)
	case len(active) < int(rules.MinActiveCenters):
		return fmt.Sprintf(
			"the outage leaves healthy clusters in only %d of the %d data centers that plan %s requires (safety rule minActiveCenters)",
			len(active), rules.MinActiveCenters, plan.Name)
	case vantages < int(rules.MinVantageCenters):
		return fmt.Sprintf("the hub can confirm the outage from only %d of the %d data centers that plan %s requires (safety rule minVantageCenters)",
			vantages, rules.MinVantageCenters, plan.Name)
	}
	return ""
}
