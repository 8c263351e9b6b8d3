package hub

import (
	"context"

	"tripod.dev/tripod/failover"
	hubstore "tripod.dev/tripod/hub/store"
)

// raftMembers lets a maintenance check the hub's majority and move the leadership.
type raftMembers struct{ store *hubstore.Store }

func (r raftMembers) Voters() (voters []failover.HubVoter) {
	leader := r.store.Leadership().Leader
	for _, m := range r.store.Membership().List() {
		if m.Voter {
			voters = append(voters, failover.HubVoter{Name: m.Name, Center: m.Center, Leader: m.Name == leader})
		}
	}
	return voters
}

func (r raftMembers) TransferLeadership(ctx context.Context, member string) error {
	return r.store.Membership().Transfer(ctx, member)
}
