package replicas

import (
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Pledgers returns the members whose pledges may keep the primary of d running while the hub is down
// (docs/safety.md#pledges). They are the rest of the committed sync set; without one, the other members in
// the primary's region; or else all other members. A grant of the primary role names them, and the primary
// adds the standbys that it certainly waits for (pledge.Needed). The primary therefore always needs the
// pledge of each member of the committed sync set, however old its grant is: it waited for that member
// before the hub committed it.
func Pledgers(f detection.Fleet, d *v1alpha1.Dataset) []string {
	primary := d.Status.Primary
	if quorum := d.Status.Quorum.Members(); len(quorum) > 0 {
		return quorum[:1] // a partition between the regions must not stop the primary
	}
	if others := Without(d.Status.SyncSet, primary); len(others) > 0 {
		return others
	}
	var all, near []string
	home, _ := f.Cluster(primary)
	for _, m := range d.Spec.Members {
		if m.Cluster == primary || snapshot.MemberStatus(d, m.Cluster) == nil {
			continue // a member that was never reported could be removed without a record
		}
		all = append(all, m.Cluster)
		if c, ok := f.Cluster(m.Cluster); ok && c.Region == home.Region {
			near = append(near, m.Cluster)
		}
	}
	if len(near) > 0 {
		return near
	}
	return all
}

// InFailsafe is true if pledges may keep the primary of d running, or the former primary of a role
// change that is not proven yet.
func InFailsafe(s *snapshot.Snapshot, d *v1alpha1.Dataset) bool {
	return s.Config.Pledges && d.Status.Failsafe
}

func Without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}

// PledgersToStop returns the members that must acknowledge the new epoch before elapsed time proves
// that cluster has stopped (docs/safety.md#promotion). The committed sync set does not change while a run
// owns the dataset.
//
// No member is needed if the new primary is in the sync set: the old primary needs its pledge, and it
// accepts the promotion only after its last pledge has expired. If the old primary was alone in the set,
// the pledgers of its last grant are unknown. It needs at least one of them, which may no longer be a
// member.
func PledgersToStop(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) []string {
	target := d.Status.Primary
	others, q := Without(d.Status.SyncSet, cluster), d.Status.Quorum
	if slices.Contains(q.Members(), cluster) {
		q = nil // the cluster is not the quorum's primary
	}
	if q != nil {
		others = q.Standbys[:1]
	}
	switch {
	case !InFailsafe(s, d) && d.Status.Lingers != cluster:
		return nil
	case q != nil && q.Ending: // the primary may have changed from one standby's pledge to another's
		return Without(q.Standbys, target)
	case slices.Contains(others, target):
		return nil
	case len(others) > 0:
		return others
	}
	for _, m := range d.Spec.Members {
		others = append(others, m.Cluster)
	}
	for _, former := range d.Status.FormerMembers {
		if !slices.Contains(others, former) {
			others = append(others, former)
		}
	}
	return slices.DeleteFunc(others, func(name string) bool { return name == cluster || name == target })
}
