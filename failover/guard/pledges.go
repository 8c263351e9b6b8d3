package guard

import (
	"fmt"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// An agent gives a pledge only after the standby's guard has confirmed it. A guard that has stored a newer
// epoch confirms none, so it can end its cluster's pledges while the API server is down (docs/decisions/0059).

// pledgeWindow records until when a primary in another cluster may rely on a pledge.
type pledgeWindow struct {
	guardStarted, until Instant
}

// remaining also allows for the pledges that were given before this guard started. They count twice, because an agent
// asks no guard that is too old to confirm them, and needs some time to notice that such a guard has gone.
func (w pledgeWindow) remaining(now Instant, longest time.Duration) time.Duration {
	return time.Duration(max(0, w.until-now, w.guardStarted.Add(2*longest)-now))
}

// pledgeServer answers the two commands about pledges, however busy the worker is.
type pledgeServer struct{ *Guard }

// confirm does no I/O.
func (g pledgeServer) confirm(cmd *agentv1.GuardCommand) *agentv1.GuardResult {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.core.memory.Epoch == 0 {
		// The volume may have replaced one on which a newer epoch was stored.
		return failed(cmd, fmt.Errorf("the standby's volume is new, and its guard has not received an epoch from the hub yet: %w", ErrRefused))
	}
	err := g.core.checkCurrent(cmd)
	if err == nil {
		g.pledges.until = max(g.pledges.until, g.cfg.Clock().Add(time.Duration(cmd.GetConfirmPledge().GetHoldMillis())*time.Millisecond))
	}
	return failed(cmd, err)
}

// withhold returns when the command's epoch is durable.
func (g pledgeServer) withhold(cmd *agentv1.GuardCommand) *agentv1.GuardResult {
	var err error
	g.set(func() {
		if err = g.core.checkCurrent(cmd); err == nil {
			g.core.advance(cmd.GetIncarnation(), cmd.GetEpoch())
		}
	})
	if err == nil {
		err = g.save()
	}
	result := failed(cmd, err)
	g.set(func() {
		remaining := g.pledges.remaining(g.cfg.Clock(), time.Duration(cmd.GetWithholdPledges().GetLongestHoldMillis())*time.Millisecond)
		result.PledgedMillis = (remaining + time.Millisecond - 1).Milliseconds()
	})
	return result
}

// serve executes withhold outside the sessions, which a slow disk must not block.
func (g pledgeServer) serve(done <-chan struct{}) {
	for {
		select {
		case j := <-g.withholdJobs:
			j.reply(g.withhold(j.command))
		case <-done:
			return
		}
	}
}
