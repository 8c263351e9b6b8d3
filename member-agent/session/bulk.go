package session

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// carryBulk moves all that can be large, on a stream of its own, until the session ends.
func (l *link) carryBulk(ctx context.Context, member agentv1.SessionsClient, out *outbox) error {
	config := l.sessions.config
	group, ctx := errgroup.WithContext(ctx)
	stream, err := member.Bulk(ctx)
	if err == nil {
		err = stream.Send(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Hello{Hello: &agentv1.Hello{Replica: config.Replica}}})
	}
	if err != nil {
		return fmt.Errorf("cannot open the connection for bulk data to hub member %q: %w", l.address, err)
	}
	group.Go(func() error { return out.run(ctx, stream.Send) })
	group.Go(func() error {
		return config.Orders.Tell(ctx, func(told *agentv1.ObjectOutcomes) error {
			return out.putLarge(ctx, &agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Outcomes{Outcomes: told}})
		})
	})
	group.Go(func() error {
		for {
			message, err := stream.Recv()
			if err != nil {
				return err
			}
			if changes := message.GetChanges(); changes != nil && l.sessions.saw(changes.GetOrders().GetIncarnation()) {
				l.sessions.sources.change(changes)
			}
		}
	})
	return group.Wait()
}

// tellWhole reports to a member that serves no Bulk.
func tellWhole(ctx context.Context, orders Orders, out *outbox) error {
	return orders.TellWhole(ctx, func(whole *agentv1.AppliedStatus) error {
		return out.putLarge(ctx, &agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Applied{Applied: whole}})
	})
}
