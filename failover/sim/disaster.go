package sim

import (
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Planted bugs that leave an operator without a way to get writes back, or that make a waiting run write.
const (
	firstOfDisasters = lastOfStorage + 1 + iota
	// AttestationNeedsWitnesses counts attestations only for a cluster that hub members in two centers report as lost.
	AttestationNeedsWitnesses
	// LostTargetHidden makes a run wait for its lost target without offering another one.
	LostTargetHidden
	// StandbyHintMissing does not tell the operator how a primary can continue without its standby.
	StandbyHintMissing
	// WaitingRunWrites makes a waiting run write its journal every second.
	WaitingRunWrites
	lastOfDisasters
)

var disasterBugNames = [...]string{"AttestationNeedsWitnesses", "LostTargetHidden", "StandbyHintMissing", "WaitingRunWrites"}

// disasterEnd is when writes must be back.
const disasterEnd = 300 * time.Second

// disaster is the state of a schedule whose faults never heal.
type disaster struct {
	// lost marks the centers that stay without power, and lostMembers the hub members that never start again.
	lost, lostMembers [centers]bool
	// struck is when the last of them failed, or 0.
	struck time.Duration
	// recovered is the only member of a recovered hub, or nil.
	recovered *member
	// statement is set when the hub carries out the statement that the north is lost.
	statement *v1alpha1.RegionLoss
	// runWritten is when the hub last wrote a run.
	runWritten time.Duration
}

// scheduleDisaster destroys one or two centers for good, often during a move or after other faults. It checks I18.
func (w *world) scheduleDisaster() {
	w.until, w.engine.Answer = disasterEnd, 5*time.Minute
	at, victims := w.between(16*time.Second, 30*time.Second), w.rng.Perm(centers)
	if w.chance(0.7) {
		victims = append(w.rng.Perm(2), 2) // the northern region
	}
	w.precedeDisaster(at)
	w.after(at, func() { w.destroy(victims[0]) })
	delay := []time.Duration{0, w.between(0, time.Second), w.between(5*time.Second, 8*time.Second), w.between(0, 20*time.Second)}[w.rng.IntN(4)]
	w.after(at+delay, func() {
		switch second := victims[1]; w.rng.IntN(8) {
		case 0:
		case 1:
			w.trace("FAULT the hub member of %s is destroyed", places[second])
			w.disaster.lostMembers[second] = true
			w.members[second].stop()
		default:
			w.destroy(second)
		}
		w.disaster.struck = w.now
		w.heal()
		w.after(w.between(5*time.Second, 15*time.Second), (&operator{w: w, breakAfter: w.rng.IntN(8)}).work)
	})
}

// precedeDisaster puts the dataset into the states in which a disaster can find it.
func (w *world) precedeDisaster(at time.Duration) {
	move := func() {
		if to := places[w.rng.IntN(centers)]; w.leader >= 0 && to != w.first().dataset.Status.Primary && !w.busy() {
			name := w.plan(v1alpha1.ActionSwitchover, to, 5)
			w.say(name, "", v1alpha1.DecisionApprove, "alice", nil)
		}
	}
	if w.chance(0.3) {
		w.after(faultsFrom, move)
	}
	if w.chance(0.4) {
		w.after(at-w.between(0, 2500*time.Millisecond), move)
	}
	if w.chance(0.3) {
		w.after(w.between(faultsFrom, at), w.fault)
	}
}

func (w *world) destroy(center int) {
	w.trace("FAULT %s is destroyed", places[center])
	w.disaster.lost[center], w.disaster.lostMembers[center] = true, true
	w.powerOff(center)
}

// survivingMember returns the only hub member that is left while the hub is not recovered, or nil.
func (w *world) survivingMember() *member {
	left := slices.DeleteFunc(slices.Clone(w.members[:]), func(m *member) bool { return w.disaster.lostMembers[m.id] })
	if len(left) != 1 || w.disaster.recovered != nil || !left[0].works() {
		return nil
	}
	return left[0]
}

// recoverHub restarts a member as a hub of one. The model assumes that it has received the whole log.
func (w *world) recoverHub(m *member) {
	w.trace("the operators recover the hub on %s", places[m.id])
	m.stop()
	m.start()
	w.disaster.recovered, w.result.HubRecovered = m, true
}

// writesAreBack is true if a write was acknowledged just now, and after the disaster.
func (w *world) writesAreBack() bool {
	last := w.lanes[0].check.lastAck
	return last > w.disaster.struck+w.lease.TTL && w.now-last < time.Second
}

// afterDisaster checks I18 at the end of a schedule.
func (c *checker) afterDisaster() {
	intact := slices.ContainsFunc(c.lane.sites[:], func(s *site) bool {
		return !c.w.disaster.lost[s.id] && s.db.formed && !s.db.partial && !s.db.diverged
	})
	d := c.unit().dataset.Status
	switch {
	case c.result.Survived:
		c.lost(c.lane.sites[siteOf(d.Primary)], "at the end")
	case intact:
		c.violate("I18", "writes are not back. The dataset is %s in %s, and the hub says: %q", d.Phase, d.Primary, c.w.messages())
	}
}

func (b Bug) blindToDisasters(s *failover.Snapshot) {
	if b == AttestationNeedsWitnesses && len(s.Fleet.Members) < s.Config.VantageCenters {
		s.Approvals = slices.DeleteFunc(slices.Clone(s.Approvals), func(a *v1alpha1.Approval) bool { return a.Spec.Step == v1alpha1.StepAttest })
	}
}

func (b Bug) twistForDisasters(m *member, e *failover.Effects) {
	switch b {
	case LostTargetHidden:
		e.Runs = slices.DeleteFunc(e.Runs, func(r *v1alpha1.RecoveryRun) bool {
			return r.Status.Phase == v1alpha1.RunPaused && r.Status.Reason == failover.ReasonTargetLost || strings.Contains(r.Status.Message, "--instead-of")
		})
	case StandbyHintMissing:
		e.Datasets = slices.DeleteFunc(e.Datasets, func(d *v1alpha1.Dataset) bool {
			return slices.ContainsFunc(d.Status.Conditions, func(c metav1.Condition) bool { return offeredWaiver.MatchString(c.Message) })
		})
	case WaitingRunWrites:
		for _, name := range sorted(m.state.runs) {
			if r := m.state.runs[name]; r.WaitsForPerson() && m.w.now-m.w.disaster.runWritten > time.Second {
				e.Runs = append(e.Runs, r)
			}
		}
	}
}
