package sim

import (
	"time"

	"tripod.dev/tripod/failover/lease"
)

// Bugs of the profile Fast.
const (
	firstOfStalls = SwitchoverOpensAlone + 1 + iota
	// ResumedWithoutProof: a guard resumes its primary as soon as any agent answers.
	ResumedWithoutProof
	// KilledWithTheLease: a guard kills its primary when the short lease ends.
	KilledWithTheLease
	// SuspectedWithTheLease: the hub declares a cluster lost when the short lease ends.
	SuspectedWithTheLease
)

// suspendOrResume is the guard's handling of a short lease (decision 0077). It is true if the primary needs nothing else.
func (s *site) suspendOrResume() bool {
	db, bug := &s.db, s.w.opt.Bug
	if !db.running || !db.primary || !s.guarded || !s.w.opt.Fast || bug == KilledWithTheLease {
		return false
	}
	if db.suspended && (s.proven(db.epoch) || bug == ResumedWithoutProof && s.guardNow() < s.guardTime()) {
		s.w.trace("guard of %s resumes the primary of epoch %d", s.name(), db.epoch)
		db.suspended = false
		s.w.result.Continued++
		s.lane.check.writing(s)
		return true
	}
	ownRole := s.proof.primary && s.proof.epoch == db.epoch && s.seenEpoch == db.epoch
	if s.proven(db.epoch) || !ownRole || s.guardNow() >= s.guardTime()+s.w.profile.Suspension() {
		return false
	}
	if !db.suspended {
		s.w.trace("guard of %s suspends the primary of epoch %d", s.name(), db.epoch)
		db.suspended = true
		s.lane.check.stopped(s)
	}
	return true
}

// scheduleStalls isolates a center or freezes a hub member for the longest tolerated time, every few seconds. The model has
// no TCP, so an isolation also includes the wait for a retransmission.
func (w *world) scheduleStalls() {
	const retransmission = 230 * time.Millisecond
	for at := 25 * time.Second; at < end-5*time.Second; at += w.between(3*time.Second, 6*time.Second) {
		i, freeze := w.rng.IntN(centers), w.chance(0.3)
		w.after(at, func() {
			if w.trace("FAULT %s stalls", places[i]); freeze {
				w.members[i].paused = true
				w.after(lease.FastStall, w.members[i].resume)
				return
			}
			w.setCut(i, -1, true)
			w.after(lease.FastStall+w.between(0, retransmission), func() { w.setCut(i, -1, false) })
		})
	}
}
