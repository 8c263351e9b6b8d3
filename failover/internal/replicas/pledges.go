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
// that cluster has stopped (docs/safety.md#promotion). The new primary is never one of them, because it accepts the
// promotion only after its last pledge has expired. If the old primary certainly needs that pledge, no member is needed.
func PledgersToStop(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) []string {
	names, needsAll := possiblePledgers(d, cluster)
	if !InFailsafe(s, d) && d.Status.Lingers != cluster || needsAll && slices.Contains(names, d.Status.Primary) {
		return nil
	}
	return Without(names, d.Status.Primary)
}

// MayRunOnTargetsPledge is true if the old primary in cluster may still run after PledgersToStop have acknowledged the
// new epoch. Only the promotion of the new primary then stops it.
func MayRunOnTargetsPledge(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) bool {
	names, _ := possiblePledgers(d, cluster)
	return InFailsafe(s, d) && slices.Contains(names, d.Status.Primary)
}

// possiblePledgers returns the members on whose pledges the old primary in cluster may run. It needs all of them, or else at
// least one. The committed sync set does not change while a run owns the dataset.
func possiblePledgers(d *v1alpha1.Dataset, cluster string) (names []string, needsAll bool) {
	if q := d.Status.Quorum; q != nil && !slices.Contains(q.Members(), cluster) {
		if q.Ending { // the primary may have changed from one standby's pledge to another's
			return q.Standbys, false
		}
		return q.Standbys[:1], true
	}
	if others := Without(d.Status.SyncSet, cluster); len(others) > 0 {
		return others, true
	}
	// The old primary was alone in the sync set, so the pledgers of its last grant are unknown, and may no longer be members.
	for _, m := range d.Spec.Members {
		names = append(names, m.Cluster)
	}
	for _, former := range d.Status.FormerMembers {
		if !slices.Contains(names, former) {
			names = append(names, former)
		}
	}
	return Without(names, cluster), false
}
