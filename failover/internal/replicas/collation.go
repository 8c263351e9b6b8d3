package replicas

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Checks of the PostgreSQL driver. A replica fails checkCollation when its libraries sort text
// differently from those that built its indexes, and checkCollationPending until that is known.
const (
	CheckCollation        = "Collation"
	CheckCollationPending = "CollationPending"
)

// CollationMismatch explains why promoting a replica would corrupt its indexes, or is empty. A
// pending check is ignored, because it must not delay a failover.
func CollationMismatch(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) string {
	if problem := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}].FailedCheck(CheckCollation); problem != "" {
		return fmt.Sprintf("the replica in cluster %s has different collation versions from those recorded in dataset %s (%s)", cluster, snapshot.Key(d), problem)
	}
	return ""
}

// CollationHalt explains why a rollout must not restart more replicas with the new image, or is
// empty. An outdated replica does not halt the rollout, because its restart may be the fix.
func CollationHalt(s *snapshot.Snapshot, d *v1alpha1.Dataset) string {
	for _, m := range d.Spec.Members {
		o := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: m.Cluster}]
		if problem := o.FailedCheck(CheckCollation, CheckCollationPending); problem != "" && m.Cluster != d.Status.Primary && o.Outdated == "" {
			return fmt.Sprintf("The rolling restart is halted until the replica in cluster %s passes the collation check. That replica reports: %s", m.Cluster, problem)
		}
	}
	return ""
}
