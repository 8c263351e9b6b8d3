package snapshot

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file derives what the evacuation of a region means for the rest of the engine.

// Steps of an evacuation, in addition to those of a maintenance.
const (
	StepEndRuns     = "end-runs"
	StepFailOver    = "fail-over"
	StepCommitAlone = "commit-alone"
	StepMoveVotes   = "move-votes"
	StepRejoinHub   = "rejoin-hub"
)

// ReasonRegionLost means that a run has ended because operators have declared a region lost.
const ReasonRegionLost = "RegionLost"

func (ix *index) addRegionLoss() {
	for _, run := range ix.Maintenances {
		if run.Spec.RegionLoss != nil && StageOf(run) != "" && (ix.RegionLoss == nil || ix.RegionLoss.CreationTimestamp.Before(&run.CreationTimestamp)) {
			ix.RegionLoss = run
		}
	}
	if ix.RegionLoss == nil {
		return
	}
	stated := ix.RegionLoss.Spec.RegionLoss.Datasets
	ix.statedLosses = make(map[types.NamespacedName]*v1alpha1.DatasetLoss, len(stated))
	for i := range stated {
		ix.statedLosses[types.NamespacedName{Namespace: stated[i].Namespace, Name: stated[i].Name}] = &stated[i]
	}
}

// StatedLoss returns a dataset's entry in the statement of the current region loss, or nil.
func (s *Snapshot) StatedLoss(d *v1alpha1.Dataset) *v1alpha1.DatasetLoss {
	return s.Index().statedLosses[Key(d)]
}

// Signatures returns the Approvals that hold the operators' signatures of a run's statement.
func (s *Snapshot) Signatures(run *v1alpha1.RecoveryRun) []*v1alpha1.Approval {
	return slices.DeleteFunc(slices.Clone(s.Index().Approvals[run.Name]), func(a *v1alpha1.Approval) bool { return a.Spec.Step != v1alpha1.StepConfirmLoss })
}

// HeardSinceStatement is true if a cluster has sent a heartbeat since a run's statement was written.
func (s *Snapshot) HeardSinceStatement(run *v1alpha1.RecoveryRun, cluster string) bool {
	for _, age := range s.Fleet.Sightings[cluster].HeardBy {
		if age <= max(s.Config.Suspect, s.Now.Sub(run.Spec.RegionLoss.DeclaredAt.Time)) {
			return true
		}
	}
	return slices.Contains(run.Status.Alive, cluster)
}

// Attested is true while a statement proves that a cluster has stopped.
func (s *Snapshot) Attested(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Attested
}

// DeclaredLost is true for a cluster in a lost region, even if it is connected again.
func (s *Snapshot) DeclaredLost(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return c.DeclaredLost
}

// PredatesRegionLoss is true for a run from before the current region loss.
func (s *Snapshot) PredatesRegionLoss(run *v1alpha1.RecoveryRun) bool {
	loss := s.Index().RegionLoss
	return loss != nil && run.CreationTimestamp.Before(&loss.CreationTimestamp)
}

// StandbyWaivedBy returns the evacuation that lets a dataset's primary commit alone, or nil. A planned evacuation does so
// only after its switchovers, and with them their approvals.
func (s *Snapshot) StandbyWaivedBy(d *v1alpha1.Dataset) *v1alpha1.RecoveryRun {
	for _, run := range s.Index().Maintenances {
		if run.Spec.Action != v1alpha1.ActionEvacuate || StageOf(run) == "" || run.Status.Phase == v1alpha1.RunRestoring {
			continue
		}
		inside := func(cluster string) bool {
			c, _ := s.Fleet.Cluster(cluster)
			return c.Region == run.Spec.From.Region
		}
		if (run.Spec.RegionLoss != nil || stepSucceeded(run, StepSwitchOver)) && !inside(d.Status.Primary) &&
			slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return inside(m.Cluster) }) {
			return run
		}
	}
	return nil
}

// ReturnsAfterLoss is true while an operator brings back the lost region of a cluster.
func (s *Snapshot) ReturnsAfterLoss(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return slices.ContainsFunc(s.Index().Maintenances, func(run *v1alpha1.RecoveryRun) bool {
		return run.Spec.RegionLoss != nil && run.Status.Phase == v1alpha1.RunRestoring && run.Spec.From.Region == c.Region
	})
}
