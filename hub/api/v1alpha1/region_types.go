package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ActionEvacuate moves everything out of a region, including the hub's majority, and moves it back when an Approval with
// StepEnd asks for that. With spec.regionLoss it fails over, and otherwise it switches over.
const ActionEvacuate Action = "Evacuate"

// StepConfirmLoss is the step of an Approval that holds an operator's signature of spec.regionLoss. Only the hub creates it.
const StepConfirmLoss = "confirm-loss"

// Conditions of a Cluster that describe its region.
const (
	// ConditionRegionEvacuated is present on each Cluster of an evacuated region until its return begins. The reason is Lost
	// or Planned.
	ConditionRegionEvacuated = "RegionEvacuated"
	// ConditionSurvivesRegionLoss is True on a Cluster if the fleet could lose the cluster's whole region now. It is absent
	// in a fleet with one region.
	ConditionSurvivesRegionLoss = "SurvivesRegionLoss"
)

// Drains is true for the actions that take a site out of service until an operator ends the run.
func (a Action) Drains() bool { return a == ActionMaintenance || a == ActionEvacuate }

// RegionLoss is the statement in which two operators declare that a whole region has stopped. It authorizes the hub's
// recovery, attests that the region's primaries have stopped, and accepts the listed data loss.
type RegionLoss struct {
	// Region is the lost region.
	// +kubebuilder:validation:MaxLength=63
	Region string `json:"region"`
	// Hub is the hub's cluster ID, in hexadecimal digits.
	// +kubebuilder:validation:MaxLength=16
	Hub string `json:"hub"`
	// Incarnation is the hub generation in which the statement was made. A recovery begins the next one.
	Incarnation int64 `json:"incarnation"`
	// Member is the hub member that carries out the statement.
	// +kubebuilder:validation:MaxLength=253
	Member string `json:"member"`
	// ExcludedMembers lists the other hub members if the hub has no quorum. The hub is then recovered without them.
	// +kubebuilder:validation:MaxItems=32
	ExcludedMembers []HubMember `json:"excludedMembers,omitempty"`
	// StoppedClusters lists the clusters that the operators attest to be without power. It omits the region's connected
	// clusters, whose agents stop their own databases.
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=63
	StoppedClusters []string `json:"stoppedClusters,omitempty"`
	// IgnoredAddresses accept connections, but the operators attest that nothing in the region runs behind them.
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=261
	IgnoredAddresses []string `json:"ignoredAddresses,omitempty"`
	// LastContact is when the hub member last received a heartbeat from the region, if it knows that.
	LastContact *metav1.MicroTime `json:"lastContact,omitempty"`
	// StoppedAt is the time by which the region had stopped. The data loss is bounded only if this is true.
	StoppedAt metav1.MicroTime `json:"stoppedAt"`
	// Datasets lists what each Dataset with a replica in the region may lose.
	// +kubebuilder:validation:MaxItems=4096
	Datasets []DatasetLoss `json:"datasets,omitempty"`
	// Plan recovers the applications that it selects, unless they have a mandatory plan.
	// +kubebuilder:validation:MaxLength=253
	Plan string `json:"plan,omitempty"`
	// Reason says how the operator knows that the region has stopped.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
	// DeclaredBy is the first operator.
	// +kubebuilder:validation:MaxLength=253
	DeclaredBy string `json:"declaredBy"`
	// DeclaredAt is when the statement was written.
	DeclaredAt metav1.MicroTime `json:"declaredAt"`
	// ExpiresAt is when the statement becomes void unless a second operator has signed it.
	ExpiresAt metav1.MicroTime `json:"expiresAt"`
}

// HubMember is the name and location of a hub member.
type HubMember struct {
	// Name of the member.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Region in which the member runs.
	// +kubebuilder:validation:MaxLength=253
	Region string `json:"region,omitempty"`
	// Center in which the member runs.
	// +kubebuilder:validation:MaxLength=253
	Center string `json:"center,omitempty"`
	// Address is the member's host name or IP address.
	// +kubebuilder:validation:MaxLength=253
	Address string `json:"address,omitempty"`
}

// DatasetLoss is what the loss of a region means for one Dataset.
type DatasetLoss struct {
	// Namespace of the Dataset.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace"`
	// Name of the Dataset.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Application is the Application that lists the Dataset.
	// +kubebuilder:validation:MaxLength=253
	Application string `json:"application,omitempty"`
	// Primary is the cluster of the last known primary.
	// +kubebuilder:validation:MaxLength=63
	Primary string `json:"primary"`
	// Target is the cluster that will run the primary. It is empty if the Dataset cannot be recovered.
	// +kubebuilder:validation:MaxLength=63
	Target string `json:"target,omitempty"`
	// Seconds is the time before stoppedAt whose acknowledged writes may be lost. It is absent if there is no known bound.
	Seconds *int64 `json:"seconds,omitempty"`
	// Problem says why the Dataset cannot be recovered.
	// +kubebuilder:validation:MaxLength=256
	Problem string `json:"problem,omitempty"`
}

// RegionRisk is something that would not survive the loss of a region, or would delay the recovery.
type RegionRisk struct {
	// Check is OperatorKeys, HubMember, Replica, Lag, OnlyInRegion, Hook, or the name of a preflight check such as Capacity.
	Check              string `json:"check"`
	MaintenanceFinding `json:",inline"`
}
