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
		return fmt.Sprintf("safety rule maxLostFraction %s of plan %s is violated: %d of %d clusters are lost", rules.MaxLostFraction, plan.Name, lost, all)
	case len(active) < int(rules.MinActiveCenters):
		return fmt.Sprintf("safety rule minActiveCenters %d of plan %s is violated: only %d centers have a healthy cluster",
			rules.MinActiveCenters, plan.Name, len(active))
	case vantages < int(rules.MinVantageCenters):
		return fmt.Sprintf("safety rule minVantageCenters %d of plan %s is violated: hub members in only %d other centers are reporting",
			rules.MinVantageCenters, plan.Name, vantages)
	}
	return ""
}
