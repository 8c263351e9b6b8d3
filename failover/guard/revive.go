package guard

import (
	"context"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Gate says whom a running primary keeps its clients away for. Awaits may be called at any
// moment.
type Gate interface {
	// Awaits names the standbys that must have the log before clients are let in.
	Awaits() []string
}

// serves notes that the database accepts writes: if it ends by itself now, it is started
// again with these settings.
func (g worker) serves(s *agentv1.DatabaseSettings) {
	g.set(func() { g.serving = &agentv1.DatabaseSettings{Cluster: s.GetCluster(), Options: s.GetOptions()} })
}

// revive starts a primary again that has ended by itself, because one of its processes
// crashed. It needs no agent for that, as the role is still proven. What the guard has
// stopped or killed stays down until it is told otherwise.
func (g worker) revive(ctx context.Context) {
	g.mu.Lock()
	s, m := g.serving, g.core.snapshot()
	g.serving = nil
	holds := m.Held == m.Epoch && !m.Standby && !m.Fenced && g.core.Mode() == agentv1.DatabaseMode_DATABASE_MODE_STOPPED
	g.mu.Unlock()
	if s == nil || !holds {
		return
	}
	// Whom it waits for the memory knows.
	g.do(ctx, &agentv1.GuardCommand{Incarnation: m.Incarnation, Epoch: m.Epoch,
		Work: &agentv1.GuardCommand_StartPrimary{StartPrimary: &agentv1.StartPrimary{Settings: s}}})
}

// reviveReplica starts a replica again that has ended by itself: commits may wait for it. That
// is done once and at the same epoch. After a second end the agent measures the copy.
func (g worker) reviveReplica(ctx context.Context) {
	g.mu.Lock()
	last, m, mode := g.following, g.core.snapshot(), g.core.Mode()
	g.mu.Unlock()
	if last == nil || mode != agentv1.DatabaseMode_DATABASE_MODE_STOPPED || !m.Standby || m.Fenced || m.Epoch != last.GetEpoch() {
		return
	}
	g.do(ctx, &agentv1.GuardCommand{Incarnation: last.GetIncarnation(), Epoch: last.GetEpoch(), Work: last.GetWork()})
	g.set(func() { g.following = nil })
}
