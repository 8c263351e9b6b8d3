package protection

import (
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// beginWaiver suspends ZeroLoss once for each evacuation that takes replicas of the dataset away.
func (p *reconciler) beginWaiver() {
	run, waiver := p.StandbyWaivedBy(p.next), p.next.Status.StandbyWaiver
	if run == nil || p.next.Spec.Protection != v1alpha1.ZeroLoss || p.next.Status.Primary == "" {
		return
	}
	if waiver == nil || waiver.Run != run.Name || waiver.Since.Before(&run.CreationTimestamp) && !waiver.InEffect() {
		p.next.Status.StandbyWaiver = &v1alpha1.StandbyWaiver{Run: run.Name, Since: metav1.NewTime(p.Now)}
	}
}

// endWaiver restores ZeroLoss when the primary waits for standbys again, all of which work and are to stay.
func (p *reconciler) endWaiver() {
	st := &p.next.Status
	primary, running := p.primary()
	if !p.committed.Status.StandbyWaiver.InEffect() || !running || len(st.SyncTarget) == 0 {
		return
	}
	for _, name := range st.SyncTarget {
		if !snapshot.InSyncSet(p.next, name) || !(standbys{p, primary}).acknowledges(name) || !p.detection.Connected(name) || p.plannedAbsence(name) {
			return
		}
	}
	st.StandbyWaiver.Until = new(metav1.NewTime(p.Now))
}

// describeWaiver is the message of the condition Protected during a waiver.
func describeWaiver(w *v1alpha1.StandbyWaiver) string {
	return fmt.Sprintf("the primary commits without a standby since %s, because a region is evacuated (run %s). "+
		"ZeroLoss applies again as soon as a standby has caught up", w.Since.UTC().Format(time.RFC3339), w.Run)
}
