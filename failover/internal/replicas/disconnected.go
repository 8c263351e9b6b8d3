package replicas

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// standbysDisconnected returns the fault of a running primary that all of its standbys have lost, for example
// because its address is unreachable. The primary's agent cannot see that, because it probes the pod directly.
//
// It takes two healthy standbys to blame the primary, and one of them must be able to take over without data
// loss. The fault counts only the time for which all replicas have run and all clusters have been connected.
func standbysDisconnected(s *snapshot.Snapshot, d *v1alpha1.Dataset) (snapshot.Fault, bool) {
	st := d.Status
	available := meta.FindStatusCondition(st.Conditions, v1alpha1.ConditionAvailable)
	if available == nil || available.Status != metav1.ConditionFalse || st.Phase != v1alpha1.DatasetSteady ||
		len(d.Spec.Members) < 3 || len(st.Synchronous()) < 2 || d.EffectiveProtection() != v1alpha1.ZeroLoss || !s.TraitsOf(d).StreamsLog {
		return snapshot.Fault{}, false
	}
	blocked := max(0, s.Now.Sub(available.LastTransitionTime.Time))
	lasted := blocked
	for _, m := range d.Spec.Members {
		o, fresh := snapshot.FreshObservation(s, d, m.Cluster)
		// A standby that still replays its own WAL has not tried to connect, so its FOLLOW has not failed.
		follow := s.Results[snapshot.CommandID(d, snapshot.ActionFollow, m.Cluster)]
		tried := follow.Outcome == snapshot.Failed && s.Uptime-follow.At < blocked
		disconnected := o.Role == v1alpha1.RoleReplica && o.State == v1alpha1.StateDetached && tried
		if m.Cluster == st.Primary {
			disconnected = o.Role == v1alpha1.RolePrimary && o.State == v1alpha1.StateRunning
		}
		if !fresh || !disconnected || o.Epoch != st.Epoch || o.Fault.Reason != "" {
			return snapshot.Fault{}, false
		}
		lasted = min(lasted, o.Runs, s.Fleet.Sightings[m.Cluster].Stable)
	}
	return snapshot.Fault{Reason: v1alpha1.FaultStandbysDisconnected, Lasted: lasted, Epoch: st.Epoch,
		Message: "commits are blocked, because no standby can replicate from the primary; check its address in spec.members"}, true
}
