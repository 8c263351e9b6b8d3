package v1alpha1

import "slices"

// CapacityVerdict is Fits, Unproven, Unknown or DoesNotFit.
// +kubebuilder:validation:Enum=Fits;Unproven;Unknown;DoesNotFit
type CapacityVerdict string

const (
	// CapacityFits means that no pod stays pending, whichever order and nodes kube-scheduler chooses.
	CapacityFits CapacityVerdict = "Fits"
	// CapacityUnproven means that the hub can prove neither Fits nor DoesNotFit.
	CapacityUnproven CapacityVerdict = "Unproven"
	// CapacityUnknown means that the hub cannot read the cluster.
	CapacityUnknown CapacityVerdict = "Unknown"
	// CapacityDoesNotFit means that some pod cannot start unless running pods are evicted.
	CapacityDoesNotFit CapacityVerdict = "DoesNotFit"
)

// Severity is higher for a worse verdict, and lowest for an empty one.
func (v CapacityVerdict) Severity() int {
	return slices.Index([]CapacityVerdict{CapacityFits, CapacityUnproven, CapacityUnknown, CapacityDoesNotFit}, v)
}

// CapacityStatus says whether a cluster could run the pods that an outage elsewhere would bring. No failover depends on it.
type CapacityStatus struct {
	// Losses has one result for each outage that would bring pods to the cluster, worst first.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Losses []LossCapacity `json:"losses,omitempty"`
	// Applications has each affected Application's worst result, worst first.
	// +kubebuilder:validation:MaxItems=2048
	// +listType=atomic
	Applications []ApplicationCapacity `json:"applications,omitempty"`
}

// CapacityResult is the verdict for one outage.
type CapacityResult struct {
	// Loss names the outage as cluster/NAME, center/NAME or region/NAME.
	// +kubebuilder:validation:MaxLength=261
	Loss string `json:"loss"`
	// Verdict is Fits, Unproven, Unknown or DoesNotFit.
	Verdict CapacityVerdict `json:"verdict"`
	// Message names a workload that may not start, and the cause.
	// +kubebuilder:validation:MaxLength=1024
	Message string `json:"message,omitempty"`
}

// LossCapacity is the result for all pods that one outage would bring.
type LossCapacity struct {
	CapacityResult `json:",inline"`
	// Pods counts the additional pods.
	Pods int32 `json:"pods"`
	// Freed is what the Placements with spec.whileCenterLost would stop. The cluster needs that much less spare capacity.
	Freed *FreedCapacity `json:"freed,omitempty"`
}

// FreedCapacity describes the pods that would stop.
type FreedCapacity struct {
	// Pods counts them.
	Pods int32 `json:"pods"`
	// Requests is the sum of their CPU and memory requests.
	Requests Resources `json:"requests"`
}

// ApplicationCapacity is the result for an Application's pods, which compete with all other pods of the same outage.
type ApplicationCapacity struct {
	// Name is the Application's NAMESPACE/NAME.
	// +kubebuilder:validation:MaxLength=317
	Name           string `json:"name"`
	CapacityResult `json:",inline"`
}
