package placing

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/test/bench/api"
)

const agentReplica = "only"

// memberAfterLeader returns the nth member after the leader, wrapping around.
func (b *bench) memberAfterLeader(n int) api.HubMember {
	return api.HubMember((int(b.leader) + n) % b.Members)
}

// connectToLeader directs the writes of b.placed to the current hub leader.
func (b *bench) connectToLeader(ctx context.Context) error {
	return b.Hub.Await(ctx, func(ctx context.Context) (err error) {
		if b.leader, err = b.Leader(ctx); err != nil {
			return err
		}
		b.placed.Client, err = client.New(b.Hub.MemberConfig(b.leader), client.Options{})
		return err
	})
}

// viaFollower returns the longest path to the cluster: the client writes to a follower that the agent does not follow.
func (b *bench) viaFollower() (*way, error) {
	followed, err := b.FollowedBy(agentReplica)
	if err != nil {
		return nil, err
	}
	member := b.memberAfterLeader(1)
	if member.String() == followed {
		member = b.memberAfterLeader(2)
	}
	follower, err := client.New(b.Hub.MemberConfig(member), client.Options{})
	return &way{Client: follower, name: b.placed.name, places: true}, err
}

// verifyRoles prints the members' roles. It fails if the leader has changed, because a row would then be mislabeled.
func (b *bench) verifyRoles(ctx context.Context) error {
	leader, err := b.Leader(ctx)
	if err != nil {
		return err
	}
	if leader != b.leader {
		return fmt.Errorf("the hub leader changed from %s to %s during the measurement; repeat it on an idle machine", b.leader, leader)
	}
	followed, err := b.FollowedBy(agentReplica)
	if err != nil {
		return err
	}
	fmt.Fprintf(b.Progress, "the hub leader is %s, and the agent follows %s\n", leader, followed)
	return nil
}
