package snapshot

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file derives what a maintenance means for the rest of the engine. The committed journal of
// the maintenance run is the only source, so a new leader derives the same.

// StageOf is empty before a maintenance has begun, and after it has returned its clusters to service.
func StageOf(run *v1alpha1.RecoveryRun) v1alpha1.MaintenanceStage {
	switch m := run.Status.Maintenance; {
	case m == nil, stepSucceeded(run, StepStartWorkloads):
		return ""
	case stepSucceeded(run, StepReconnect):
		return v1alpha1.MaintenanceRestoring
	case m.DrainedAt != nil, run.Spec.RegionLoss != nil:
		return v1alpha1.MaintenanceDrained
	case stepSucceeded(run, StepExpireNames):
		return v1alpha1.MaintenanceStoppingWorkloads
	}
	return v1alpha1.MaintenanceDraining
}

func stepSucceeded(run *v1alpha1.RecoveryRun, name string) bool {
	s := FindStep(&run.Status, name, "")
	return s != nil && s.State == v1alpha1.StepSucceeded
}

// HasPrimaryRole is also true for both sides of a role change that is under way.
func HasPrimaryRole(d *v1alpha1.Dataset, cluster string) bool {
	st := &d.Status
	leaves := st.Phase != v1alpha1.DatasetSteady && st.Phase != v1alpha1.DatasetClosing && st.PreviousPrimary == cluster
	return st.Primary == cluster || leaves || st.CatchUp != nil && st.CatchUp.Target == cluster
}

func (s *Snapshot) UnderMaintenance(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Maintenance
}

func MaintenanceHold(cluster string) string {
	return fmt.Sprintf("cluster %s is under maintenance or is being evacuated (see tripodctl maintenance status and the Cluster's spec.taints)", cluster)
}

// DrainsNames is true when names are to leave a cluster. A maintenance first starts the replicas
// that will take its clients.
func (s *Snapshot) DrainsNames(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Maintenance && !slices.ContainsFunc(s.Index().Maintenances, func(run *v1alpha1.RecoveryRun) bool {
		return StageOf(run) != "" && run.Spec.RegionLoss == nil && detection.InSite(c, run.Spec.From) && !stepSucceeded(run, StepScaleUp)
	})
}

// RestoredOrigin is the cluster to which the end of a maintenance returns a name, or empty.
func (s *Snapshot) RestoredOrigin(g *v1alpha1.GlobalService) string {
	for _, run := range s.Index().Maintenances {
		if stepSucceeded(run, StepStartWorkloads) {
			if origin := OriginOf(run.Status.Maintenance.Services, Key(g)); len(g.EndpointsIn([]string{origin})) > 0 {
				return origin
			}
		}
	}
	return ""
}

func OriginOf(origins []v1alpha1.MaintenanceOrigin, name types.NamespacedName) string {
	for _, o := range origins {
		if o.Name == name.Name && o.Namespace == name.Namespace {
			return o.Cluster
		}
	}
	return ""
}

// maintenanceOf returns the journal of the maintenance that has started a run in a step, or nil.
func (ix *index) maintenanceOf(run *v1alpha1.RecoveryRun, step string) *v1alpha1.MaintenanceStatus {
	if parent := ix.ParentOf(run); parent != nil && parent.Status.Maintenance != nil && run.Name == StepRunName(parent, step, run.Spec.Plan) {
		return parent.Status.Maintenance
	}
	return nil
}

// OriginsFor reports whether a run switches primaries back after a maintenance, and where they were.
func (ix *index) OriginsFor(run *v1alpha1.RecoveryRun) (origins []v1alpha1.MaintenanceOrigin, restores bool) {
	if m := ix.maintenanceOf(run, StepSwitchBack); m != nil {
		return m.Applications, true
	}
	return nil, false
}

// DrainEndedBy is the user who has ended the maintenance for which a run moves primaries away, or empty.
func (ix *index) DrainEndedBy(run *v1alpha1.RecoveryRun) string {
	if m := cmp.Or(ix.maintenanceOf(run, StepSwitchOver), ix.maintenanceOf(run, StepFailOver)); m != nil {
		return m.EndedBy
	}
	return ""
}

// StepRunName depends on committed names alone, so that two leaders create one run. An evacuation has a run for each plan.
func StepRunName(maintenance *v1alpha1.RecoveryRun, step, plan string) string {
	if maintenance.Spec.Action == v1alpha1.ActionEvacuate && plan != "" {
		step += "." + plan
	}
	return FitName(maintenance.Name + "." + step)
}
