package effector

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// promotionGrace is how long a directive may substitute for a grant that names the new role.
const promotionGrace = 10 * time.Second

// grants holds the latest grant, from which proofs are made.
type grants struct {
	mu        sync.Mutex
	latest    *agentv1.Grant
	byKey     map[key]*agentv1.RoleGrant // of latest
	deadline  time.Time
	recalled  bool // latest is from the agent's previous process
	promotion map[key]promotion
	changed   chan struct{}
	issued    issued
}

// promotion is a committed PROMOTE that came before the next grant.
type promotion struct {
	role        *agentv1.RoleGrant
	incarnation uint64
	until       time.Time
}

func newGrants() *grants {
	return &grants{promotion: map[key]promotion{}, changed: make(chan struct{}), issued: newIssued()}
}

// update stores g unless it is older than the current grant, and reports whether it did.
func (s *grants) update(g *agentv1.Grant, deadline time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.latest; l != nil {
		older := g.GetIncarnation() < l.GetIncarnation() ||
			(g.GetIncarnation() == l.GetIncarnation() && g.GetRevision() < l.GetRevision())
		if older {
			return false
		}
		if g.GetIncarnation() == l.GetIncarnation() && g.GetRevision() == l.GetRevision() && deadline.Before(s.deadline) {
			return false
		}
	}
	s.latest, s.deadline, s.recalled = g, deadline, false
	s.byKey = make(map[key]*agentv1.RoleGrant, len(g.GetRoles()))
	for _, role := range g.GetRoles() {
		s.byKey[keyOf(role.GetDataset())] = role
	}
	s.notifyLocked()
	return true
}

func (s *grants) notifyLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// changes returns a channel that is closed at the next change.
func (s *grants) changes() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// alive reports whether the latest grant's lease is valid at now.
func (s *grants) alive(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.deadline)
}

// roles returns the last granted roles, even after the lease has expired, because they are still the
// latest committed state.
func (s *grants) roles() []*agentv1.RoleGrant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest.GetRoles()
}

// pace returns the times of the latest grant's short lease, or nil.
func (s *grants) pace() *agentv1.Pace {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest.GetPace()
}

// role returns a dataset's role in the latest grant, or nil.
func (s *grants) role(k key) *agentv1.RoleGrant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byKey[k]
}

// epoch returns a dataset's epoch in the latest grant, or 0.
func (s *grants) epoch(k key) int64 { return s.role(k).GetEpoch() }

// promote records a committed PROMOTE, which substitutes for the next grant.
func (s *grants) promote(k key, role *agentv1.RoleGrant, incarnation uint64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.promotion[k] = promotion{role, incarnation, now.Add(promotionGrace)}
	s.notifyLocked()
}

// proof returns a dataset's proof at now, for the grant's role.
//
// A directive to promote is also a committed decision, and arrives up to a tick before the grant that
// names the role. It may substitute for that grant only while the current grant names the dataset at the
// same incarnation and epoch. Then the lease was renewed before any later epoch was committed, and whoever commits one
// counts that renewal (docs/safety.md#the-lease, #promotion). So a delayed directive never uses a lease
// that was renewed after its epoch ended.
func (s *grants) proof(k key, now time.Time) *agentv1.Proof {
	s.mu.Lock()
	defer s.mu.Unlock()
	remaining := s.deadline.Sub(now)
	if s.latest == nil || remaining <= 0 {
		return nil
	}
	p := &agentv1.Proof{RemainingMillis: remaining.Milliseconds(), Incarnation: s.latest.GetIncarnation(),
		Revision: s.latest.GetRevision(), Pace: s.latest.GetPace()}
	role := s.byKey[k]
	p.Role = role
	next := s.promotion[k]
	if now.Before(next.until) && next.incarnation == p.Incarnation && next.role.GetEpoch() == role.GetEpoch() && role.GetRole() == agentv1.Role_ROLE_REPLICA {
		p.Role = proto.CloneOf(next.role)
		p.Role.Role = agentv1.Role_ROLE_PRIMARY
	}
	return p
}
