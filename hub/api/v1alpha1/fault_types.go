package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// FaultReason says why a database does not work in a cluster that does.
type FaultReason string

// Fault reasons. PrimaryFailurePolicy has the threshold of each.
const (
	// FaultCannotStart: two starts in a row have failed, or the primary's volume is empty.
	FaultCannotStart FaultReason = "CannotStart"
	// FaultCrashLoop: the primary starts, and crashes again and again.
	FaultCrashLoop FaultReason = "CrashLoop"
	// FaultDiskFull: the volume has no free space.
	FaultDiskFull FaultReason = "DiskFull"
	// FaultStorageError: a write to the volume has failed.
	FaultStorageError FaultReason = "StorageError"
	// FaultStorageTimeout: a write to the volume does not return.
	FaultStorageTimeout FaultReason = "StorageTimeout"
	// FaultUnresponsive: the database runs, does no work and answers no connection.
	FaultUnresponsive FaultReason = "Unresponsive"
	// FaultUnreachable: the guard and the database fell silent, as they do when their node is dead or partitioned.
	FaultUnreachable FaultReason = "Unreachable"
	// FaultPodMissing: no guard is connected and no database answers, as when the pod is deleted or cannot be scheduled.
	FaultPodMissing FaultReason = "PodMissing"
)

// PrimaryFailurePolicy holds the thresholds at which a primary in a healthy cluster has failed.
// A failover then follows under the same rules as for a lost cluster.
type PrimaryFailurePolicy struct {
	// ErrorSeconds is how long a primary may fail to start, or have a full or failing volume. The default is 2.
	// +kubebuilder:validation:Minimum=1
	ErrorSeconds int32 `json:"errorSeconds,omitempty"`
	// UnresponsiveSeconds is how long a primary may do no work and answer no connection. The default is 5.
	// +kubebuilder:validation:Minimum=1
	UnresponsiveSeconds int32 `json:"unresponsiveSeconds,omitempty"`
	// UnreachableSeconds is how long the primary's pod may be silent. The default is the duration of the lease.
	// +kubebuilder:validation:Minimum=1
	UnreachableSeconds int32 `json:"unreachableSeconds,omitempty"`
	// RestartSeconds is how long the primary's pod may take to come back after it has ended. The default is 20.
	// +kubebuilder:validation:Minimum=1
	RestartSeconds int32 `json:"restartSeconds,omitempty"`
	// StorageTimeoutSeconds is how long one small write to the primary's volume may take. The default is 30.
	// +kubebuilder:validation:Minimum=1
	StorageTimeoutSeconds int32 `json:"storageTimeoutSeconds,omitempty"`
	// CrashLimit is the number of crashes within one minute at which a primary has failed. The default is 3.
	// +kubebuilder:validation:Minimum=1
	CrashLimit int32 `json:"crashLimit,omitempty"`
}

// PrimaryFailure records the fault for which a failover took the role from a primary.
type PrimaryFailure struct {
	// Cluster had the primary.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Reason is the kind of fault.
	// +kubebuilder:validation:MaxLength=63
	Reason FaultReason `json:"reason"`
	// Epoch is the one that the failover began.
	Epoch int64 `json:"epoch"`
	// At is when the failover took the role.
	At metav1.Time `json:"at"`
}
