package protection

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// asFirstStandby returns the record of a first standby that has not joined the sync set, or nil.
func (p *reconciler) asFirstStandby(name string) *v1alpha1.FirstStandby {
	if f := p.committed.Status.FirstStandby; f != nil && f.Epoch == p.committed.Status.Epoch && f.Cluster == name {
		return f
	}
	return nil
}

// trackFirstStandby records the new primary's first reported position, and removes the record when the
// standby has joined the sync set or left the target.
func (p *reconciler) trackFirstStandby(primary snapshot.Observed) {
	st := &p.next.Status
	switch f := st.FirstStandby; {
	case f == nil:
	case f.Epoch != st.Epoch || snapshot.InSyncSet(p.committed, f.Cluster) || !p.awaited(f.Cluster):
		st.FirstStandby = nil
	case f.Since == nil:
		f.Since, f.PositionBytes = new(metav1.NewMicroTime(p.Now)), primary.PositionBytes
	}
}

// restartAllowance is how many times longer a first standby may take to connect if it has to restart.
const restartAllowance = 5

// attaching is true while a first standby still has time to connect to the new primary.
func (p *reconciler) attaching(name string) bool {
	f, timeout := p.asFirstStandby(name), p.Config.Fresh
	if f == nil {
		return false
	}
	if f.Since == nil {
		return true
	}
	if _, faulty := replicas.CurrentFault(p.Snapshot, p.committed, name); faulty || p.detection.Unreachable(name) {
		return false
	}
	if !p.TraitsOf(p.committed).QuickAttach {
		timeout *= restartAllowance
	}
	return p.Now.Sub(f.Since.Time).Abs() < timeout
}

// lacksEarlierWrites is true for a first standby that may not have the writes of earlier epochs yet.
// Every other standby proves that it has them before the primary reports that it waits for it.
func (p *reconciler) lacksEarlierWrites(name string, primary snapshot.Observed) bool {
	f := p.asFirstStandby(name)
	o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, name)
	return f != nil && (f.Since == nil || !ok || o.State != v1alpha1.StateStreaming || o.Timeline != primary.Timeline || o.PositionBytes < f.PositionBytes)
}
