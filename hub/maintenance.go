package hub

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubstore "tripod.dev/tripod/hub/store"
)

// raftMembers lets a maintenance check the hub's majority and move the leadership and the votes.
type raftMembers struct{ store *hubstore.Store }

func (r raftMembers) Voters() []failover.HubVoter { return r.list(true) }

func (r raftMembers) NonVoters() []failover.HubVoter { return r.list(false) }

func (r raftMembers) list(voting bool) (members []failover.HubVoter) {
	leader := r.store.Leadership().Leader
	for _, m := range r.store.Membership().List() {
		if m.Voter == voting {
			members = append(members, failover.HubVoter{Name: m.Name, Region: m.Region, Center: m.Center, Address: m.Address, Leader: m.Name == leader})
		}
	}
	return members
}

func (r raftMembers) Demote(ctx context.Context, member string) error {
	return r.store.Membership().Demote(ctx, member)
}

func (r raftMembers) Add(ctx context.Context, m v1alpha1.HubMember) error {
	return r.store.Membership().Add(ctx, MemberConfig{Name: m.Name, Region: m.Region, Center: m.Center, Address: m.Address}.stored(), "")
}

func (r raftMembers) Operators() map[string][]string {
	groups := map[string][]string{}
	for _, operator := range r.store.Incarnations().Operators() {
		groups[operator] = r.store.Incarnations().Groups(operator)
	}
	return groups
}

func (r raftMembers) TransferLeadership(ctx context.Context, member string) error {
	return r.store.Membership().Transfer(ctx, member)
}

// maintainedCenters keeps preferredCenter from moving the leadership back into a drained center.
type maintainedCenters struct{ member *replica }

func (m maintainedCenters) UnderMaintenance(ctx context.Context, center string) bool {
	clusters, _, err := m.member.senses.committed.Clusters(ctx)
	return err != nil || slices.ContainsFunc(clusters, func(c *v1alpha1.Cluster) bool { return c.Spec.Center == center && c.MaintenanceStage() != "" })
}

// Evacuated keeps the autopilot from giving votes back to an evacuated region.
func (m maintainedCenters) Evacuated(region string) bool {
	clusters, _, err := m.member.senses.committed.Clusters(context.Background()) // memory and a local file
	return err != nil || slices.ContainsFunc(clusters, func(c *v1alpha1.Cluster) bool {
		return c.Spec.Region == region && meta.IsStatusConditionTrue(c.Status.Conditions, v1alpha1.ConditionRegionEvacuated)
	})
}
