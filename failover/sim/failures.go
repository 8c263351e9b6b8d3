package sim

import (
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Bugs in the handling of failed databases and lost standbys.
const (
	firstOfFailures = lastOfRollouts + 1 + iota
	// FaultIgnored: the engine answers only the loss of a cluster.
	FaultIgnored
	// ThresholdIgnored: the shortest fault is a failure.
	ThresholdIgnored
	// GoneCountsAsGuarded: elapsed time fences a pod that is gone, whether or not it was guarded.
	GoneCountsAsGuarded
	// SilentGuardTrusted: a frozen guard counts as it last reported, although its database answers.
	SilentGuardTrusted
	// StandbyNeverReplaced: no member stands in.
	StandbyNeverReplaced
	// StandInAlwaysOptional: writes continue on one replica when any stand-in fails.
	StandInAlwaysOptional
	// OutstandingProofIgnored: a silent guard counts as stopped as soon as its agent knows the new epoch.
	OutstandingProofIgnored
	lastOfFailures
)

var failureBugNames = [...]string{"FaultIgnored", "ThresholdIgnored", "GoneCountsAsGuarded", "SilentGuardTrusted",
	"StandbyNeverReplaced", "StandInAlwaysOptional",
	"OutstandingProofIgnored"}

// resumeWithin is how soon after a single failure writes must be acknowledged again. It covers the
// longest default threshold, a lease, and the slowest modelled promotion.
const resumeWithin = 35 * time.Second

// siteFault is a fault of one database in a cluster that works.
type siteFault struct {
	reason v1alpha1.FaultReason
	since  time.Duration
	// broken: the database cannot run. detached: the guard and the agent do not reach each other.
	// frozen: the guard stands still, and its database does not.
	broken, detached, frozen bool
	// isolated: a detached guard gets no proof by any way.
	isolated bool
}

// scheduleFailure breaks one component. In half of the schedules that is all that happens, and
// writes must resume while it is broken (I11). In the others, more faults and orders follow.
func (w *world) scheduleFailure() {
	at, alone := w.between(faultsFrom+2*time.Second, 15*time.Second), w.chance(0.5)
	if w.quorums() {
		at += 8 * time.Second // a quorum takes that long to form
	}
	w.after(at, func() {
		d := w.first().dataset.Status
		pair := d.Synchronous()
		if len(pair) < 2 {
			return
		}
		primary, standby := w.lanes[0].sites[siteOf(d.Primary)], w.lanes[0].sites[siteOf(pair[1])]
		survivable, harmless := w.failOne(primary, standby, alone)
		if alone && harmless && !primary.failed && len(primary.db.alternates) > 0 {
			w.lanes[0].check.withoutPause(standby.name())
		}
		// A ZeroLoss dataset that declares two standbys waits for both, and one that demands two
		// replicas may wait for a clone after a failover.
		spec := w.first().dataset.Spec
		survivable = survivable && (spec.Protection != v1alpha1.ZeroLoss || spec.Members[2].Link == v1alpha1.LinkAsynchronous) &&
			(harmless || spec.MinimumReplicas < 2)
		if alone {
			w.after(resumeWithin, func() { w.lanes[0].check.survived(d.Epoch, survivable, harmless) })
		}
	})
	for i := 0; !alone && i <= w.rng.IntN(3); i++ {
		w.after(at+w.between(0, 25*time.Second), []func(){w.fault, w.fault, w.switchover, w.breakAny}[w.rng.IntN(4)])
	}
	// The component stays broken until I11 is checked, or a failback's pause would count as an outage.
	w.healed = max(healAt, w.now+at+resumeWithin+time.Millisecond)
	w.allowForClones()
	w.after(w.healed-w.now, func() {
		w.heal()
		for _, s := range w.lanes[0].sites {
			s.repair()
		}
	})
}

// failOne reports whether writes must continue despite the fault, and whether no role may move.
func (w *world) failOne(primary, standby *site, alone bool) (survivable, harmless bool) {
	switch kind := w.rng.IntN(9); {
	case kind == 0:
		primary.fail(siteFault{reason: []v1alpha1.FaultReason{v1alpha1.FaultCannotStart, v1alpha1.FaultUnresponsive, v1alpha1.FaultDiskFull}[w.rng.IntN(3)],
			broken: true})
	case kind == 1:
		primary.fail(siteFault{reason: v1alpha1.FaultPodMissing, broken: true, detached: true})
		return primary.guarded, false
	case kind == 2: // the node is cut off from the agent, and the primary goes on writing
		primary.fail(siteFault{reason: v1alpha1.FaultUnreachable, detached: true, isolated: w.now%2 == 0})
		return primary.guarded, false
	case kind == 3:
		primary.fail(siteFault{reason: v1alpha1.FaultPodMissing, broken: true, detached: true})
		w.after(w.between(time.Second, 12*time.Second), primary.repair)
		return true, true
	case kind == 4 && alone: // with a second fault, the hub may never learn that the guard is frozen
		primary.fail(siteFault{frozen: true, detached: true})
		w.after(w.between(0, 10*time.Second), func() { w.order(primary.name()) })
		return false, false
	case kind == 5:
		standby.fail(siteFault{reason: v1alpha1.FaultCannotStart, broken: true})
		return true, true
	case kind == 6:
		w.trace("FAULT the link between %s and %s is cut", primary.name(), standby.name())
		w.setCut(primary.id, standby.id, true)
		return true, true
	default:
		w.trace("FAULT %s loses power", standby.name())
		w.powerOff(standby.id)
		return true, true
	}
	return true, false
}

// breakAny stops one database for a while, whatever its role.
func (w *world) breakAny() {
	if s := w.lanes[0].sites[w.rng.IntN(centers)]; s.fault == (siteFault{}) {
		s.fail(siteFault{reason: v1alpha1.FaultCannotStart, broken: true})
		w.after(w.between(time.Second, 10*time.Second), s.repair)
	}
}

func (s *site) fail(f siteFault) {
	s.w.trace("FAULT the database of %s: %+v", s.name(), f)
	f.since = s.w.now
	if s.fault, s.failed = f, true; f.broken {
		s.db.stop()
	}
}

func (s *site) repair() { s.fault = siteFault{} }

// hinders is true for a command that the fault keeps the agent from carrying out.
func (f siteFault) hinders(verb failover.Verb) bool {
	return verb != failover.VerbWithhold && (f.detached || f.broken && verb != failover.VerbFence)
}

// distort turns the observation of a working site into what its agent reports with the fault.
func (s *site) distort(o failover.Observed) failover.Observed {
	f := s.fault
	if f.detached {
		o = failover.Observed{Role: v1alpha1.RoleNone, State: v1alpha1.StateUnknown, Guarded: v1alpha1.GuardUnknown}
	}
	if f.frozen || f.reason == v1alpha1.FaultUnreachable && s.w.now-f.since < 5*time.Second {
		o.Guarded, o.GuardSilent = v1alpha1.Unguarded, s.guarded
	}
	if f.reason != "" {
		o.Fault = failover.Fault{Reason: f.reason, Lasted: s.w.now - f.since, Epoch: s.role.epoch, ShortLease: s.w.opt.Fast}
	}
	return o
}

// survived checks a fleet in which one component has failed at an epoch: I11.
func (c *checker) survived(epoch int64, survivable, harmless bool) {
	c.result.Survived = survivable
	if d := c.unit().dataset.Status; harmless && d.Epoch != epoch {
		c.violate("I11", "the role has moved to %s, although the primary had not failed", d.Primary)
	}
	if survivable && c.w.now-c.lastAck > 3*time.Second {
		c.violate("I11", "one component has failed, and no write was acknowledged since %.3fs", c.lastAck.Seconds())
	}
}

// blindToFailures plants a bug in what the engine sees of faults and stand-ins.
func (b Bug) blindToFailures(s *failover.Snapshot) {
	if b < firstOfFailures || b > lastOfFailures {
		return
	}
	d := s.Datasets[0].DeepCopy()
	s.Datasets[0] = d
	switch {
	case b == StandbyNeverReplaced:
		d.Spec.StandIn = v1alpha1.StandInNever
	case b == StandInAlwaysOptional && d.Status.Replacement != nil:
		d.Status.Replacement.Optional, d.Status.StandbyRequired = true, false
	}
	for i := range d.Status.Members {
		d.Status.Members[i].LastGuarded = d.Status.Members[i].LastGuarded || b == GoneCountsAsGuarded && d.Status.Phase == v1alpha1.DatasetFencing
	}
	for c, o := range s.Observed {
		switch {
		case b == FaultIgnored:
			o.Fault = failover.Fault{}
		case b == ThresholdIgnored:
			o.Fault.Lasted = time.Hour
		case b == SilentGuardTrusted && o.GuardSilent:
			o.Guarded = v1alpha1.Guarded
		}
		s.Observed[c] = o
	}
}
