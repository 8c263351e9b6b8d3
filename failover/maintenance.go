package failover

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file derives what a maintenance means for the rest of the engine. The committed journal of
// the maintenance run is the only source, so a new leader derives the same.

// stageOf is empty before a maintenance has begun, and after it has returned its clusters to service.
func stageOf(run *v1alpha1.RecoveryRun) v1alpha1.MaintenanceStage {
	switch m := run.Status.Maintenance; {
	case m == nil, stepSucceeded(run, stepStartWorkloads):
		return ""
	case stepSucceeded(run, stepReconnect):
		return v1alpha1.MaintenanceRestoring
	case m.DrainedAt != nil:
		return v1alpha1.MaintenanceDrained
	case stepSucceeded(run, stepExpireNames):
		return v1alpha1.MaintenanceStoppingWorkloads
	}
	return v1alpha1.MaintenanceDraining
}

func stepSucceeded(run *v1alpha1.RecoveryRun, name string) bool {
	s := journalled(&run.Status, name, "")
	return s != nil && s.State == v1alpha1.StepSucceeded
}

// markMaintenance sets Maintenance and ExpectedDown in this turn's copy of the fleet.
func (t *turn) markMaintenance() {
	for _, run := range t.indexed().maintenances {
		stage := stageOf(run)
		if stage == "" {
			continue
		}
		t.Fleet.Clusters, t.out.Maintenance = slices.Clone(t.Fleet.Clusters), map[string]metav1.Condition{}
		for i := range t.Fleet.Clusters {
			c := &t.Fleet.Clusters[i]
			if !within(*c, run.Spec.From) {
				continue
			}
			c.Maintenance = true
			c.ExpectedDown = stage == v1alpha1.MaintenanceDrained &&
				!slices.ContainsFunc(t.Datasets, func(d *v1alpha1.Dataset) bool { return hasPrimaryRole(d, c.Name) })
			t.out.Maintenance[c.Name] = metav1.Condition{Type: v1alpha1.ConditionMaintenance, Status: metav1.ConditionTrue, Reason: string(stage),
				Message: fmt.Sprintf("%s is under maintenance (run %s): see tripodctl maintenance status", placeName(run.Spec.From), run.Name)}
		}
		return
	}
}

// hasPrimaryRole is also true for both sides of a role change that is under way.
func hasPrimaryRole(d *v1alpha1.Dataset, cluster string) bool {
	st := &d.Status
	leaves := st.Phase != v1alpha1.DatasetSteady && st.Phase != v1alpha1.DatasetClosing && st.PreviousPrimary == cluster
	return st.Primary == cluster || leaves || st.CatchUp != nil && st.CatchUp.Target == cluster
}

func (s *Snapshot) underMaintenance(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Maintenance
}

func maintenanceHold(cluster string) string {
	return cluster + " is under maintenance, or has the taint Evacuate: see tripodctl maintenance status"
}

// onlyLosslessTarget is true while a cluster is in every sync set, and no standby in service is.
// A failover to it then needs no approval: the maintenance has not released the cluster.
func (s copyFacts) onlyLosslessTarget(datasets []*v1alpha1.Dataset, cluster string) bool {
	return !slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool {
		return !synchronous(d, cluster) || slices.ContainsFunc(d.Status.Synchronous(), func(other string) bool {
			return other != d.Status.Primary && !s.underMaintenance(other)
		})
	})
}

// drainsNames is true when names are to leave a cluster. A maintenance first starts the replicas
// that will take its clients.
func (s *Snapshot) drainsNames(cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Maintenance && !slices.ContainsFunc(s.indexed().maintenances, func(run *v1alpha1.RecoveryRun) bool {
		return stageOf(run) != "" && within(c, run.Spec.From) && !stepSucceeded(run, stepScaleUp)
	})
}

// restoredOrigin is the cluster to which the end of a maintenance returns a name, or empty.
func (s *Snapshot) restoredOrigin(g *v1alpha1.GlobalService) string {
	for _, run := range s.indexed().maintenances {
		if stepSucceeded(run, stepStartWorkloads) {
			if origin := originOf(run.Status.Maintenance.Services, key(g)); len(g.EndpointsIn([]string{origin})) > 0 {
				return origin
			}
		}
	}
	return ""
}

func originOf(origins []v1alpha1.MaintenanceOrigin, name types.NamespacedName) string {
	for _, o := range origins {
		if o.Name == name.Name && o.Namespace == name.Namespace {
			return o.Cluster
		}
	}
	return ""
}

// maintenanceOf returns the journal of the maintenance that has started a run in a step, or nil.
func (ix *index) maintenanceOf(run *v1alpha1.RecoveryRun, step string) *v1alpha1.MaintenanceStatus {
	if parent := ix.parentOf(run); parent != nil && parent.Status.Maintenance != nil && run.Name == stepRunName(parent, step) {
		return parent.Status.Maintenance
	}
	return nil
}

// originsFor tells whether a run switches primaries back after a maintenance, and where they were.
func (ix *index) originsFor(run *v1alpha1.RecoveryRun) (origins []v1alpha1.MaintenanceOrigin, restores bool) {
	if m := ix.maintenanceOf(run, stepSwitchBack); m != nil {
		return m.Applications, true
	}
	return nil, false
}

// drainEndedBy is the user who has ended the maintenance for which a run moves primaries away, or empty.
func (ix *index) drainEndedBy(run *v1alpha1.RecoveryRun) string {
	if m := ix.maintenanceOf(run, stepSwitchOver); m != nil {
		return m.EndedBy
	}
	return ""
}

// stepRunName depends on committed names alone, so that two leaders create one run.
func stepRunName(maintenance *v1alpha1.RecoveryRun, step string) string {
	return fitted(maintenance.Name + "." + step)
}
