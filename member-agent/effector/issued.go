package effector

import (
	"crypto/rand"
	"time"

	"tripod.dev/tripod/failover/lease"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// issued records the proofs that this process has issued. The grants' lock protects it, so that no proof
// is issued from an older grant than a report names.
type issued struct {
	process string
	origin  time.Time
	proofs  *lease.Issued[recipient]
}

// recipient is one session of a dataset's guard. Another session may be another process.
type recipient struct {
	key
	session *guardSession
}

func newIssued() issued {
	return issued{process: rand.Text(), origin: time.Now(), proofs: lease.NewIssued[recipient](lease.LAN())}
}

// issue records a proof that is about to answer a request which arrived at received. It returns false if
// the proof must not be sent, because a newer grant has ended its role.
func (s *grants) issue(to recipient, p *agentv1.Proof, received time.Time) bool {
	role := p.GetRole()
	if role.GetRole() != agentv1.Role_ROLE_PRIMARY {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.namesLocked(to, role.GetEpoch()) {
		return false
	}
	s.issued.proofs.Gave(to, role.GetEpoch(), received.Sub(s.issued.origin), time.Duration(p.GetRemainingMillis())*time.Millisecond)
	return true
}

// namesLocked reports whether the newest grant has a dataset at an epoch. A primary loses its role only
// with the epoch.
func (s *grants) namesLocked(to recipient, epoch int64) bool {
	role := s.byKey[to.key]
	return role != nil && role.GetEpoch() == epoch
}

// invalidate invalidates a session's proofs of earlier epochs if its guard reports that it has stopped. That
// holds even if the guard cannot store the epoch, because it also keeps proofs in memory.
func (s *grants) invalidate(to recipient, status *agentv1.GuardStatus) {
	if status.GetMode() != agentv1.DatabaseMode_DATABASE_MODE_STOPPED || status.GetHeldEpoch() == status.GetEpoch() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.issued.proofs.Void(to, status.GetEpoch())
}

// proofReport reports which proofs of ended roles may still be valid.
func (s *grants) proofReport(now time.Time) *agentv1.ProofAccount {
	s.mu.Lock()
	defer s.mu.Unlock()
	account := &agentv1.ProofAccount{Process: s.issued.process}
	if !s.recalled {
		account.Incarnation, account.Revision = s.latest.GetIncarnation(), s.latest.GetRevision()
	}
	for _, k := range s.issued.proofs.Outstanding(s.namesLocked, now.Sub(s.issued.origin)) {
		account.Outstanding = append(account.Outstanding, &agentv1.DatasetKey{Namespace: k.namespace, Name: k.name})
	}
	return account
}

// DescribeGuards adds the state of the guards to a heartbeat. Active and passive agent replicas both
// report it.
func (e *Effector) DescribeGuards(beat *agentv1.Heartbeat) {
	beat.Proofs, beat.ShortLease = e.grants.proofReport(time.Now()), e.guards.allFollowPace()
}

// allFollowPace is true unless a connected guard is too old for a short lease.
func (l *guardSessions) allFollowPace() bool {
	for _, n := range l.all() {
		if request := n.lastRequest(); request != nil && !request.GetFollowsPace() {
			return false
		}
	}
	return true
}
