package targets

import (
	"fmt"
	"math"
	"time"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A promotion may lose what the old primary acknowledged between two instants: the last at which the
// target certainly had everything (Observed.Held), and the first at which the old primary had certainly
// stopped. Both are measured on the leader's monotonic clock. The second is unknown while the old primary
// may still write, so approvers see the data loss so far, plus time for approvals and fencing. Once the
// fence is proven, the actual bound must not exceed what they accepted. The accepted bound therefore
// holds, whatever kept the old primary running.

// EstimateLoss bounds the data loss of promoting target, for approvers to accept.
func EstimateLoss(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) v1alpha1.LossEstimate {
	loss, _ := estimate(s, d, target)
	return loss
}

// estimate also returns the data loss so far in seconds. An approval request that showed at least
// that much is still valid.
func estimate(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) (v1alpha1.LossEstimate, int64) {
	if d.Spec.Stateless {
		return v1alpha1.LossEstimate{}, 0
	}
	if s.TraitsOf(d).FromBackup {
		return backups.EstimateLoss(s, d, target, "")
	}
	if snapshot.PromotionUnresolved(d) {
		return lossAfterUnresolved(s, d, target)
	}
	over, silent := s.Fence(d.Status.Primary, 0)
	outlives := WhyOutlivesLease(s, d, d.Status.Primary)
	if silent <= s.Config.Suspect {
		outlives = ""
	}
	if outlives == "" && replicas.PrimaryFaulty(s, d) {
		outlives = "the failed primary may recover and accept writes"
	}
	o, seen := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: target}]
	switch {
	case seen && o.Held != nil:
		return lossByTrail(s, d, target, *o.Held, silent, outlives)
	case over && outlives == "":
		return lossByLag(s, d, target, outlives), 0 // the primary has stopped, but the target's reported lag keeps growing
	}
	loss := lossByLag(s, d, target, outlives)
	return loss, loss.Seconds
}

// lossByTrail applies to a target that certainly had every write some time ago.
func lossByTrail(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string, held, silent time.Duration, outlives string) (v1alpha1.LossEstimate, int64) {
	loss := v1alpha1.LossEstimate{Possible: true, Bytes: missingBytes(s, d, target)}
	if outlives == "" {
		soFar := max(0, held-silent) + s.Config.Transit()
		loss.Seconds = snapshot.CeilSeconds(soFar + s.Config.LeaseBound())
		loss.Message = fmt.Sprintf(
			"if dataset %s fails over to cluster %s, up to %d s of acknowledged writes may be lost. The replica there was %s behind when last observed",
			snapshot.Key(d), target, loss.Seconds, describeDistance(s, d, target))
		return loss, snapshot.CeilSeconds(soFar)
	}
	soFar := snapshot.CeilSeconds(held + s.Config.Transit())
	loss.Seconds = snapshot.CeilSeconds(held + s.Config.Transit() + s.Config.LeaseBound() + s.Config.Answer)
	loss.Message = fmt.Sprintf("if dataset %s fails over to cluster %s, up to %d s of acknowledged writes may be lost. "+
		"The loss can grow, because %s. If the primary in cluster %s is not stopped within %v, the run asks for approval again",
		snapshot.Key(d), target, soFar, outlives, d.Status.Primary, s.Config.Answer)
	return loss, soFar
}

// WhyOutlivesLease explains why a silent primary may keep writing after its lease has expired, or is
// empty.
func WhyOutlivesLease(s *snapshot.Snapshot, d *v1alpha1.Dataset, primary string) string {
	switch {
	case !replicas.IsGuarded(s, d, primary):
		return fmt.Sprintf("some processes may continue writing to dataset %s while cluster %s is disconnected from the hub",
			snapshot.Key(d), primary)
	case replicas.InFailsafe(s, d):
		return fmt.Sprintf("the disconnected primary in cluster %s may continue writing to dataset %s while its standbys are reachable",
			primary, snapshot.Key(d))
	}
	return ""
}

// missingBytes is the target's distance if positions count bytes, and otherwise 0.
func missingBytes(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) int64 {
	if s.TraitsOf(d).CountsRevisions {
		return 0
	}
	return distance(s, d, target)
}

func describeDistance(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) string {
	if s.TraitsOf(d).CountsRevisions {
		return fmt.Sprintf("%d revisions", distance(s, d, target))
	}
	return fmt.Sprintf("%d bytes", distance(s, d, target))
}

// distance is how far the target's position was behind the primary's when both were last observed.
func distance(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) int64 {
	t, seen := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: target}]
	if p, ok := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: d.Status.Primary}]; ok && seen {
		return max(0, p.PositionBytes-t.PositionBytes)
	}
	if t.LagBytes != nil {
		return *t.LagBytes
	}
	return 0
}

// lossByLag uses the target's own report, for a leader that has not had reports from both
// replicas since it started. It cannot bound a primary that outlives its lease.
func lossByLag(s *snapshot.Snapshot, d *v1alpha1.Dataset, target, outlives string) v1alpha1.LossEstimate {
	behind, known := ReportedLag(s, d, target)
	if !known {
		return snapshot.UnboundedLoss(fmt.Sprintf(
			"cluster %s does not report its replication lag behind the primary in cluster %s",
			target, d.Status.Primary))
	}
	// The lease counts for a connected primary too: it may fall silent just as the approval is given, and
	// the target then stops following it.
	loss := v1alpha1.LossEstimate{Possible: true, Seconds: snapshot.CeilSeconds(s.Config.LeaseBound() + behind), Bytes: missingBytes(s, d, target)}
	loss.Message = fmt.Sprintf(
		"if dataset %s fails over to cluster %s, up to %d s of recent writes may be lost. The replica there was %s behind when last observed",
		snapshot.Key(d), target, loss.Seconds, describeDistance(s, d, target))
	if outlives != "" {
		return snapshot.UnboundedLoss(outlives + "; " + loss.Message)
	}
	return loss
}

// ReportedLag bounds the time since a replica last had every write, by its own report, and returns false
// without one. A reported lag of zero covers only the WAL that has arrived, so the time in flight of the
// WAL and of the report is added.
func ReportedLag(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) (time.Duration, bool) {
	if t, seen := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: target}]; seen && t.LagSeconds != nil {
		return time.Duration(*t.LagSeconds)*time.Second + t.Age + s.Config.Transit(), true
	}
	ms := snapshot.MemberStatus(d, target)
	if ms == nil || ms.LagSeconds == nil {
		return 0, false
	}
	return time.Duration(*ms.LagSeconds)*time.Second + max(0, s.Now.Sub(ms.ObservedAt.Time)) + s.Config.Transit(), true
}

// LagAfterUnresolved bounds the time since a replica last had every acknowledged write, and returns
// false if that is unknown. A member of the committed sync set has everything that was acknowledged before
// the failed promotions. So has the old primary, which had stopped.
func LagAfterUnresolved(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) (time.Duration, bool) {
	if d.Status.UnsettledAfter == 0 {
		return 0, false
	}
	age, known := ageOf(s, d.Status.UnsettledAfter)
	if !snapshot.InSyncSet(d, target) {
		o := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: target}]
		if o.Held == nil {
			return 0, false
		}
		// Held may come from a former primary that still runs, which knows nothing of the writes after it.
		age = max(age, *o.Held)
	}
	return age + s.Config.Transit(), known
}

// ageOf bounds the age of a commit by the last renewal of any cluster that was applied before
// it. It returns false if this member has not applied renewals promptly since then.
func ageOf(s *snapshot.Snapshot, revision int64) (time.Duration, bool) {
	youngest := time.Duration(math.MaxInt64)
	for _, c := range s.Fleet.Clusters {
		_, age := s.Fence(c.Name, revision)
		youngest = min(youngest, age)
	}
	return youngest, youngest < s.Fleet.Prompt
}

// lossAfterUnresolved estimates for approvers what was acknowledged until the last designated primary
// stopped.
func lossAfterUnresolved(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) (v1alpha1.LossEstimate, int64) {
	named := d.Status.Primary
	lacks, known := LagAfterUnresolved(s, d, target)
	if !known {
		loss := snapshot.UnboundedLoss(fmt.Sprintf("cluster %s may have accepted writes to dataset %s during an earlier, unfinished failover. "+
			"The hub does not know how far behind cluster %s is", named, snapshot.Key(d), target))
		return loss, loss.Seconds
	}
	stopsBy, soFar := s.Config.LeaseBound()+s.Config.Answer, lacks
	if _, silent := s.Fence(named, 0); silent > s.Config.Suspect && WhyOutlivesLease(s, d, named) == "" && snapshot.InSyncSet(d, target) {
		stopsBy, soFar = s.Config.LeaseBound(), max(0, lacks-silent)
	}
	loss := v1alpha1.LossEstimate{Possible: true, Seconds: snapshot.CeilSeconds(soFar + stopsBy), Bytes: missingBytes(s, d, target)}
	loss.Message = fmt.Sprintf("if dataset %s fails over to cluster %s, up to %d s of writes may be lost. Cluster %s may already be running a primary. "+
		"If that primary is not stopped within %v, the run asks for approval again",
		snapshot.Key(d), target, loss.Seconds, named, s.Config.Answer)
	return loss, snapshot.CeilSeconds(soFar)
}
