package pledging

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A pledge needs both the active agent replica and the dataset's guard. Either of them can therefore end the
// pledges: the agent through its ConfigMap, or the guard through its volume (docs/decisions/0059).

// Guards reaches the guards of this cluster's database replicas.
type Guards interface {
	// ConfirmPledge returns nil if the guard allows a pledge for role, on which the primary may rely for hold.
	ConfirmPledge(ctx context.Context, role *agentv1.PledgedRole, hold time.Duration) error
	// WithholdPledges stores the incarnation and epoch of role on the guard's volume, and returns how much longer
	// a primary may rely on an earlier pledge. No pledge is held for more than longest.
	WithholdPledges(ctx context.Context, role *agentv1.PledgedRole, longest time.Duration) (time.Duration, error)
}

// UseGuards makes every pledge depend on its dataset's guard. It must be called before Run and Register.
func (p *Pledges) UseGuards(guards Guards) { p.pledger.guards = guards }

var errNoGuardPledges = errors.New("not all pods of the agent have been upgraded to end pledges through the guard")

// confirm withdraws the pledges in response that their guards do not confirm in time. The primaries need the
// response within a tick, so one slow guard must not delay it for longer than half of that.
func (p *pledger) confirm(ctx context.Context, request *agentv1.PledgeRequest, response *agentv1.PledgeResponse) {
	if p.guards == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, p.config.Lease.Tick/2)
	defer cancel()
	ttl := time.Duration(request.GetTtlMillis()) * time.Millisecond
	if ttl <= 0 {
		ttl = p.longestTTL()
	}
	var confirming sync.WaitGroup
	defer confirming.Wait()
	for i, answer := range response.GetAnswers() {
		if !answer.GetPledged() {
			continue
		}
		confirming.Go(func() {
			if err := p.guards.ConfirmPledge(ctx, request.GetRoles()[i], p.config.Lease.Outlast(ttl)); err != nil {
				answer.Pledged, answer.Reason = false, "the standby's guard has not confirmed the pledge: "+err.Error()
			}
		})
	}
}

func (p *pledger) longestTTL() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.seen.TTL, p.durable.TTL)
}

// withhold returns when this cluster may take part in the epoch of role. It asks the guard first, because that needs no
// API server. If pledges are still running there, the active replica can know better, since it outlives the guard.
func (p *pledger) withhold(ctx context.Context, role *agentv1.PledgedRole) error {
	dataset := keyOf(role.GetDataset())
	p.saw(dataset, role.GetEpoch())
	p.touch()
	for {
		remaining, guardErr := p.withholdInGuard(ctx, role)
		if guardErr == nil && remaining == 0 {
			return nil
		}
		err := p.yield(ctx, role.GetIncarnation(), dataset, role.GetEpoch())
		switch {
		case guardErr != nil && errors.Is(err, errInactive):
			return fmt.Errorf("%w. The guard cannot store the change of primary either: %w", err, guardErr)
		case guardErr != nil || err == nil || ctx.Err() != nil:
			return err
		}
		if err := awaitPledges(ctx, dataset, remaining); err != nil {
			return err
		}
	}
}

func (p *pledger) withholdInGuard(ctx context.Context, role *agentv1.PledgedRole) (time.Duration, error) {
	p.mu.Lock()
	allowed := p.guardPledges
	p.mu.Unlock()
	if p.guards == nil || !allowed {
		return 0, errNoGuardPledges
	}
	ctx, cancel := context.WithTimeout(ctx, p.config.Lease.Tick)
	defer cancel()
	return p.guards.WithholdPledges(ctx, role, p.config.Lease.Outlast(p.longestTTL()))
}
