// Package targets chooses the cluster that takes over, and estimates the data loss.
package targets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Target is a cluster that could take over, and under which conditions.
type Target struct {
	Cluster string
	// NeedsApproval explains why an approval is required, or is empty.
	NeedsApproval string
	Loss          v1alpha1.LossEstimate
	// SoFar is Loss without the allowance for approvals and fencing, in seconds.
	SoFar int64
}

// Exceeds is true if the target may lose more than approvers were shown.
func (t Target) Exceeds(shown *v1alpha1.LossEstimate) bool {
	return t.SoFar > shown.Seconds || t.Loss.Possible && !shown.Possible
}

// Candidate ranks one cluster for all datasets of an application.
type Candidate struct {
	Target
	Sync, SameRegion, restores bool
	// unresolved is the last designated primary, which may have acknowledged writes that this candidate
	// lacks, or is empty. The next field is true if the candidate can lack nothing else.
	unresolved string
	inSet      bool
	Held       string // why it should not take over now, or empty
	// ignoresHold is true if the hold does not delay a lossless failover.
	ignoresHold bool
	// absent is a standby of the quorum that this one cannot be compared with, or empty.
	absent string
	// differs describes a replica that may be promoted although it differs from its primary, or is empty.
	differs string
	// missingRevisions is how far the replicas are behind whose positions do not count bytes.
	missingRevisions int64
	// partial is true if the cluster does not meet all requirements of the backup that it would restore.
	partial bool
	// stated is true if the statement of a region loss bounds the data loss.
	stated bool
	// underMaintenance is true if the cluster is being drained, or is drained.
	underMaintenance bool
}

// Choose returns the best target for datasets that move together, or why there is none. A target in the
// committed sync set and the same region may be automatic. Every other one requires an approval
// (docs/safety.md#the-sync-set, #detection).
func Choose(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) (Target, string) {
	c, why := ChooseBetween(s, det, app, datasets, v1alpha1.Place{}, v1alpha1.Place{})
	return c.Target, why
}

// ChooseBetween is Choose among the clusters that a run between two sites may use.
func ChooseBetween(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset,
	from, to v1alpha1.Place) (Candidate, string) {
	var found []Candidate
	why := ""
	for _, m := range datasets[0].Spec.Members {
		c, reason := Evaluate(s, det, app, datasets, m.Cluster)
		if site, _ := s.Fleet.Cluster(m.Cluster); reason == "" && !detection.MayTarget(site, from, to) {
			reason = fmt.Sprintf("cluster %s is outside the requested destination", m.Cluster)
			if detection.NoSite(to) || detection.InSite(site, to) {
				reason = fmt.Sprintf("cluster %s is at the site that the application must leave", m.Cluster)
			}
		}
		if reason != "" {
			if m.Cluster != datasets[0].Status.Primary {
				why += reason + "; "
			}
			continue
		}
		found = append(found, c)
	}
	if len(found) == 0 {
		return Candidate{}, fmt.Sprintf("no target cluster can take over (%s). Repair one of the standbys, or add a replica to the dataset's spec.members",
			strings.TrimSuffix(why, "; "))
	}
	slices.SortStableFunc(found, compareCandidates)
	return found[0], ""
}

// Evaluate evaluates one cluster as the target of all datasets, or says why it cannot be one.
func Evaluate(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset, name string) (Candidate, string) {
	c := Candidate{Target: Target{Cluster: name}, Sync: true, SameRegion: true, inSet: true, underMaintenance: s.UnderMaintenance(name)}
	to, ok := s.Fleet.Cluster(name)
	if !ok {
		return c, fmt.Sprintf("cluster %s is not among the hub's accepted clusters (see kubectl get clusters)", name)
	}
	if class := det.Classes[name]; class != detection.Healthy && !takesOverWithoutAPIServer(s, det, app, datasets, name) {
		return c, fmt.Sprintf("cluster %s is %s", name, snapshot.DescribeClass(class))
	}
	for _, d := range datasets {
		if why := whyIneligible(s, det, d, name); why != "" {
			return c, why
		}
		if why, allowed := replicas.WhyContentsDiffer(d, name); allowed {
			c.differs = cmp.Or(c.differs, why)
		}
		from, known := s.Fleet.Cluster(d.Status.Primary)
		c.SameRegion = c.SameRegion && known && from.Region == to.Region
		if snapshot.PromotionUnresolved(d) {
			c.unresolved = d.Status.Primary
		}
		c.partial = c.partial || backups.WhyPartial(s, d, name, "") != ""
		c.inSet = c.inSet && snapshot.InSyncSet(d, name)
		c.restores = c.restores || s.TraitsOf(d).FromBackup
		c.addLoss(s, det, d)
	}
	c.Held, c.ignoresHold = replicas.WhyHeld(s, app, datasets, name), replicas.MayIgnoreHold(s, app, datasets, name)
	c.NeedsApproval = needsApproval(app, c, to)
	return c, ""
}

// whyIneligible says why a cluster's replica of one dataset must not be promoted, or is empty.
func whyIneligible(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset, name string) string {
	if snapshot.Member(d, name) == nil {
		return fmt.Sprintf("cluster %s has no replica of dataset %s", name, snapshot.Key(d))
	}
	if d.Status.Primary == name {
		return fmt.Sprintf("the target cluster %s is the primary already", name)
	}
	if o, ok := s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: name}]; ok && o.State == v1alpha1.StateDiverged {
		return fmt.Sprintf("the replica in cluster %s has diverged from the primary", name)
	}
	if f, failed := replicas.Failure(s, d, name); failed {
		return fmt.Sprintf("the replica in cluster %s has failed (%s)", name, f.Describe())
	}
	if why, allowed := replicas.WhyContentsDiffer(d, name); why != "" && !allowed {
		return why
	}
	return cmp.Or(
		replicas.CollationMismatch(s, d, name),
		replicas.WhyGuardRefuses(s, d, name),
		replicas.WhyIncomplete(s, d, name),
		replicas.WhyNoStorageAccess(s, d, name),
		replicas.WhyNotFollowing(s, det, d, name),
	)
}

// addLoss accounts for the writes of one dataset that the candidate may lack. Any such loss requires an approval.
func (c *Candidate) addLoss(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) {
	var loss v1alpha1.LossEstimate
	var soFar int64
	undone := undoneRestore(d, c.Cluster)
	stated, isStated := StatedLoss(s, d, d.Status.Primary, c.Cluster)
	switch {
	case undone != "":
		c.differs = undone
		c.inSet = false
		loss, soFar = snapshot.UnboundedLoss(undone), snapshot.UnknownLoss
	case isStated:
		c.stated = true
		loss, soFar = stated, stated.Seconds
	case !replicas.Lossless(s, det, d, c.Cluster) || snapshot.PromotionUnresolved(d):
		if slices.Contains(d.Status.Quorum.Members(), c.Cluster) {
			c.absent = replicas.AbsentFromQuorum(s, det, d)
		}
		if s.TraitsOf(d).CountsRevisions {
			c.missingRevisions += distance(s, d, c.Cluster)
		}
		loss, soFar = estimate(s, d, c.Cluster)
	default:
		return
	}
	c.Sync = false
	c.Loss = snapshot.WorseLoss(c.Loss, loss)
	c.SoFar = max(c.SoFar, soFar)
}

// undoneRestore describes a replica whose promotion would undo a data replacement, or is empty.
func undoneRestore(d *v1alpha1.Dataset, cluster string) string {
	if !d.Status.HasReplacedData(cluster) {
		return ""
	}
	return fmt.Sprintf("the replica in cluster %s still has the data of dataset %s from before restore %s",
		cluster, snapshot.Key(d), d.Status.DataReplacement.Restore)
}

// takesOverWithoutAPIServer is true if a cluster whose API server is down can end an outage. It can promote guarded
// databases, but cannot start workloads. A move that is not urgent waits for the API server.
func takesOverWithoutAPIServer(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset, name string) bool {
	urgent := func(d *v1alpha1.Dataset) bool {
		return !det.Connected(d.Status.Primary) || replicas.PrimaryFailed(s, det, d)
	}
	return app.Spec.Standby == nil && slices.ContainsFunc(datasets, urgent) &&
		!slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return !replicas.Operable(s, det, d, name) })
}

// ForSwitchover returns the candidate as the target of a planned move, which loses nothing and can wait for a hold.
func (c Candidate) ForSwitchover(s *snapshot.Snapshot, app *v1alpha1.Application) Candidate {
	to, _ := s.Fleet.Cluster(c.Cluster)
	c.Sync, c.Loss, c.ignoresHold = true, v1alpha1.LossEstimate{}, false
	c.NeedsApproval = needsApproval(app, c, to)
	return c
}

func needsApproval(app *v1alpha1.Application, c Candidate, to detection.Cluster) string {
	policy := app.Spec.Failover
	switch {
	case c.differs != "":
		return fmt.Sprintf("%s. If this replica is promoted, its differing data permanently replaces the primary's", c.differs)
	case c.stated:
		return "the primary's region was declared lost"
	case c.restores:
		return fmt.Sprintf("the data in cluster %s would be restored from a backup", c.Cluster)
	case c.unresolved != "" && c.inSet:
		return fmt.Sprintf("cluster %s may have accepted writes during an earlier, unfinished failover", c.unresolved)
	case !c.Sync && c.absent != "":
		return fmt.Sprintf("cluster %s is unavailable, and may hold acknowledged writes that cluster %s lacks", c.absent, c.Cluster)
	case !c.Sync:
		return fmt.Sprintf("cluster %s is not a synchronous standby", c.Cluster)
	case !c.SameRegion && policy.AcrossRegions != v1alpha1.FailoverAutomatic:
		return fmt.Sprintf("cluster %s is in another region (%s), and the application does not allow automatic moves across regions (spec.failover.acrossRegions)",
			c.Cluster, to.Region)
	case c.SameRegion && (policy.WithinRegion == v1alpha1.FailoverApproval || policy.WithinRegion == v1alpha1.FailoverManual):
		return "the application's failover policy requires an approval even within a region (spec.failover.withinRegion)"
	case c.Held != "" && !c.ignoresHold:
		return c.Held
	}
	return ""
}
