package effector

import (
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestTheAccountNamesAProofUntilItHasRunOut(t *testing.T) {
	k, s, now := key{"pay", "ledger-db"}, newGrants(), time.Now()
	grant := func(epoch int64, role agentv1.Role) {
		s.update(&agentv1.Grant{Incarnation: 1, Revision: epoch, Roles: []*agentv1.RoleGrant{
			{Dataset: &agentv1.DatasetKey{Namespace: k.namespace, Name: k.name}, Epoch: epoch, Role: role}}}, now.Add(5*time.Second))
	}
	grant(1, agentv1.Role_ROLE_PRIMARY)
	proof := s.proof(k, now)
	if !s.issue(recipient{key: k}, proof, now) || len(s.proofReport(now).GetOutstanding()) > 0 {
		t.Fatalf("the proof of a present role is refused or outstanding: %v", s.proofReport(now))
	}
	grant(2, agentv1.Role_ROLE_REPLICA)
	if s.issue(recipient{key: k}, proof, now) {
		t.Error("a proof that was made before the new epoch is sent after it")
	}
	// The guard's clock may be slow, and this one fast.
	if a := s.proofReport(now.Add(5100 * time.Millisecond)); a.GetRevision() != 2 || len(a.GetOutstanding()) != 1 {
		t.Errorf("while the proof may be valid, the account is %v", a)
	}
	stopped := &agentv1.GuardStatus{Mode: agentv1.DatabaseMode_DATABASE_MODE_STOPPED, Epoch: 2, HeldEpoch: 1}
	s.invalidate(recipient{k, &guardSession{}}, stopped)
	s.invalidate(recipient{key: k}, &agentv1.GuardStatus{Mode: agentv1.DatabaseMode_DATABASE_MODE_PRIMARY, Epoch: 2, HeldEpoch: 1})
	if len(s.proofReport(now).GetOutstanding()) != 1 {
		t.Error("another session, or a guard whose primary still runs, has ended the proof")
	}
	if a := s.proofReport(now.Add(5300 * time.Millisecond)); len(a.GetOutstanding()) > 0 {
		t.Errorf("after the proof has run out, the account is %v", a)
	}
}

func TestAGuardThatHasStoppedAtANewerEpochEndsItsProofs(t *testing.T) {
	to, s, now := recipient{key: key{"pay", "ledger-db"}}, newGrants(), time.Now()
	s.issued.proofs.Gave(to, 1, 0, 5*time.Second)
	s.invalidate(to, &agentv1.GuardStatus{Mode: agentv1.DatabaseMode_DATABASE_MODE_STOPPED, Epoch: 2, HeldEpoch: 1})
	if a := s.proofReport(now); len(a.GetOutstanding()) > 0 {
		t.Errorf("the account is %v", a)
	}
}

func TestAnOlderGuardRulesOutAShortLease(t *testing.T) {
	l := newGuardSessions(nil)
	l.add(key{"pay", "new"}, &guardSession{request: &agentv1.ProofRequest{Seq: 1, FollowsPace: true}})
	if !l.allFollowPace() {
		t.Error("a guard that follows a pace rules out a short lease")
	}
	if l.add(key{"pay", "old"}, &guardSession{request: &agentv1.ProofRequest{Seq: 1}}); l.allFollowPace() {
		t.Error("a guard that asks once a second would get a short lease")
	}
}
