package failover

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/maintenance"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// markMaintenance marks the clusters under maintenance in this turn's copy of the fleet. The loss of a region takes precedence.
func (t *turn) markMaintenance() {
	i := slices.IndexFunc(t.Index().Maintenances, func(run *v1alpha1.RecoveryRun) bool { return snapshot.StageOf(run) != "" })
	if i < 0 {
		return
	}
	run := cmp.Or(t.Index().RegionLoss, t.Index().Maintenances[i])
	stage := snapshot.StageOf(run)
	t.Fleet.Clusters = slices.Clone(t.Fleet.Clusters)
	t.out.Maintenance, t.out.Evacuated = map[string]metav1.Condition{}, map[string]metav1.Condition{}
	for i := range t.Fleet.Clusters {
		c := &t.Fleet.Clusters[i]
		if !detection.InSite(*c, run.Spec.From) {
			continue
		}
		c.Maintenance = true
		c.ExpectedDown = stage == v1alpha1.MaintenanceDrained &&
			!slices.ContainsFunc(t.Datasets, func(d *v1alpha1.Dataset) bool { return snapshot.HasPrimaryRole(d, c.Name) })
		message := fmt.Sprintf("%s is under maintenance (run %s). See tripodctl maintenance status", detection.SiteName(run.Spec.From), run.Name)
		if run.Spec.Action == v1alpha1.ActionEvacuate {
			message = fmt.Sprintf("region %s is evacuated (run %s). See tripodctl region status", c.Region, run.Name)
			t.markEvacuated(c, run, message)
		}
		t.out.Maintenance[c.Name] = metav1.Condition{Type: v1alpha1.ConditionMaintenance, Status: metav1.ConditionTrue, Reason: string(stage), Message: message}
	}
}

func (t *turn) markEvacuated(c *Cluster, run *v1alpha1.RecoveryRun, message string) {
	reason := "Planned"
	if loss := run.Spec.RegionLoss; loss != nil {
		reason = "Lost"
		c.DeclaredLost, c.ExpectedDown = true, true
		c.Attested = slices.Contains(loss.StoppedClusters, c.Name) && !t.HeardSinceStatement(run, c.Name)
	}
	if run.Status.Phase != v1alpha1.RunRestoring {
		t.out.Evacuated[c.Name] = metav1.Condition{Type: v1alpha1.ConditionRegionEvacuated, Status: metav1.ConditionTrue, Reason: reason, Message: message}
	}
}

// advanceMaintenance advances each maintenance run by one step.
func (t *turn) advanceMaintenance() {
	for _, run := range t.Index().Maintenances {
		x := maintenance.Next(t.caseOf(State{}, run))
		t.collect(x.Step)
		t.out.Create = append(t.out.Create, x.Create...)
		t.out.TransferLeadership = cmp.Or(t.out.TransferLeadership, x.NewLeader)
		t.out.DemoteMember = cmp.Or(t.out.DemoteMember, x.DemoteMember)
		t.out.AddMembers = append(t.out.AddMembers, x.AddMembers...)
	}
}
