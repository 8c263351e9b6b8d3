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
		return fmt.Sprintf("too many clusters are down for an automatic failover: the safety rule maxLostFraction is %s in plan %s, but %d of %d clusters are lost",
			rules.MaxLostFraction, plan.Name, lost, all)
	case len(active) < int(rules.MinActiveCenters):
		return fmt.Sprintf(
			"an automatic failover requires healthy clusters in %d data centers (safety rule minActiveCenters of plan %s), but the hub sees them in only %d",
			rules.MinActiveCenters, plan.Name, len(active))
	case vantages < int(rules.MinVantageCenters):
		return fmt.Sprintf("an automatic failover requires hub members in %d other data centers to confirm the outage (safety rule minVantageCenters of plan "+
			"%s), but members in only %d are reporting",
			rules.MinVantageCenters, plan.Name, vantages)
	}
	return ""
}
