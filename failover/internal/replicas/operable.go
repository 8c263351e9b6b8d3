package replicas

import (
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Operable is true if the hub can observe a replica and send commands to it. While a cluster's API server is
// down, that holds for the guarded databases on which a caretaker reports (docs/decisions/0059).
func Operable(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset, cluster string) bool {
	if det.Classes[cluster] != detection.Unobservable {
		return det.Classes[cluster] == detection.Healthy
	}
	o, fresh := snapshot.FreshObservation(s, d, cluster)
	return fresh && o.GuardPledges
}
