// Package outages relates runs to the outages that they cover, and ranks an application's runs.
package outages

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// An outage lasts until its cluster reconnects and the run's application has no faulty primary there. A
// failover covers the current outage of each cluster that it leaves, until status.alive names that
// cluster. That field is committed, so the rule needs no clock and survives a change of leader.

// Leaves is true for a cluster in the site that a run leaves.
func Leaves(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	c.Name = cluster // it may have been removed from the fleet
	return detection.NoSite(run.Spec.Leaves()) || detection.InSite(c, run.Spec.From)
}

// Covers is true if a run covers the current outage of a cluster.
func Covers(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, cluster string) bool {
	return run.Spec.Action == v1alpha1.ActionFailover && !slices.Contains(run.Status.Alive, cluster) && Leaves(s, run, cluster) && !alive(s, run, cluster)
}

// CoveredClusters returns the clusters whose current outage a run covers.
func CoveredClusters(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) []string {
	var lost []string
	for _, c := range s.Fleet.Clusters {
		if Covers(s, run, c.Name) {
			lost = append(lost, c.Name)
		}
	}
	return lost
}

// Connected is true if a hub member has just received a heartbeat from the cluster. The class
// Healthy is weaker, because a member that has just started counts every lease from its start.
func Connected(s *snapshot.Snapshot, cluster string) bool {
	for _, age := range s.Fleet.Sightings[cluster].HeardBy {
		if age <= s.Config.Suspect {
			return true
		}
	}
	return false
}

// alive is true for a cluster that a run does not consider lost. A request that arrives while
// the lease is still valid was not made for an outage.
func alive(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, cluster string) bool {
	return (Connected(s, cluster) || !snapshot.IsAutomaticFailover(run) && IsNew(run) && !s.Fleet.Sightings[cluster].LeaseOver) && !hasFault(s, run, cluster)
}

// hasFault is true while a primary of the run's application has a fault in the cluster.
func hasFault(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, cluster string) bool {
	app := s.FindApplication(snapshot.ApplicationKey(run.Spec.Application))
	return app != nil && slices.ContainsFunc(s.DatasetsOf(app), func(d *v1alpha1.Dataset) bool {
		return d.Status.Primary == cluster && replicas.PrimaryFaulty(s, d)
	})
}

// Revived returns the live clusters that a failover's status.alive does not name yet.
func Revived(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) []string {
	if run.Spec.Action != v1alpha1.ActionFailover {
		return nil
	}
	var names []string
	for _, c := range s.Fleet.Clusters {
		if (detection.NoSite(run.Spec.Leaves()) || detection.InSite(c, run.Spec.From)) && !slices.Contains(run.Status.Alive, c.Name) && alive(s, run, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// rejections returns the rejections of an application's automatic failovers, for any outage.
func rejections(s *snapshot.Snapshot, app *v1alpha1.Application) []snapshot.Rejection {
	ix := s.Index()
	vetoes := ix.Rejections[snapshot.Key(app)]
	if plan := snapshot.AutomaticPlanFor(s, app); plan != nil {
		return slices.Concat(vetoes, ix.PlanRejections[plan.Name])
	}
	return vetoes
}

// PlanRunFor returns a plan's run for the outage of a cluster, or nil. That is the automatic run,
// whatever its result, or a requested move from that cluster that has changed something.
func PlanRunFor(s *snapshot.Snapshot, plan, lost string) *v1alpha1.RecoveryRun {
	var first *v1alpha1.RecoveryRun
	for _, r := range s.Index().PlanRuns {
		requested := !snapshot.IsAutomaticFailover(r) && !snapshot.Finished(r.Status.Phase) && r.Spec.Action != v1alpha1.ActionDrill
		stands := r.Spec.Plan == plan && (snapshot.IsAutomaticFailover(r) && Covers(s, r, lost) || requested && Leaves(s, r, lost) && HasChanged(s, r))
		if stands && (first == nil || ByArrival(r, first) < 0) {
			first = r
		}
	}
	return first
}

// RejectedIn names the automatic run in which a user or a hook rejected the failover for this
// outage, or is empty.
func RejectedIn(s *snapshot.Snapshot, app *v1alpha1.Application, lost []*v1alpha1.Dataset) string {
	from := lost[0].Status.Primary
	for _, v := range rejections(s, app) {
		if Covers(s, v.Run, from) && (v.Epoch == 0 || v.Epoch == snapshot.NextEpoch(lost)) {
			return fmt.Sprintf("the automatic failover %s was cancelled (%s). The hub starts no other automatic failover during this outage of cluster %s. "+
				"To fail over now: tripodctl failover %s",
				v.Run.Name, v.Why, from, snapshot.Key(app))
		}
	}
	return ""
}
