package replicas

import (
	"fmt"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// WhyUncheckedAfterCrash explains why the guard of a crashed replica would refuse a promotion, or is empty.
func WhyUncheckedAfterCrash(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) string {
	if problem := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}].FailedCheck(traits.CrashRecoveryCheck); problem != "" {
		return fmt.Sprintf("the replica of dataset %s in cluster %s has not passed the check %s (%s)", snapshot.Key(d), cluster, traits.CrashRecoveryCheck, problem)
	}
	return ""
}
