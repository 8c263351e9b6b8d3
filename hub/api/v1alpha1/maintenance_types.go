package v1alpha1

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ActionMaintenance drains a center or a cluster, keeps it drained, and restores it when
// an Approval with StepEnd ends the maintenance.
const ActionMaintenance Action = "Maintenance"

// StepEnd ends a maintenance, with the decision Approve.
const StepEnd = "end"

// Phases of a maintenance run, between Pending and Completed or Aborted.
const (
	RunDraining  RunPhase = "Draining"
	RunDrained   RunPhase = "Drained"
	RunRestoring RunPhase = "Restoring"
)

// Conditions of a maintenance.
const (
	// ConditionSafeToPowerOff is True on a maintenance run while its center or cluster may be switched off.
	ConditionSafeToPowerOff = "SafeToPowerOff"
	// ConditionMaintenance is present on a Cluster under maintenance, and on each Placement that
	// divides replicas over such a cluster. Its reason is a MaintenanceStage. On a Placement it is
	// False if replicas cannot leave the cluster.
	ConditionMaintenance = "Maintenance"
)

// MaintenanceStage is how far the maintenance of a cluster has come.
type MaintenanceStage string

// Stages of a maintenance, in order.
const (
	// MaintenanceDraining means that other clusters take over, while the workloads still run in this one.
	MaintenanceDraining MaintenanceStage = "Draining"
	// MaintenanceStoppingWorkloads means that the cluster's share of divided workloads is scaled to zero.
	MaintenanceStoppingWorkloads MaintenanceStage = "StoppingWorkloads"
	// MaintenanceDrained means that the cluster is expected to be switched off.
	MaintenanceDrained MaintenanceStage = "Drained"
	// MaintenanceRestoring means that the workloads start again, before clients return to them.
	MaintenanceRestoring MaintenanceStage = "Restoring"
)

// MaintenanceStage is empty for a cluster that is not under maintenance.
func (c *Cluster) MaintenanceStage() MaintenanceStage {
	if condition := meta.FindStatusCondition(c.Status.Conditions, ConditionMaintenance); condition != nil {
		return MaintenanceStage(condition.Reason)
	}
	return ""
}

// MaintenanceStatus is the progress of a maintenance run.
type MaintenanceStatus struct {
	// Blockers lists up to 20 problems that the run is waiting for.
	Blockers []MaintenanceFinding `json:"blockers,omitempty"`
	// Warnings lists up to 20 objects that are unavailable or less protected while the center or cluster is powered
	// off. Warnings do not block the run.
	Warnings []MaintenanceFinding `json:"warnings,omitempty"`
	// Applications lists the applications that had a primary in the center or cluster when the maintenance started.
	// They are switched back when it ends.
	Applications []MaintenanceOrigin `json:"applications,omitempty"`
	// Services lists the ActiveOnly GlobalServices that routed to the center or cluster when the maintenance started.
	Services []MaintenanceOrigin `json:"services,omitempty"`
	// HubMembers lists the hub members that must vote again when an evacuation ends.
	HubMembers []HubMember `json:"hubMembers,omitempty"`
	// DrainedAt is when the center or cluster first became safe to power off.
	DrainedAt *metav1.MicroTime `json:"drainedAt,omitempty"`
	// EndedBy is the user who has ended the maintenance.
	EndedBy string `json:"endedBy,omitempty"`
}

// MaintenanceFinding is a blocker or a warning.
type MaintenanceFinding struct {
	// Object is the kind and the name, such as "Dataset pay/ledger-db".
	Object string `json:"object"`
	// Message describes the object's state.
	Message string `json:"message"`
	// Command resolves the finding, or shows more about it.
	Command string `json:"command,omitempty"`
}

// MaintenanceOrigin records where an object was active before a maintenance.
type MaintenanceOrigin struct {
	// Namespace of the object.
	Namespace string `json:"namespace"`
	// Name of the object.
	Name string `json:"name"`
	// Cluster in which the object was active.
	Cluster string `json:"cluster"`
	// Plan is the RecoveryPlan with which an evacuation moves the application.
	Plan string `json:"plan,omitempty"`
}

// SafeToPowerOff is true while the center or cluster of a maintenance run may be switched off.
func (r *RecoveryRun) SafeToPowerOff() bool {
	return meta.IsStatusConditionTrue(r.Status.Conditions, ConditionSafeToPowerOff)
}

// EndCommand is the command that ends a maintenance run.
func (r *RecoveryRun) EndCommand() string {
	if r.Spec.Action == ActionEvacuate {
		return "tripodctl region return " + r.Spec.From.Region
	}
	return "tripodctl maintenance end " + r.Spec.From.Name()
}

// whyNotEnd says why an Approval with StepEnd would have no effect, or is empty.
func (r *RecoveryRun) whyNotEnd() string {
	switch {
	case !r.Spec.Action.Drains():
		return "is not a maintenance run, so there is no maintenance to end"
	case r.Status.Phase.Finished(), r.Status.Phase == RunRestoring:
		return "is in phase " + r.phaseText() + ", so its maintenance has already ended"
	}
	return ""
}

func secondMaintenance(first *RecoveryRun) string {
	return fmt.Sprintf(
		"%s is under maintenance (run %s), and a second maintenance could break the hub's quorum or stop a database's last replica. "+
			"End the current maintenance first with: %s",
		first.Spec.From.Name(), first.Name, first.EndCommand())
}
