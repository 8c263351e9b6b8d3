package v1alpha1

// ConditionReduced is present on a Placement with spec.whileCenterLost. It is True while the Placement has shrunk.
const ConditionReduced = "Reduced"

// Reasons of the condition Reduced.
const (
	ReasonCenterLost   = "CenterLost"
	ReasonNoCenterLost = "NoCenterLost"
	ReasonRunsDatabase = "RunsDatabase"
)

// Reduction makes a Placement leave its capacity to more important applications during an outage.
type Reduction struct {
	// ReplicasPercent is the part of each workload's replicas, and of each autoscaler's bounds, that stays in a cluster.
	// The result is rounded up, so only 0 stops a workload. Jobs and CronJobs are suspended at any value.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	ReplicasPercent int32 `json:"replicasPercent"`
	// Centers lists the centers whose loss counts. By default, all do.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Centers []string `json:"centers,omitempty"`
}

// Reduce returns the replicas that stay in the cluster while its share is reduced.
func (d PlacementDecision) Reduce(replicas int64) int64 {
	if d.ReducedToPercent == nil {
		return replicas
	}
	return (replicas*int64(*d.ReducedToPercent) + 99) / 100
}

// Stopped is true while the share is reduced to no pods.
func (d PlacementDecision) Stopped() bool { return d.Reduce(1) == 0 }
