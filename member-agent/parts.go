package memberagent

import (
	"context"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// applying is what the agent needs of member-agent/applier.
type applying interface {
	Run(ctx context.Context) error
	Desired(state *agentv1.DesiredState)
	SetActive(active bool)
}

// reporting is what the agent needs of member-agent/reporter.
type reporting interface {
	Run(ctx context.Context) error
	Subscribe(ctx context.Context, send func(*agentv1.AgentMessage) error) error
}

// effecting is what the agent needs of member-agent/effector.
type effecting interface {
	Run(ctx context.Context) error
	Grant(grant *agentv1.Grant, deadline time.Time)
	Carry(ctx context.Context, directive *agentv1.Directive) *agentv1.DirectiveResult
	guarding
}

// guarding is what a heartbeat says of the cluster's guards.
type guarding interface {
	Observations() (all []*agentv1.DatasetObservation, agesMillis []int64)
	// Caretaker is true while this replica manages the guarded databases without being the active one.
	Caretaker() bool
	// GuardsBehind are those that do not follow the hub's CAs yet, in words.
	GuardsBehind() []string
	// DescribeGuards adds what every replica says of its guards.
	DescribeGuards(beat *agentv1.Heartbeat)
}

// promising is what the agent needs of member-agent/pledging.
type promising interface {
	Run(ctx context.Context) error
	SetActive(active bool)
}

// hall is where the sessions and the parts meet. It implements
// session.Receiver.
type hall struct {
	applier  applying
	reporter reporting
	effector effecting
	pledges  promising
	// remember stores a grant for a later life; it does not block.
	remember func(*agentv1.Grant)
	// margin is told at each renewal how many seconds of the lease before it were left; deadline is that lease's end.
	margin   func(float64)
	deadline time.Time
	active   func() bool
	// unobservable is why the agent cannot see its cluster, or empty.
	unobservable func() string
	// progress is how far the agent and those guards have followed the hub's CAs.
	progress func(guards []string) *agentv1.AuthorityProgress
	// announce tells the hub of a new part. It is set before anything runs.
	announce func()
}

// Grant implements session.Receiver.
func (h *hall) Grant(grant *agentv1.Grant, deadline time.Time) {
	h.effector.Grant(grant, deadline)
	h.remember(grant)
	if !h.deadline.IsZero() {
		h.margin(time.Until(h.deadline).Seconds())
	}
	h.deadline = deadline
}

// Desired implements session.Receiver.
func (h *hall) Desired(_ string, state *agentv1.DesiredState) { h.applier.Desired(state) }

// Carry implements session.Receiver.
func (h *hall) Carry(ctx context.Context, directive *agentv1.Directive) *agentv1.DirectiveResult {
	if !h.active() && !h.effector.Caretaker() {
		return &agentv1.DirectiveResult{
			Id: directive.GetId(), Outcome: agentv1.Outcome_OUTCOME_FAILED, Message: "the hub's command reached an agent pod that is not " +
				"the active (leader) pod. Try again",
		}
	}
	return h.effector.Carry(ctx, directive)
}

// Stream implements session.Receiver.
func (h *hall) Stream(ctx context.Context, send func(*agentv1.AgentMessage) error) error {
	return h.reporter.Subscribe(ctx, send)
}

// became takes this replica's new part.
func (h *hall) became(active bool) {
	h.pledges.SetActive(active)
	h.applier.SetActive(active)
	h.announce()
}

// heartbeat is a new one, without number.
func (h *hall) heartbeat() *agentv1.Heartbeat {
	reason := h.unobservable()
	beat := &agentv1.Heartbeat{Active: h.active(), Observable: reason == "", UnobservableReason: reason, Pledges: true, Quorums: true,
		GuardPledges: true, Caretaker: h.effector.Caretaker()}
	h.effector.DescribeGuards(beat)
	var behind []string
	if beat.ManagesDatabases() {
		beat.Datasets, beat.AgesMillis = h.effector.Observations()
	}
	if beat.Active {
		behind = h.effector.GuardsBehind()
	}
	beat.Authorities = h.progress(behind)
	return beat
}
