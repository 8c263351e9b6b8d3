package sim

import (
	"slices"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// SwitchoverOpensAlone is a planted bug: the target of a switchover waits for no standby.
const SwitchoverOpensAlone = lastOfRTOs + 1

// replicated checks that a write under ZeroLoss has waited for another replica, unless an exception applies: I2.
func (c *checker) replicated(w write) {
	d := c.unit().dataset
	st := d.Status
	if st.Epoch != w.epoch || len(c.lane.sites[siteOf(st.Primary)].db.waits) > 0 {
		return
	}
	if c.synchronous[w.epoch] {
		c.violate("I2", "write %d of a ZeroLoss dataset is acknowledged on one replica", w.id)
	}
	if d.Spec.Protection == v1alpha1.ZeroLoss && st.Epoch > 1 && st.Phase == v1alpha1.DatasetSteady && !st.CommitsAlone.Ongoing() {
		c.violate("I2", "write %d is acknowledged on one replica, and the status does not report that", w.id)
	}
}

// noteSyncSet remembers the epochs in which a ZeroLoss primary must wait for a standby: those that a planned move has begun,
// those of a dataset that demands two replicas, and those in which a standby has joined the sync set.
func (c *checker) noteSyncSet(was v1alpha1.DatasetStatus, d *v1alpha1.Dataset) {
	st := d.Status
	c.result.StoodIn = c.result.StoodIn || slices.ContainsFunc(st.CurrentReplacement().StandIns, func(name string) bool {
		return slices.Contains(st.SyncSet, name)
	})
	if c.w.disaster.statement != nil || st.StandbyWaiver.InEffect() && c.w.said(st.StandbyWaiver.Run, "", st.StandbyWaiver.Approver, 0) {
		clear(c.synchronous)
		return
	}
	run := c.w.truth.runs[st.Run]
	planned := was.Phase != st.Phase && st.Phase == v1alpha1.DatasetPromoting && run != nil && run.Spec.Action.Planned()
	protected := st.Phase == v1alpha1.DatasetSteady && len(st.SyncSet) > 1
	if d.Spec.Protection == v1alpha1.ZeroLoss && (planned || protected || d.Spec.MinimumReplicas == 2 && st.Epoch > 1) {
		c.synchronous[st.Epoch] = true
	}
}

// blindToStandbys plants a bug in what the engine sees of a switchover's standby.
func (b Bug) blindToStandbys(s *failover.Snapshot) {
	if b == SwitchoverOpensAlone && s.Datasets[0].Status.CatchUp != nil {
		d := s.Datasets[0].DeepCopy()
		d.Status.StandbyRequired, d.Status.FirstStandby = false, nil
		s.Datasets[0] = d
	}
}
