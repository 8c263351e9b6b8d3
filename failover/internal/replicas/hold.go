package replicas

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A hold damps flapping. A cluster that was lost, or that a failover has left, is on hold until it has been
// connected for the hold time. Meanwhile it receives no switchover, no failback and no repeated failover, so
// a flapping link moves a role at most once in each hold time. A planned move starts no hold, because its
// source has shown that it is healthy by shutting down cleanly.

// defaultHold applies to a dataset that belongs to no application.
const defaultHold = 600 * time.Second

func HoldTime(app *v1alpha1.Application) time.Duration {
	if app == nil {
		return defaultHold
	}
	return time.Duration(app.Spec.Failover.HoldSeconds) * time.Second
}

// MayIgnoreHold is true if a lossless failover may go to a cluster on hold: no operator has excluded the cluster, and
// none of the datasets has failed over within the hold time.
func MayIgnoreHold(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset, cluster string) bool {
	return whyExcluded(s, datasets, cluster) == "" && !slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool {
		return d.Status.LastFailoverAt != nil && s.Now.Sub(d.Status.LastFailoverAt.Time) < HoldTime(app)
	})
}

// whyExcluded explains an operator's hold or maintenance, or is empty.
func whyExcluded(s *snapshot.Snapshot, datasets []*v1alpha1.Dataset, cluster string) string {
	if c, ok := s.Fleet.Cluster(cluster); ok && c.Hold != "" {
		return fmt.Sprintf("an operator has excluded cluster %s from automatic failover (%s). To include it again: tripodctl hold %s --clear",
			cluster, c.Hold, cluster)
	}
	if s.UnderMaintenance(cluster) && !OnlyLosslessTarget(s, datasets, cluster) {
		return snapshot.MaintenanceHold(cluster)
	}
	return ""
}

// WhyHeld explains why a cluster should not take over the datasets now, or is empty.
func WhyHeld(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset, cluster string) string {
	if why := whyExcluded(s, datasets, cluster); why != "" {
		return why
	}
	for _, d := range datasets {
		ms := snapshot.MemberStatus(d, cluster)
		if ms == nil || ms.HeldSince == nil {
			continue
		}
		hold := HoldTime(app)
		return fmt.Sprintf("cluster %s is excluded from automatic failover until it has been stable for %v (at least %v from now)", cluster, hold,
			HoldRemaining(s, ms.HeldSince, cluster, hold).Round(time.Second))
	}
	return ""
}

// HoldRemaining is the minimum remaining time of a hold. Both clocks count: a new leader has seen
// every cluster only briefly, and a cluster that was connected during a failover has had no gap.
func HoldRemaining(s *snapshot.Snapshot, since *metav1.MicroTime, cluster string, hold time.Duration) time.Duration {
	return max(0, hold-s.Fleet.Sightings[cluster].Stable, hold-s.Now.Sub(since.Time))
}
