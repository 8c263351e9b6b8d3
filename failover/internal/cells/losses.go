package cells

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

// Reasons of the condition LossReconciled.
const (
	reasonWritesMayBeLost = "WritesMayBeLost"
	reasonLossReconciled  = "LossReconciled"
)

// Limits of the schema. Each cell has one entry, so only the entries of removed cells can fill the list.
const maxLosses, maxLossRuns = 256, 8

// reportLosses removes the losses that an operator has reconciled, records new ones, and sets the condition LossReconciled.
func (x *reconciler) reportLosses() {
	st, reconciled := &x.next.Status, strings.Split(x.committed.Annotations[v1alpha1.AnnotationReconciled], ",")
	st.Losses = slices.DeleteFunc(st.Losses, func(l v1alpha1.CellLoss) bool { return slices.Contains(reconciled, l.ID()) })
	for _, c := range x.cells {
		if c.declared != nil {
			c.recordLosses()
		}
	}
	st.Losses = st.Losses[max(0, len(st.Losses)-maxLosses):]

	condition := metav1.Condition{Type: v1alpha1.ConditionLossReconciled, Status: metav1.ConditionTrue, Reason: reasonLossReconciled,
		Message:            "an operator has confirmed that the data of the cells is reconciled",
		ObservedGeneration: x.committed.Generation, LastTransitionTime: metav1.NewTime(x.Now)}
	if len(st.Losses) > 0 {
		condition.Status, condition.Reason, condition.Message = metav1.ConditionFalse, reasonWritesMayBeLost, describeLosses(x.next)
	} else if meta.FindStatusCondition(st.Conditions, condition.Type) == nil {
		return
	}
	meta.SetStatusCondition(&st.Conditions, condition)
}

// recordLosses checks each of the cell's failovers once, in the order of their epochs.
func (c *cell) recordLosses() {
	d, byEpoch := c.declared, map[int64]*v1alpha1.CellLoss{}
	c.status.LossEpoch = min(c.status.LossEpoch, d.Status.Epoch) // A re-created Dataset counts its epochs from the start.
	for _, run := range c.Index().RunsOf[types.NamespacedName{Namespace: d.Namespace, Name: c.name}] {
		for _, rd := range run.Status.Datasets {
			if rd.Name != d.Name || rd.Epoch <= c.status.LossEpoch || rd.Epoch > d.Status.Epoch {
				continue
			}
			if at := fencedAt(run, rd); at.After(c.committed.CreationTimestamp.Time) && at.After(d.CreationTimestamp.Time) {
				byEpoch[rd.Epoch] = cmp.Or(byEpoch[rd.Epoch], c.lossIn(run, rd))
			}
		}
	}
	for _, epoch := range slices.Sorted(maps.Keys(byEpoch)) {
		c.status.LossEpoch = epoch
		if loss := byEpoch[epoch]; loss != nil {
			c.next.Status.Losses = addLoss(c.next.Status.Losses, *loss)
		}
	}
}

// fencedAt returns a time by which a run had fenced the old primary, or the zero time.
func fencedAt(run *v1alpha1.RecoveryRun, rd v1alpha1.RunDataset) time.Time {
	at := cmp.Or(run.Status.Timeline.FencedAt, run.Status.Timeline.PromotedAt) // A hub member can fail before it records the fence in the run.
	if run.Spec.Action == v1alpha1.ActionDrill || at == nil || rd.FenceProof == v1alpha1.FenceNone && !rd.Promoted {
		return time.Time{}
	}
	return at.Time
}

// lossIn returns nil if a run has kept every acknowledged write of the cell.
func (c *cell) lossIn(run *v1alpha1.RecoveryRun, rd v1alpha1.RunDataset) *v1alpha1.CellLoss {
	loss := &v1alpha1.CellLoss{Cell: c.name, Runs: []string{run.Name}, Slots: c.slotMap.OwnedBy(c.name).String(),
		Until: metav1.NewTime(fencedAt(run, rd).Truncate(time.Second).Add(time.Second)), FenceProof: rd.FenceProof}
	if rd.Unenforced != "" && run.Status.Timeline.ClosingAt == nil { // Some commits may not have waited for the standby.
		return loss
	}
	if !run.Status.MayHaveLost(c.declared, rd, c.DeclaredLost(rd.PreviousPrimary)) {
		return nil
	}
	loss.Since = c.lossStart(run.Status.Timeline, rd)
	return loss
}

// lossStart returns nil if the loss has no known bound.
func (c *cell) lossStart(timeline v1alpha1.RunTimeline, rd v1alpha1.RunDataset) *metav1.Time {
	if timeline.LastHeard == nil || rd.LossSeconds == nil || *rd.LossSeconds >= v1alpha1.UnknownLossSeconds {
		return nil
	}
	stoppedAt := timeline.LastHeard
	// A recovered hub does not know the last heartbeat, and the stated loss counts back from the time in the statement.
	if region := c.Index().RegionLoss; region != nil && c.DeclaredLost(rd.PreviousPrimary) && region.Spec.RegionLoss.StoppedAt.Before(stoppedAt) {
		stoppedAt = &region.Spec.RegionLoss.StoppedAt
	}
	return new(metav1.NewTime(stoppedAt.Add(-time.Duration(*rd.LossSeconds) * time.Second).Truncate(time.Second)))
}

// addLoss appends a loss, widened to cover and replace the earlier entry of its cell.
func addLoss(losses []v1alpha1.CellLoss, loss v1alpha1.CellLoss) []v1alpha1.CellLoss {
	i := slices.IndexFunc(losses, func(l v1alpha1.CellLoss) bool { return l.Cell == loss.Cell })
	if i < 0 {
		return append(losses, loss)
	}
	earlier := losses[i]
	loss.Runs = slices.Concat(earlier.Runs[max(0, len(earlier.Runs)+1-maxLossRuns):], loss.Runs)
	loss.Slots = slots.NewSet(slices.Concat(parse(earlier.Slots), parse(loss.Slots))...).String()
	if earlier.Since == nil || earlier.Since.Before(loss.Since) {
		loss.Since = earlier.Since
	}
	if !earlier.Until.Before(&loss.Until) { // The ID must change even if the clock was set back.
		loss.Until = metav1.NewTime(earlier.Until.Add(time.Second))
	}
	if earlier.FenceProof == v1alpha1.FenceAttested {
		loss.FenceProof = earlier.FenceProof
	}
	return append(slices.Delete(losses, i, i+1), loss)
}

func describeLosses(k *v1alpha1.KeySpace) string {
	var names []string
	caveat := ""
	for _, l := range k.Status.Losses {
		if names = append(names, l.Cell); l.FenceProof == v1alpha1.FenceAttested {
			caveat = " If the attestation that an old primary had stopped was false, its writes after the time window are also lost."
		}
	}
	return fmt.Sprintf("a failover may have lost acknowledged writes of these cells: %s. Other cells, the global cell and outside systems "+
		"may refer to transactions that no longer exist, delivered messages may be missing or be sent again, and sequence values may be issued again. "+
		"status.losses has the key slots and time windows.%s Reconcile the application's data, and then run `tripodctl cells reconciled %s`",
		strings.Join(names, ", "), caveat, snapshot.Key(k))
}
