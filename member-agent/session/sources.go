package session

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// trailing is by how much a member's last grant may be older than another's before the member
// counts as cut off from the leader, or as behind it.
const trailing = 3 * time.Second

// source is an open session, as a source of orders.
type source struct {
	member string
	// bulk is nil for a member that tells whole states.
	bulk *outbox
	// current is when the member last passed a grant on and was not behind.
	current atomic.Pointer[time.Time]
	// withheld is the last whole state that came while another member was followed.
	withheld *agentv1.DesiredState
}

func (s *source) granted(grant *agentv1.Grant) {
	if !grant.GetBehind() {
		s.current.Store(new(time.Now()))
	}
}

func (s *source) currentAt() time.Time { return *cmp.Or(s.current.Load(), &time.Time{}) }

// sources has the active replica follow the orders of one member, so that an object crosses the
// line once. Whole states count only while no member is followed.
type sources struct {
	config Config
	active atomic.Bool
	wake   chan struct{}

	mu       sync.Mutex
	open     []*source
	followed *source
	// follow numbers the requests.
	follow uint64
}

// beat is told of each heartbeat, and never blocks.
func (s *sources) beat(active bool) {
	s.active.Store(active)
	signal(s.wake)
}

func (s *sources) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.wake:
			s.choose()
		}
	}
}

func (s *sources) add(from *source) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = append(s.open, from)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open = slices.DeleteFunc(s.open, func(other *source) bool { return other == from })
		signal(s.wake)
	}
}

func (s *sources) choose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	fit := slices.DeleteFunc(slices.Clone(s.open), func(one *source) bool {
		return !s.active.Load() || one.bulk == nil ||
			slices.ContainsFunc(s.open, func(other *source) bool { return other.currentAt().Sub(one.currentAt()) > trailing })
	})
	switch {
	case slices.Contains(fit, s.followed):
	case len(fit) > 0:
		s.followLocked(fit[0])
	default:
		s.followLocked(nil)
		for _, one := range s.open {
			if one.withheld != nil {
				s.config.Receiver.Desired(one.member, one.withheld)
				one.withheld = nil
			}
		}
	}
}

func (s *sources) unfollow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.followLocked(nil)
}

// followLocked ends the last request, and asks a member unless that is nil.
func (s *sources) followLocked(next *source) {
	ask := func(to *source, follow *agentv1.Follow) {
		to.bulk.putMessage(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Follow{Follow: follow}})
	}
	if s.followed != nil {
		ask(s.followed, &agentv1.Follow{})
	}
	if s.followed, s.follow = next, s.follow+1; next != nil {
		s.config.Logger.Info("the agent is now following the desired state (the manifests for this cluster) from a hub member", "member", next.member)
		ask(next, &agentv1.Follow{Id: s.follow, Buckets: s.config.Orders.Buckets()})
	}
}

func (s *sources) change(changes *agentv1.DesiredChanges) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.followed != nil && changes.GetFollow() == s.follow && !s.config.Orders.Change(changes) {
		s.config.Logger.Warn("the agent's cached manifests differ from the hub member's; resynchronizing at the next heartbeat", "member", s.followed.member)
		s.followLocked(nil)
	}
}

func (s *sources) whole(from *source, state *agentv1.DesiredState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from.withheld = state; s.followed == nil {
		from.withheld = nil
		s.config.Receiver.Desired(from.member, state)
	}
}
