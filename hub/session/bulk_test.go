package session_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	agentsession "tripod.dev/tripod/member-agent/session"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func (m *member) revision() int64 {
	if m.behind.Load() {
		return 0
	}
	return 1
}

// Follow sends 32 MB, twice what one message may have, under the member's name.
func (m *member) Follow(ctx context.Context, _ string, asked *agentv1.Follow, send func(*agentv1.DesiredChanges) error) error {
	m.followers.Add(1)
	defer m.followers.Add(-1)
	object := []*agentv1.DesiredObject{{Manifest: make([]byte, 1<<20)}}
	for i := range 32 {
		orders := &agentv1.DesiredState{Incarnation: 1, Fleet: m.name, Objects: object, Complete: i == 31}
		if err := send(&agentv1.DesiredChanges{Follow: asked.GetId(), Orders: orders}); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

func (m *member) Outcomes(string, string, *agentv1.ObjectOutcomes) bool {
	m.outcomes.Add(1)
	return true
}

// orders plays the applier.
type orders struct {
	// gate holds every change up until it is closed.
	gate     chan struct{}
	differ   atomic.Bool
	compared atomic.Int32
	// from is the member whose orders were last taken to their end.
	from atomic.Value
}

func (o *orders) Buckets() []uint64 {
	o.compared.Add(1)
	return nil
}

func (o *orders) Change(changes *agentv1.DesiredChanges) bool {
	if <-o.gate; changes.GetOrders().GetComplete() {
		o.from.Store(changes.GetOrders().GetFleet())
	}
	return !o.differ.Swap(false)
}

func (o *orders) Tell(_ context.Context, send func(*agentv1.ObjectOutcomes) error) error {
	return send(&agentv1.ObjectOutcomes{Begins: true, Whole: true})
}

func (o *orders) TellWhole(context.Context, func(*agentv1.AppliedStatus) error) error {
	return errors.New("every member of this fleet takes changes")
}

func TestOrdersComeFromOneMemberAndHoldUpNoGrant(t *testing.T) {
	f := newFleet(t)
	taken := &orders{gate: make(chan struct{})}
	open := sync.OnceFunc(func() { close(taken.gate) })
	defer open()
	r := f.join("north-1", "agent-0", func(c *agentsession.Config, _ *replica) { c.Orders = taken })
	followers := func() (n int32) {
		for _, m := range f.members {
			n += m.followers.Load()
		}
		return n
	}
	for _, m := range f.members {
		eventually(t, "each member gets view and outcomes", func() bool { return m.saw("north-1/agent-0 pods") && m.outcomes.Load() > 0 })
	}
	if taken.compared.Load() > 0 {
		t.Fatal("a replica that is not active has asked for orders")
	}

	r.active.Store(true)
	eventually(t, "the active replica follows", func() bool { return followers() == 1 })
	granted := r.granted()
	eventually(t, "grants pass the orders that are stuck", func() bool { return r.granted() > granted+10 })

	taken.differ.Store(true)
	open()
	eventually(t, "a digest that differs has the copies compared", func() bool { return taken.compared.Load() > 1 && taken.from.Load() != nil })

	first := f.members[taken.from.Load().(string)]
	first.behind.Store(true)
	eventually(t, "a member that is behind is left", func() bool { return taken.from.Load() != first.name && followers() == 1 })

	second := taken.from.Load().(string)
	r.cutOff(f.address(second))
	eventually(t, "a member that is lost is left", func() bool { return taken.from.Load() != second })
}
