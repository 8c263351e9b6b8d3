package replicas

import (
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ForeignEpoch returns the highest epoch that a replica has from the hub of an earlier incarnation and that conflicts with the
// committed one, or 0. That hub may have changed the primary without the surviving member. Such a replica refuses all commands.
func ForeignEpoch(s *snapshot.Snapshot, d *v1alpha1.Dataset) (epoch int64) {
	st := &d.Status
	if s.Incarnation < 2 || st.Phase != v1alpha1.DatasetSteady || st.Run != "" {
		return 0
	}
	for _, m := range d.Spec.Members {
		o, fresh := snapshot.FreshObservation(s, d, m.Cluster)
		if fresh && (o.Epoch > st.Epoch || m.Cluster != st.Primary && o.HeldEpoch >= st.Epoch) {
			epoch = max(epoch, o.Epoch, o.HeldEpoch)
		}
	}
	return epoch
}
