package replicas

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// OnlyLosslessTarget is true while a cluster is in every sync set, and no standby in service is.
// A failover to it then needs no approval, because the maintenance has not released the cluster.
func OnlyLosslessTarget(s *snapshot.Snapshot, datasets []*v1alpha1.Dataset, cluster string) bool {
	return !slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool {
		return !snapshot.Synchronous(d, cluster) || slices.ContainsFunc(d.Status.Synchronous(), func(other string) bool {
			return other != d.Status.Primary && !s.UnderMaintenance(other)
		})
	})
}

// MayBeAwaited is true for a member that the hub may choose for a primary to wait for.
func MayBeAwaited(s *snapshot.Snapshot, d *v1alpha1.Dataset, m v1alpha1.DatasetMember) bool {
	c, _ := s.Fleet.Cluster(m.Cluster)
	refused := m.Link == v1alpha1.LinkAsynchronous && d.Spec.StandIn == v1alpha1.StandInNever
	return !refused && !c.AvoidedAsStandby() && !Recloning(d, m.Cluster) && contentDifference(d, m.Cluster) == nil
}

// DescribeCommitsAlone describes for how long the primary has committed without a standby in this epoch, or is empty.
func DescribeCommitsAlone(d *v1alpha1.Dataset, now time.Time) string {
	alone := d.Status.CommitsAlone
	if alone == nil || !alone.Ongoing() && alone.Epoch != d.Status.Epoch {
		return ""
	}
	until, end := now, "no standby has caught up yet"
	if !alone.Ongoing() {
		until, end = alone.Until.Time, "then a standby had caught up"
	}
	if alone.EarlierSeconds > 0 {
		end += fmt.Sprintf(". Earlier in this epoch it did so for %v", time.Duration(alone.EarlierSeconds)*time.Second)
	}
	return fmt.Sprintf("the primary committed without a standby for %v from %s, and %s",
		until.Sub(alone.Since.Time).Round(time.Second), alone.Since.UTC().Format(time.RFC3339), end)
}
