package hub

import (
	"context"
	"slices"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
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

// maintainedCenters keeps preferredCenter from moving the leadership back into a drained center.
type maintainedCenters struct{ member *Member }

func (m maintainedCenters) UnderMaintenance(ctx context.Context, center string) bool {
	clusters, _, err := m.member.senses.committed.Clusters(ctx)
	return err != nil || slices.ContainsFunc(clusters, func(c *v1alpha1.Cluster) bool { return c.Spec.Center == center && c.MaintenanceStage() != "" })
}
