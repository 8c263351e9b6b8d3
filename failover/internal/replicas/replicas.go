// Package replicas derives facts about a dataset's replicas from observations and committed status:
// faults, holds, pledges and readiness for promotion.
package replicas

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// VolumeState derives the state of a volume from an observation. A stopped replica proves nothing,
// because its clone may be incomplete. The guard recognizes a volume that is empty now. A replica that was
// known to be incomplete counts as complete only if it reports running afterwards: a heartbeat from before
// the re-clone may arrive late, even from an earlier term.
func VolumeState(s *snapshot.Snapshot, was v1alpha1.CopyState, o snapshot.Observed) v1alpha1.CopyState {
	none := was == v1alpha1.CopyPartial || was == v1alpha1.CopyEmpty
	switch {
	case o.Copy == v1alpha1.CopyEmpty || o.Copy == v1alpha1.CopyPartial:
		return o.Copy
	case o.State == v1alpha1.StateCopying:
		return v1alpha1.CopyPartial
	case !o.State.Runs(), none && min(o.Runs, s.Fleet.Watching-o.Age) < s.Config.Transit():
		return was
	}
	return v1alpha1.CopyWhole
}

// WhyIncomplete explains why a replica's data is not complete enough to promote, or is empty. The
// committed status outlives the leader that saw the clone start, and the latest observation may be newer
// than both.
func WhyIncomplete(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) string {
	if s.TraitsOf(d).FromBackup {
		return backups.WhyUnusable(s, d, cluster, "")
	}
	var state v1alpha1.CopyState
	if ms := snapshot.MemberStatus(d, cluster); ms != nil {
		state = ms.Copy
	}
	if o, ok := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}]; ok {
		state = VolumeState(s, state, WithPrimaryReport(s, d, cluster, o))
	}
	switch {
	case state == v1alpha1.CopyEmpty:
		return fmt.Sprintf("cluster %s has an empty volume instead of a replica of dataset %s", cluster, snapshot.Key(d))
	case state == v1alpha1.CopyPartial && !isLastResort(s, d, cluster):
		return fmt.Sprintf("cluster %s has an incomplete replica of dataset %s that is being re-cloned", cluster, snapshot.Key(d))
	case state == "" && !snapshot.InSyncSet(d, cluster):
		return fmt.Sprintf("cluster %s has never reported a complete replica of dataset %s", cluster, snapshot.Key(d))
	}
	return ""
}

// isLastResort is true for a replica that stopped after its re-clone, before the hub saw it run, if no other replica is left. It
// does not start without its primary, so it can never prove that it is complete. Its guard remembers an unfinished re-clone, and
// the primary has been silent for so long that the guard's report cannot be older than the re-clone.
func isLastResort(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) bool {
	source := d.Status.Primary
	if snapshot.RoleInTransit(d) {
		source = d.Status.PreviousPrimary
	}
	o, fresh := snapshot.FreshObservation(s, d, cluster)
	finished := fresh && s.TraitsOf(d).StreamsLog && o.Guarded == v1alpha1.Guarded && o.State == v1alpha1.StateStopped && o.Copy == ""
	return finished && s.Fleet.Sightings[source].Silent > s.Config.LeaseBound()+s.Config.Transit() &&
		!slices.ContainsFunc(d.Status.Members, func(ms v1alpha1.DatasetMemberStatus) bool {
			_, reports := snapshot.FreshObservation(s, d, ms.Cluster)
			return reports && ms.Copy == v1alpha1.CopyWhole
		})
}

// WhyNotFollowing explains why a replica cannot be promoted yet, or is empty. Such a replica is not
// following the healthy current primary, and has been told to follow. It may be re-cloned at any moment,
// and the only complete replica would have been fenced for it.
func WhyNotFollowing(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset, cluster string) string {
	o, ok := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}]
	if ms := snapshot.MemberStatus(d, cluster); !ok && ms != nil && !snapshot.InSyncSet(d, cluster) { // a new leader uses the committed status
		o, ok = snapshot.Observed{Epoch: ms.Epoch, State: ms.State}, true
	}
	if !ok || d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[d.Status.Primary] != detection.Healthy || PrimaryFailed(s, det, d) {
		return ""
	}
	stopped := o.State == v1alpha1.StateStopped && s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: d.Status.Primary}].State == v1alpha1.StateRunning
	if o.Epoch >= d.Status.Epoch && !stopped {
		return ""
	}
	return fmt.Sprintf("cluster %s has not yet replicated from cluster %s, which runs the current primary of dataset %s", cluster,
		d.Status.Primary, snapshot.Key(d))
}

// ReportInterval is the interval at which changes of position alone are written to a dataset's
// status. It allows five datasets a second in the whole fleet, because each is a Raft write. Decisions use
// the heartbeats.
func ReportInterval(s *snapshot.Snapshot) time.Duration {
	return max(30*time.Second, time.Duration(len(s.Datasets))*time.Second/5)
}

// WhyPauseTooLong explains why a switchover's write pause might exceed limit, or is empty.
func WhyPauseTooLong(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset, target string, limit time.Duration) string {
	source := d.Status.Primary
	o, ok := snapshot.FreshObservation(s, d, source)
	switch {
	case s.TraitsOf(d).FromBackup:
		return fmt.Sprintf(
			"cluster %s has only backups of dataset %s and no replica. To recover from a backup, with data loss, use tripodctl restore or tripodctl failover",
			target, snapshot.Key(d))
	case det.Classes[source] != detection.Healthy:
		return fmt.Sprintf("the primary's cluster %s is %s", source, snapshot.DescribeClass(det.Classes[source]))
	case !ok || o.Role != v1alpha1.RolePrimary || o.State != v1alpha1.StateRunning || o.Epoch != d.Status.Epoch:
		return fmt.Sprintf("the source cluster %s does not report a running primary of dataset %s", source, snapshot.Key(d))
	case !slices.Contains(o.Streaming, target):
		return fmt.Sprintf("cluster %s is not replicating dataset %s from the primary in cluster %s", target, snapshot.Key(d), source)
	}
	if len(o.SendMillis) > 0 {
		return whyReplayTooSlow(s, d, o, target, limit)
	}
	for _, name := range o.Streaming {
		if r, ok := snapshot.FreshObservation(s, d, name); ok && r.LagBytes != nil && *r.LagBytes > s.Config.SyncLagBytes {
			return fmt.Sprintf(
				"the replica in cluster %s is %d bytes behind the primary of dataset %s and must catch up first",
				name, *r.LagBytes, snapshot.Key(d))
		}
	}
	return ""
}

// whyReplayTooSlow explains why sending and replaying WAL would take more than half of the pause limit,
// or is empty. The source closes when every receiver has its WAL, and the target replays before it opens.
func whyReplayTooSlow(s *snapshot.Snapshot, d *v1alpha1.Dataset, source snapshot.Observed, target string, limit time.Duration) string {
	left := limit.Milliseconds() / 2
	if o, ok := snapshot.FreshObservation(s, d, target); ok && o.ReplayMillis != nil {
		if left -= *o.ReplayMillis; left < 0 {
			return fmt.Sprintf(
				"cluster %s has to replay the WAL or binlog of dataset %s for %s before it can take over, but a switchover may block writes for at most %v",
				target, snapshot.Key(d),
				snapshot.FormatMillis(*o.ReplayMillis), limit)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(source.SendMillis)) {
		if millis := source.SendMillis[name]; millis > left {
			return fmt.Sprintf("the replica in cluster %s needs %s to catch up with the primary of dataset %s, but a switchover may block writes for at most %v",
				name, snapshot.FormatMillis(millis), snapshot.Key(d), limit)
		}
	}
	return ""
}

// IsGuarded is true if, as last known, every process that can write to a replica is guarded. The
// committed status must say so. The leader's own observation must not contradict it, unless that
// observation is from an earlier term and therefore older.
//
// A guard that has disappeared together with its database counts as it last reported, like the guard of a
// lost cluster. A guard that is silent while its database responds enforces nothing.
func IsGuarded(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) bool {
	ms := snapshot.MemberStatus(d, cluster)
	if ms == nil {
		return false
	}
	o, ok := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}]
	recent := ok && o.Age <= s.SinceRenewal(cluster, 0)+s.Config.Fresh
	if recent && o.Fault.Gone() {
		return ms.LastGuarded
	}
	return ms.Guarded == v1alpha1.Guarded && (!recent || o.Guarded == v1alpha1.Guarded)
}

// AckDoubt describes the doubt that the primary's last report leaves about acknowledged writes, or is
// empty.
func AckDoubt(d *v1alpha1.Dataset) string {
	c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionWritesWait)
	if c == nil || c.Status == metav1.ConditionTrue {
		return ""
	}
	return c.Message
}

// HasNotHeld is true if a replica's volume shows that it has not been the primary of an epoch. A guard records the epoch
// there before the database accepts a write. An emptied volume proves nothing.
func HasNotHeld(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string, epoch int64) bool {
	o, fresh := snapshot.FreshObservation(s, d, cluster)
	return fresh && o.Guarded == v1alpha1.Guarded && !o.GuardSilent && o.Role != v1alpha1.RolePrimary && o.HeldEpoch < epoch && WhyIncomplete(s, d, cluster) == ""
}
