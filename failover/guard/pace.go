package guard

import (
	"context"
	"time"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// followPaceLocked takes the times of a short lease from a proof, or returns to the configured ones
// if it has none. A proof can only shorten them.
func (g *Guard) followPaceLocked(pace *agentv1.Pace) {
	g.askEvery, g.core.margin, g.core.suspension = g.cfg.Tick, g.cfg.Margin, 0
	if pace.GetTickMillis() > 0 && pace.GetMarginMillis() > 0 {
		g.askEvery = min(g.askEvery, time.Duration(pace.GetTickMillis())*time.Millisecond)
		g.core.margin = min(g.core.margin, time.Duration(pace.GetMarginMillis())*time.Millisecond)
		if _, can := g.parts.Processes.(suspender); can {
			g.core.suspension = max(0, time.Duration(pace.GetSuspendMillis())*time.Millisecond)
		}
	}
}

// pace is the time between two questions.
func (g *Guard) pace() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.askEvery
}

// awaitQuiet returns when no agent has answered for quietTicks, or at the latest after a tick. It
// is false when ctx has ended.
func (g *Guard) awaitQuiet(ctx context.Context) bool {
	wasQuiet, next := g.quiet(), retry.NextTick(g.cfg.Tick)
	for wasQuiet || !g.quiet() {
		var silence <-chan time.Time
		if !wasQuiet {
			silence = time.After(max(g.untilQuiet(), 0) + time.Millisecond)
		}
		select {
		case <-silence:
		case <-next:
			return true
		case <-ctx.Done():
			return false
		}
	}
	return true
}
