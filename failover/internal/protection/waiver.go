package protection

import (
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// requireStandby keeps a ZeroLoss primary that has had a standby in this epoch from ever committing alone.
func (p *reconciler) requireStandby() {
	st := &p.next.Status
	protected := st.Quorum != nil || len(st.SyncSet) > 1
	st.StandbyRequired = p.next.Spec.Protection == v1alpha1.ZeroLoss && p.TraitsOf(p.next).StreamsLog && (st.StandbyRequired || protected)
	if st.StandbyRequired && st.Replacement != nil {
		st.Replacement.Optional = false
	}
}

// beginWaiver suspends ZeroLoss once for each evacuation that takes replicas of the dataset away, and once for each approval.
func (p *reconciler) beginWaiver() {
	if p.next.Spec.Protection != v1alpha1.ZeroLoss || p.next.Status.Primary == "" {
		return
	}
	run, waiver := p.StandbyWaivedBy(p.next), p.next.Status.StandbyWaiver
	switch {
	case run != nil && (waiver == nil || waiver.Run != run.Name && waiver.Approver == "" ||
		waiver.Since.Before(&run.CreationTimestamp) && (waiver.Run != run.Name || !waiver.InEffect())):
		p.next.Status.StandbyWaiver = &v1alpha1.StandbyWaiver{Run: run.Name, Since: metav1.NewTime(p.Now)}
	case !waiver.InEffect():
		if by := p.waiverApprovers(); len(by) > 0 {
			p.next.Status.StandbyWaiver = &v1alpha1.StandbyWaiver{Run: p.next.WaiverSubject(), Approver: strings.Join(by, ", "), Since: metav1.NewTime(p.Now)}
		}
	}
}

// waiverApprovers returns who has approved a waiver since the last one ended.
func (p *reconciler) waiverApprovers() []string {
	if len(p.Approvals) == 0 {
		return nil
	}
	since := p.next.CreationTimestamp.Time
	if last := p.next.Status.StandbyWaiver; last != nil {
		since = last.Until.Truncate(time.Second).Add(time.Second) // both times are stored in whole seconds
	}
	if result := p.countApprovals(p.next.WaiverSubject(), since); result.Enough {
		return result.By
	}
	return nil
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

// trackCommitsAlone records the period in which acknowledged writes may be on one replica. A new dataset, whose
// standbys are still being cloned, has not been protected yet.
func (p *reconciler) trackCommitsAlone() {
	st := &p.next.Status
	switch expected := p.ExpectsStandby(p.next); {
	case st.Phase != v1alpha1.DatasetSteady:
	case st.CommitsAlone.Ongoing():
		if !expected || len(st.SyncSet) > 1 {
			st.CommitsAlone.Until = new(metav1.NewTime(p.Now))
		}
	case expected && len(st.SyncTarget) == 0 && (st.Epoch > 1 || st.StandbyWaiver.InEffect()):
		last := st.CommitsAlone
		st.CommitsAlone = &v1alpha1.CommitsAlone{Epoch: st.Epoch, Since: metav1.NewTime(p.Now)}
		if last != nil && last.Epoch == st.Epoch {
			st.CommitsAlone.EarlierSeconds = last.EarlierSeconds + snapshot.CeilSeconds(last.Until.Sub(last.Since.Time))
		}
	}
}

// describeWaiver is the message of the condition Protected during a waiver.
func describeWaiver(w *v1alpha1.StandbyWaiver) string {
	cause := fmt.Sprintf("a region is evacuated (run %s)", w.Run)
	if w.Approver != "" {
		cause = w.Approver + " has approved that"
	}
	return fmt.Sprintf("the primary commits without a standby since %s, because %s. ZeroLoss applies again as soon as a standby has caught up",
		w.Since.UTC().Format(time.RFC3339), cause)
}
