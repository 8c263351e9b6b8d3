package api

import (
	"context"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// IdleAgent is an agent with nothing to do.
type IdleAgent struct{}

// Grant implements session.Receiver.
func (IdleAgent) Grant(*agentv1.Grant, time.Time) {}

// Desired implements session.Receiver.
func (IdleAgent) Desired(string, *agentv1.DesiredState) {}

// Carry implements session.Receiver.
func (IdleAgent) Carry(context.Context, *agentv1.Directive) *agentv1.DirectiveResult {
	return &agentv1.DirectiveResult{Outcome: agentv1.Outcome_OUTCOME_REFUSED}
}

// Stream implements session.Receiver.
func (IdleAgent) Stream(ctx context.Context, _ func(*agentv1.AgentMessage) error) error {
	<-ctx.Done()
	return ctx.Err()
}
