package effector

import (
	"context"
	"errors"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// GuardPledges lets the guards confirm and withhold this cluster's pledges (docs/decisions/0059).
type GuardPledges struct{ guards *guardSessions }

// GuardPledges implements pledging.Guards.
func (e *Effector) GuardPledges() GuardPledges { return GuardPledges{e.guards} }

var errGuardTooOld = errors.New("tripod-guard in the database pod is too old for that; update its image")

// ConfirmPledge succeeds without asking a guard that is too old, because such a guard withholds no pledges either.
func (g GuardPledges) ConfirmPledge(ctx context.Context, role *agentv1.PledgedRole, hold time.Duration) error {
	work := &agentv1.GuardCommand_ConfirmPledge{ConfirmPledge: &agentv1.ConfirmPledge{HoldMillis: hold.Milliseconds() + 1}}
	_, err := g.send(ctx, role, &agentv1.GuardCommand{Work: work})
	if errors.Is(err, errGuardTooOld) {
		return nil
	}
	return err
}

// WithholdPledges returns how much longer a primary may rely on an earlier pledge.
func (g GuardPledges) WithholdPledges(ctx context.Context, role *agentv1.PledgedRole, longest time.Duration) (time.Duration, error) {
	work := &agentv1.GuardCommand_WithholdPledges{WithholdPledges: &agentv1.WithholdPledges{LongestHoldMillis: longest.Milliseconds() + 1}}
	result, err := g.send(ctx, role, &agentv1.GuardCommand{Work: work})
	return time.Duration(result.GetPledgedMillis()) * time.Millisecond, err
}

func (g GuardPledges) send(ctx context.Context, role *agentv1.PledgedRole, cmd *agentv1.GuardCommand) (*agentv1.GuardResult, error) {
	guard := host{g.guards, keyOf(role.GetDataset())}
	switch status, _, attached := guard.Status(); {
	case !attached || !status.GetEnforcing():
		return nil, errDetached
	case !status.GetConfirmsPledges():
		return nil, errGuardTooOld
	}
	cmd.Incarnation, cmd.Epoch = role.GetIncarnation(), role.GetEpoch()
	result, err := guard.Do(ctx, cmd)
	if err == nil && result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
		err = errors.New(result.GetMessage())
	}
	return result, err
}
