package replicas

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A primary can serve clients while its cluster is disconnected from the hub. This file derives what the standbys know
// about such a primary. The results are only reported, and no failover depends on them.

// SinceLastCommit returns an upper bound of the time since the primary in a cluster last committed a write. known is
// false unless the standbys prove a commit after that cluster's last lease renewal before revision (see Snapshot.Fence).
//
// A commit needs every synchronous standby, and one standby of a quorum. Another replica also receives the WAL of commits
// that are still waiting, so it counts only if the primary waits for no standby.
func SinceLastCommit(s *snapshot.Snapshot, d *v1alpha1.Dataset, primary string, revision int64) (age time.Duration, known bool) {
	if !s.TraitsOf(d).StreamsLog {
		return 0, false
	}
	renewal := s.SinceRenewal(primary, revision)
	sinceReceived := func(cluster string) time.Duration {
		if o := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}]; o.SinceReceived > 0 && cluster != primary {
			return o.SinceReceived
		}
		return renewal
	}
	allOf, anyOf := possiblyAwaited(s, d, primary)
	if len(anyOf) == 0 {
		for _, m := range d.Spec.Members {
			anyOf = append(anyOf, m.Cluster)
		}
	}
	if d.Status.Primary != primary && d.Status.Phase != v1alpha1.DatasetFencing {
		allOf = append(allOf, d.Status.Primary) // The other standbys may already receive the new primary's writes.
	}
	age = renewal
	for _, cluster := range anyOf {
		age = min(age, sinceReceived(cluster))
	}
	for _, cluster := range allOf {
		age = max(age, sinceReceived(cluster))
	}
	return age, age < renewal
}

// possiblyAwaited returns the standbys for which a disconnected primary's commits may wait: all of one list, and any one
// of the other. The primary may have missed the hub's last change, so its own last report counts too.
func possiblyAwaited(s *snapshot.Snapshot, d *v1alpha1.Dataset, primary string) (allOf, anyOf []string) {
	last, observed := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: primary}]
	if ms := snapshot.MemberStatus(d, primary); !observed && ms != nil {
		last.Acknowledges = ms.Acknowledges
	}
	allOf = slices.Concat(d.Status.SyncSet, last.Acknowledges)
	switch {
	case !observed, last.State == v1alpha1.StateRunning:
	case last.HeldEpoch > 0: // The guard of a stopped primary remembers its standbys.
		allOf = append(allOf, last.HeldSyncSet...)
	default: // The primary may have waited for any standby.
		for _, m := range d.Spec.Members {
			allOf = append(allOf, m.Cluster)
		}
	}
	if q := d.Status.Quorum; q != nil && !q.Ending {
		return Without(allOf, primary), q.Standbys
	}
	return Without(append(allOf, d.Status.SyncTarget...), primary), last.Quorum
}

// DetachedStandbys returns the standbys without which a primary cannot commit, if they report that they do not replicate.
func DetachedStandbys(s *snapshot.Snapshot, d *v1alpha1.Dataset, primary string) []string {
	if !s.TraitsOf(d).StreamsLog {
		return nil
	}
	mayReplicate := func(cluster string) bool {
		o, fresh := snapshot.FreshObservation(s, d, cluster)
		return !fresh || o.State != v1alpha1.StateDetached
	}
	if quorum := d.Status.Quorum.Members(); len(quorum) > 0 && !slices.ContainsFunc(quorum, mayReplicate) {
		return quorum
	}
	return slices.DeleteFunc(Without(d.Status.SyncSet, primary), mayReplicate)
}
