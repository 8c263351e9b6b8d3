package replicas

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A database can fail while its cluster is healthy. The agent reports the fault and its duration, and the
// application's policy says when that is a failure. A failed primary is then handled like a lost one. No
// safety rule depends on a fault: fencing is the same.

// Defaults of v1alpha1.PrimaryFailurePolicy.
const (
	defaultErrorTimeout        = 2 * time.Second
	defaultUnresponsiveTimeout = 5 * time.Second
	defaultRestartTimeout      = 20 * time.Second
	defaultStorageTimeout      = 30 * time.Second
	defaultDisconnectedTimeout = 10 * time.Second
	defaultRecoveryTimeout     = 30 * time.Second
	defaultCrashLimit          = 3
)

func failurePolicy(s *snapshot.Snapshot, d *v1alpha1.Dataset) v1alpha1.PrimaryFailurePolicy {
	if app := s.ApplicationOf(d); app != nil {
		return app.Spec.Failover.PrimaryFailure
	}
	return v1alpha1.PrimaryFailurePolicy{}
}

// CurrentFault returns the current fault of a replica, however short. The observation may be older than
// Config.Fresh, because a hanging database delays it.
func CurrentFault(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) (snapshot.Fault, bool) {
	o := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}]
	switch {
	case o.Age > 2*s.Config.Fresh:
		return snapshot.Fault{}, false
	case o.Fault.Reason != "" && o.Fault.Epoch == d.Status.Epoch:
		return o.Fault, true
	case cluster == d.Status.Primary && o.Epoch == d.Status.Epoch && o.Crashes >= cmp.Or(failurePolicy(s, d).CrashLimit, defaultCrashLimit):
		return snapshot.Fault{Reason: v1alpha1.FaultCrashLoop, Message: "the database crashes repeatedly; see its server log", Epoch: o.Epoch}, true
	case cluster == d.Status.Primary && len(o.Streaming) == 0:
		return standbysDisconnected(s, d)
	}
	return snapshot.Fault{}, false
}

// Failure returns a fault that has reached its threshold.
func Failure(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) (snapshot.Fault, bool) {
	f, faulty := CurrentFault(s, d, cluster)
	if !faulty {
		return f, false
	}
	threshold := func(field int32, otherwise time.Duration) bool {
		return f.Lasted >= cmp.Or(time.Duration(field)*time.Second, otherwise)
	}
	switch policy := failurePolicy(s, d); f.Reason {
	case v1alpha1.FaultCrashLoop:
		return f, true
	case v1alpha1.FaultCannotStart, v1alpha1.FaultDiskFull, v1alpha1.FaultStorageError:
		return f, threshold(policy.ErrorSeconds, defaultErrorTimeout)
	case v1alpha1.FaultStorageTimeout, v1alpha1.FaultCommitsHang: // a stalled volume also causes the second
		return f, threshold(policy.StorageTimeoutSeconds, defaultStorageTimeout)
	case v1alpha1.FaultUnresponsive:
		return f, threshold(policy.UnresponsiveSeconds, defaultUnresponsiveTimeout)
	case v1alpha1.FaultUnreachable:
		return f, threshold(policy.UnreachableSeconds, defaultUnreachableTimeout(s.Config, f))
	case v1alpha1.FaultStandbysDisconnected:
		return f, threshold(policy.StandbysDisconnectedSeconds, defaultDisconnectedTimeout)
	case v1alpha1.FaultRecovering:
		return f, threshold(policy.RecoverySeconds, defaultRecoveryTimeout) && standbyReady(s, d, f.Lasted)
	case v1alpha1.FaultPodMissing:
		return f, threshold(policy.RestartSeconds, defaultRestartTimeout) && (cluster != d.Status.Primary || !feedsReplica(s, d))
	}
	return f, false // the reason is newer than this hub
}

// defaultUnreachableTimeout treats a silent node like a silent cluster.
func defaultUnreachableTimeout(c detection.Config, f snapshot.Fault) time.Duration {
	if f.ShortLease && c.MinSilence > 0 {
		return c.MinSilence
	}
	return c.Transit()
}

// standbyReady is true if a failover would lose nothing, and would need less time to replay WAL than the
// primary's recovery has taken so far. A failover needs every standby of a quorum.
func standbyReady(s *snapshot.Snapshot, d *v1alpha1.Dataset, recovery time.Duration) bool {
	ready := func(name string) bool {
		o, fresh := snapshot.FreshObservation(s, d, name)
		return fresh && o.Role == v1alpha1.RoleReplica && o.State.Runs() && o.Fault.Reason == "" &&
			(o.ReplayMillis == nil || *o.ReplayMillis < recovery.Milliseconds())
	}
	if quorum := d.Status.Quorum.Members(); len(quorum) > 0 {
		return !slices.ContainsFunc(quorum, func(name string) bool { return !ready(name) })
	}
	return slices.ContainsFunc(d.Status.SyncSet, ready)
}

// feedsReplica is true when a replica still receives the primary's WAL. The primary runs then,
// even if its own agent cannot reach it.
func feedsReplica(s *snapshot.Snapshot, d *v1alpha1.Dataset) bool {
	return slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		o, ok := snapshot.FreshObservation(s, d, m.Cluster)
		return ok && o.Epoch == d.Status.Epoch && o.State == v1alpha1.StateStreaming
	})
}

// PrimaryFailed is true for a primary that has failed in a healthy cluster.
func PrimaryFailed(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) bool {
	if d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[d.Status.Primary] != detection.Healthy {
		return false
	}
	_, failed := Failure(s, d, d.Status.Primary)
	return failed
}

// PrimaryDown is true for a primary that has failed, or whose cluster is lost.
func PrimaryDown(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) bool {
	return det.Classes[d.Status.Primary] == detection.Lost || PrimaryFailed(s, det, d)
}

// PrimaryFaulty is true while a primary has a fault, however short. An outage lasts for that long.
func PrimaryFaulty(s *snapshot.Snapshot, d *v1alpha1.Dataset) bool {
	_, faulty := CurrentFault(s, d, d.Status.Primary)
	return faulty
}

// DescribeOutage describes why the primaries in one cluster must move.
func DescribeOutage(s *snapshot.Snapshot, det detection.Detection, datasets []*v1alpha1.Dataset) string {
	for _, d := range datasets {
		if f, _ := CurrentFault(s, d, d.Status.Primary); PrimaryFailed(s, det, d) {
			return fmt.Sprintf("the primary of dataset %s in cluster %s has failed (%s)", d.Name, d.Status.Primary, f.Describe())
		}
	}
	return fmt.Sprintf("cluster %s is lost", datasets[0].Status.Primary)
}

// WhyFailureRepeats explains why a failed primary is not failed over, or is empty. A fault that begins
// within the hold time after a failover for a fault was probably caused by the workload or the data, so
// another failover would only break another replica.
func WhyFailureRepeats(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) string {
	for _, d := range datasets {
		last := d.Status.LastFailure
		if last == nil || last.Epoch != d.Status.Epoch || !PrimaryFailed(s, det, d) {
			continue
		}
		if f, _ := CurrentFault(s, d, d.Status.Primary); s.Now.Add(-f.Lasted).Sub(last.At.Time) < max(HoldTime(app), s.Config.BreakerWindow) {
			return fmt.Sprintf(
				"the same fault occurred on the previous primary in cluster %s (%s), so the hub does not fail over again. Fix the cause, or fail over manually: "+
					"tripodctl failover %s",
				last.Cluster, last.Reason, snapshot.Key(app))
		}
	}
	return ""
}
