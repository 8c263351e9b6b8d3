package effector

import (
	"context"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// proof answers a guard's request with the rest of the lease or, for a primary that already holds its
// role, the rest of its pledges.
//
// Without a request only the lease counts, because the set of awaited standbys is valid only at the time
// of the request. The hub may promote a standby that was confirmed later without a further proof, but only
// after this answer has expired: the heartbeat that reported the standby renewed the lease after the guard
// asked.
//
// A recalled grant keeps a running database and starts none. If two people have attested that the machines
// are powered off, an agent that starts with them must not use pledges for a role that has moved.
func (e *Effector) proof(k key, request *agentv1.ProofRequest, now time.Time) *agentv1.Proof {
	p := e.grants.proof(k, now)
	role, grant, recalled := e.grants.primary(k)
	if role.GetFailsafe() == nil || request.GetHeldEpoch() != role.GetEpoch() || recalled && !request.GetRunning() {
		return p
	}
	kept := e.cfg.Pledges.Kept(role.GetDataset(), role.GetEpoch(), request.GetWaitsFor()).Milliseconds()
	if kept <= p.GetRemainingMillis() {
		return p
	}
	return &agentv1.Proof{RemainingMillis: kept, Incarnation: grant.GetIncarnation(), Revision: grant.GetRevision(), Role: role, Pace: grant.GetPace()}
}

// primary returns the primary role in the newest grant, even if the lease has expired, and the grant.
func (s *grants) primary(k key) (role *agentv1.RoleGrant, grant *agentv1.Grant, recalled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if role := s.byKey[k]; role.GetRole() == agentv1.Role_ROLE_PRIMARY {
		return role, s.latest, s.recalled
	}
	return nil, nil, false
}

// recall records the grant of the agent's previous process, before any other.
func (s *grants) recall(g *agentv1.Grant, now time.Time) {
	s.update(g, now)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recalled = true
}

// noPledges keeps nothing and promises nothing.
type noPledges struct{}

func (noPledges) Granted(*agentv1.Grant, time.Duration) {}
func (noPledges) Saw(*agentv1.DatasetKey, int64)        {}

func (noPledges) Kept(*agentv1.DatasetKey, int64, []string) time.Duration { return 0 }

func (noPledges) Yield(context.Context, uint64, *agentv1.DatasetKey, int64) error { return nil }

func (noPledges) Pledgers(*agentv1.DatasetKey) (needed, missing []string) { return nil, nil }
