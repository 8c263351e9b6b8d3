package sim

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Bugs of rollouts.
const (
	firstOfRollouts = lastOfPeople + 1 + iota
	// NoStandIn: a rollout takes ZeroLoss for MaxAvailability.
	NoStandIn
	// MemoryNotAskedFor: a standby leaves the sync set while a replica still counts on it.
	MemoryNotAskedFor
	lastOfRollouts
)

// scheduleRollout outdates every copy, so that the rollout meets the schedule's faults.
func (w *world) scheduleRollout() {
	w.until += 90 * time.Second
	at := w.between(0, 10*time.Second)
	for _, s := range w.lanes[0].sites {
		w.after(at+w.between(0, 2*time.Second), func() { s.outdated = "a new pod template" })
	}
	w.after(w.until, w.lanes[0].check.rolled)
}

// restart replaces the pod of an outdated replica.
func (s *site) restart() failover.Result {
	db := &s.db
	if db.primary {
		return failover.Result{Outcome: failover.Refused, Message: "a primary"}
	}
	if s.outdated != "" && db.running {
		s.w.trace("%s restarts for %s", s.name(), s.outdated)
		s.outdated = ""
		db.stop() // FOLLOW starts the copy again
	}
	return failover.Result{Outcome: failover.Done}
}

// remember keeps a grant's sync set on a replica's volume.
func (s *site) remember(g grant) {
	if !s.db.primary && s.db.epoch == g.epoch && len(g.syncSet) > 0 {
		s.known = g
	}
}

func (s *site) knownSyncSet(epoch int64) []string {
	if s.known.epoch != epoch {
		return nil
	}
	return s.known.syncSet
}

// blindToRollout plants a bug in what a rollout sees.
func (b Bug) blindToRollout(s *failover.Snapshot) {
	d := s.Datasets[0].DeepCopy()
	if r := d.Status.Rollout; b == NoStandIn && r != nil && slices.Contains(d.Status.SyncSet, r.Restarting) {
		d.Spec.Protection, d.Spec.StandIn = v1alpha1.MaxAvailability, v1alpha1.StandInNever
		s.Datasets[0] = d
	}
	for c, o := range s.Observed {
		if b == MemoryNotAskedFor {
			o.KnownSyncSet, o.KnownSyncSetVersion = d.Status.LastingSyncSet(), d.Status.SyncSetVersion
			s.Observed[c] = o
		}
	}
}

// shrunk judges a smaller sync set under ZeroLoss: a standby stays in the set, and no
// replica counts on the standby that leaves.
func (c *checker) shrunk(before *v1alpha1.Dataset, b v1alpha1.DatasetStatus) {
	a := before.Status
	if before.EffectiveProtection() != v1alpha1.ZeroLoss || c.w.disaster.statement != nil || a.Epoch != b.Epoch || a.Phase != v1alpha1.DatasetSteady {
		return
	}
	for _, name := range a.SyncSet {
		if slices.Contains(b.SyncSet, name) {
			continue
		}
		if len(b.SyncSet) < 2 && b.Quorum == nil && c.synchronous[b.Epoch] {
			c.violate("I2", "%s leaves the sync set of a ZeroLoss dataset, and no standby is left in it", name)
		}
		for _, s := range c.lane.sites {
			if s.name() != name && slices.Contains(s.knownSyncSet(b.Epoch), name) {
				c.violate("I2", "%s leaves the sync set, and %s still counts on it", name, s.name())
			}
		}
	}
}

// rolled judges a healed fleet: no standby's turn lasts.
func (c *checker) rolled() {
	d := c.unit().dataset.Status
	if r := d.Rollout; r != nil && r.Epoch == d.Epoch && r.Restarting+r.StandIn != "" && !c.w.busy() {
		c.violate("liveness", "the rollout is still at %q with the stand-in %q at the end", r.Restarting, r.StandIn)
	}
	c.result.Rolled = !slices.ContainsFunc(c.lane.sites[:], func(s *site) bool { return s.outdated != "" })
}
