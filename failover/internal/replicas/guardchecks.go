package replicas

import (
	"fmt"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// WhyGuardRefuses explains why a replica's guard would refuse a promotion, or is empty.
func WhyGuardRefuses(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) string {
	for _, check := range []string{traits.CrashRecoveryCheck, traits.MissingTransactionsCheck} {
		if problem := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}].FailedCheck(check); problem != "" {
			return fmt.Sprintf("the replica of dataset %s in cluster %s has not passed the check %s (%s)", snapshot.Key(d), cluster, check, problem)
		}
	}
	return ""
}
