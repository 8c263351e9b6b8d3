package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// FaultReason says why a database has failed in an otherwise healthy cluster.
type FaultReason string

// Fault reasons. PrimaryFailurePolicy has the threshold of each.
const (
	// FaultCannotStart means that two consecutive starts have failed, or that the primary's volume is empty.
	FaultCannotStart FaultReason = "CannotStart"
	// FaultCrashLoop means that the primary starts but crashes repeatedly.
	FaultCrashLoop FaultReason = "CrashLoop"
	// FaultDiskFull means that the volume has no free space.
	FaultDiskFull FaultReason = "DiskFull"
	// FaultStorageError means that a write to the volume has failed.
	FaultStorageError FaultReason = "StorageError"
	// FaultStorageTimeout means that writes to the volume hang or crawl.
	FaultStorageTimeout FaultReason = "StorageTimeout"
	// FaultCommitsHang means that commits wait for a lock inside the database, whose log is not being written.
	FaultCommitsHang FaultReason = "CommitsHang"
	// FaultUnresponsive means that the database is running, but makes no progress and accepts no connection.
	FaultUnresponsive FaultReason = "Unresponsive"
	// FaultUnreachable means that neither the guard nor the database responds, for example because their node is down
	// or partitioned.
	FaultUnreachable FaultReason = "Unreachable"
	// FaultPodMissing means that no guard is connected and no database responds, for example because the pod was
	// deleted or cannot be scheduled.
	FaultPodMissing FaultReason = "PodMissing"
	// FaultStandbysDisconnected means that commits are blocked, because none of two or more healthy standbys can
	// replicate from the running primary.
	FaultStandbysDisconnected FaultReason = "StandbysDisconnected"
	// FaultRecovering means that the primary has restarted, and has been in crash recovery for more than five seconds.
	FaultRecovering FaultReason = "Recovering"
)

// PrimaryFailurePolicy sets the thresholds at which a primary in a healthy cluster is considered failed. The failover
// follows the same rules as for a lost cluster.
type PrimaryFailurePolicy struct {
	// ErrorSeconds is how long a primary may fail to start, or have a full or failing volume. The default is 2.
	// +kubebuilder:validation:Minimum=1
	ErrorSeconds int32 `json:"errorSeconds,omitempty"`
	// UnresponsiveSeconds is how long a primary may make no progress and accept no connection. The default is 5.
	// +kubebuilder:validation:Minimum=1
	UnresponsiveSeconds int32 `json:"unresponsiveSeconds,omitempty"`
	// UnreachableSeconds is how long the primary's pod may be unreachable. The default is the lease duration.
	// +kubebuilder:validation:Minimum=1
	UnreachableSeconds int32 `json:"unreachableSeconds,omitempty"`
	// StandbysDisconnectedSeconds is how long all standbys may be unable to replicate from a running primary. The
	// default is 10.
	// +kubebuilder:validation:Minimum=1
	StandbysDisconnectedSeconds int32 `json:"standbysDisconnectedSeconds,omitempty"`
	// RestartSeconds is how long the primary's pod may take to restart after it has terminated. The default is 20.
	// +kubebuilder:validation:Minimum=1
	RestartSeconds int32 `json:"restartSeconds,omitempty"`
	// RecoverySeconds is how long the primary's crash recovery may take while a standby could take over sooner without
	// data loss. The default is 30.
	// +kubebuilder:validation:Minimum=1
	RecoverySeconds int32 `json:"recoverySeconds,omitempty"`
	// StorageTimeoutSeconds is how long small writes to the primary's volume may hang, or each take more than a second.
	// It also limits commits that hang inside the database. The default is 30.
	// +kubebuilder:validation:Minimum=1
	StorageTimeoutSeconds int32 `json:"storageTimeoutSeconds,omitempty"`
	// CrashLimit is the number of crashes within one minute at which a primary is considered failed. The default is 3.
	// +kubebuilder:validation:Minimum=1
	CrashLimit int32 `json:"crashLimit,omitempty"`
}

// PrimaryFailure records the fault of a primary that caused a failover.
type PrimaryFailure struct {
	// Cluster is the cluster that ran the failed primary.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Reason is the kind of fault.
	// +kubebuilder:validation:MaxLength=63
	Reason FaultReason `json:"reason"`
	// Epoch is the epoch that the failover began.
	Epoch int64 `json:"epoch"`
	// At is when the failover revoked the primary role.
	At metav1.Time `json:"at"`
}
