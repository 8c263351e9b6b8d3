package replicas

import (
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DiskSlowerThan is true if durable writes to a replica's volume usually take longer than millis.
func DiskSlowerThan(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string, millis int32) bool {
	o, fresh := snapshot.FreshObservation(s, d, cluster)
	return fresh && o.WriteLatency > time.Duration(millis)*time.Millisecond
}
