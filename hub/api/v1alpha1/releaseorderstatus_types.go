package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Further phases of releases and their steps.
const (
	ReleaseRollingBack ReleasePhase = "RollingBack"
	ReleaseRolledBack  ReleasePhase = "RolledBack"
	// ReleaseCancelling is the phase of a migration while the hub makes sure that its Job does not start any more.
	ReleaseCancelling ReleasePhase = "Cancelling"
	// ReleaseHalted is the phase of a Placement whose ReleaseOrder neither completed nor rolled back. Its clusters keep
	// their revisions until another order releases it.
	ReleaseHalted ReleasePhase = "Halted"
)

// Reasons of a ReleaseOrder.
const (
	ReasonReleaseQueued      = "ReleaseQueued"
	ReasonReleaseRefused     = "ReleaseRefused"
	ReasonApprovalRequired   = "ApprovalRequired"
	ReasonApprovalRejected   = "ApprovalRejected"
	ReasonPausedByUser       = "PausedByUser"
	ReasonPausedAfterStage   = "PausedAfterStage"
	ReasonAbortedByUser      = "AbortedByUser"
	ReasonReleaseFrozen      = "ReleaseFrozen"
	ReasonClusterUnavailable = "ClusterUnavailable"
	ReasonAnalysisNoData     = "AnalysisNoData"
	ReasonAnalysisFailed     = "AnalysisFailed"
	ReasonMigrationFailed    = "MigrationFailed"
	ReasonReleaseUnhealthy   = "ReleaseUnhealthy"
	ReasonRollbackIncomplete = "RollbackIncomplete"
)

// ReleaseOrderStatus shows the progress of a ReleaseOrder.
type ReleaseOrderStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Phase is Pending, Progressing, Paused or RollingBack, and finally Succeeded, Failed or Aborted.
	Phase ReleasePhase `json:"phase,omitempty"`
	// Reason is a CamelCase identifier that explains a phase other than Progressing and Succeeded.
	Reason string `json:"reason,omitempty"`
	// Message says what the release is doing or waiting for.
	Message string `json:"message,omitempty"`
	// Digest is a hash of the spec, including the digests of its revisions. An Approval must repeat it.
	Digest string `json:"digest,omitempty"`
	// CurrentStep names the step that is running, is waiting to start, or is being rolled back.
	CurrentStep string `json:"currentStep,omitempty"`
	// ResumeToken is set during a pause that a user can end by copying the token to spec.control.resumeToken.
	ResumeToken string `json:"resumeToken,omitempty"`
	// PointOfNoReturn names the migration step since whose start the order cannot be rolled back.
	PointOfNoReturn string `json:"pointOfNoReturn,omitempty"`
	// RejectedBy is the approver who rejected the order, and with it the order's revisions.
	RejectedBy string `json:"rejectedBy,omitempty"`
	// StartedAt is when the order left the phase Pending.
	StartedAt *metav1.MicroTime `json:"startedAt,omitempty"`
	// RollbackStartedAt is when the hub decided to roll back.
	RollbackStartedAt *metav1.MicroTime `json:"rollbackStartedAt,omitempty"`
	// FinishedAt is when the order reached its final phase.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
	// Applications shows what each cluster is assigned.
	// +listType=map
	// +listMapKey=name
	Applications []ReleaseApplicationStatus `json:"applications,omitempty"`
	// Steps lists the steps of all stages in order. One step runs at a time.
	// +listType=atomic
	Steps []ReleaseStep `json:"steps,omitempty"`
	// Checks holds the latest measurements.
	// +listType=atomic
	Checks []ReleaseCheckStatus `json:"checks,omitempty"`
	// Evidence is the signed head of the order's report.
	Evidence EvidenceHead `json:"evidence,omitempty,omitzero"`
	// Conditions are Released, and Reconciling or Stalled while Released is False.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Finished reports whether the order has reached its final phase.
func (s *ReleaseOrderStatus) Finished() bool {
	return s.Phase == ReleaseSucceeded || s.Phase == ReleaseFailed || s.Phase == ReleaseAborted
}

// ReleaseApplicationStatus shows the state of one application of a ReleaseOrder.
type ReleaseApplicationStatus struct {
	// Name is the application's name in the spec.
	Name string `json:"name"`
	// Cell is the cell to which the Placement belongs, if any.
	Cell string `json:"cell,omitempty"`
	// StableRevision is the Placement's stable revision at the start of the order.
	StableRevision int64 `json:"stableRevision"`
	// MinRevision is the order's revision once a migration of this application has passed a point of no return.
	MinRevision int64 `json:"minRevision,omitempty"`
	// InitialMinRevision is the Placement's minRevision at the start of the order. It applies again if the point of no
	// return is cancelled before its Job has started.
	InitialMinRevision *int64 `json:"initialMinRevision,omitempty"`
	// Initial lists the assignments at the start of the order, which a rollback restores.
	// +listType=atomic
	Initial []ClusterRevision `json:"initial,omitempty"`
	// Clusters lists the current assignments, which the Placement follows.
	// +listType=atomic
	Clusters []ReleaseClusterStatus `json:"clusters,omitempty"`
}

// ReleaseClusterState is Updating, Ready or Unavailable.
type ReleaseClusterState string

// Values of ReleaseClusterState.
const (
	ReleaseClusterUpdating    ReleaseClusterState = "Updating"
	ReleaseClusterReady       ReleaseClusterState = "Ready"
	ReleaseClusterUnavailable ReleaseClusterState = "Unavailable"
)

// ReleaseClusterStatus is an application's assignment in one cluster, with the cluster's progress.
type ReleaseClusterStatus struct {
	ClusterRevision `json:",inline"`
	// State is Ready if the cluster runs its assignment and is healthy. Otherwise it is Updating or Unavailable.
	State ReleaseClusterState `json:"state,omitempty"`
	// Message says what the cluster is waiting for.
	Message string `json:"message,omitempty"`
	// Replicas is the desired number of pods of the changed workloads.
	Replicas int32 `json:"replicas,omitempty"`
	// UpdatedPods counts their ready pods that run the order's revision.
	UpdatedPods int32 `json:"updatedPods,omitempty"`
	// Hosts is set if some of these pods represent hosts.
	Hosts *ReleaseHosts `json:"hosts,omitempty"`
}

// ReleaseHosts shows the progress of the hosts in one cluster's data center.
type ReleaseHosts struct {
	// Names lists the hosts.
	// +listType=atomic
	Names []string `json:"names"`
	// Updated lists the hosts that run the order's revision.
	// +listType=atomic
	Updated []string `json:"updated,omitempty"`
}

// ReleaseStepType is Approval, Migration, Update or Pause.
type ReleaseStepType string

// Values of ReleaseStepType, in the order in which they occur in a stage.
const (
	ReleaseStepApproval  ReleaseStepType = "Approval"
	ReleaseStepMigration ReleaseStepType = "Migration"
	ReleaseStepUpdate    ReleaseStepType = "Update"
	ReleaseStepPause     ReleaseStepType = "Pause"
)

// ReleaseStep is one action of a stage.
type ReleaseStep struct {
	// Name is unique within the order. An approval step has the name of its stage.
	Name string `json:"name"`
	// Stage is the name of the step's stage.
	Stage string `json:"stage"`
	// Type is Approval, Migration, Update or Pause.
	Type ReleaseStepType `json:"type"`
	// Application is the application that the step updates or migrates.
	Application string `json:"application,omitempty"`
	// Domain is the cluster, center, region or cell of the step, if its stage has oneAtATime.
	Domain string `json:"domain,omitempty"`
	// Clusters lists the clusters of an update, or the cluster of a migration.
	// +listType=atomic
	Clusters []string `json:"clusters,omitempty"`
	// GroupPercent is the share of the pods that are updated after this step. It is absent for a canary.
	GroupPercent int32 `json:"groupPercent,omitempty"`
	// Migration is the name of the step's migration.
	Migration string `json:"migration,omitempty"`
	// Attempt counts the Jobs of a migration. Only a user can start another one.
	Attempt int32 `json:"attempt,omitempty"`
	// Approvers lists the users whose approvals count.
	// +listType=atomic
	Approvers []string `json:"approvers,omitempty"`
	// Phase is Pending, Progressing, Succeeded, Skipped, Failed, Cancelling, Aborted, RollingBack or RolledBack.
	Phase ReleasePhase `json:"phase"`
	// Message explains a failure, or why an approval does not count.
	Message string `json:"message,omitempty"`
	// StartedAt is when the step started.
	StartedAt *metav1.MicroTime `json:"startedAt,omitempty"`
	// ReadyAt is when the clusters of an update were first Ready, or when a migration's Job was first seen running.
	ReadyAt *metav1.MicroTime `json:"readyAt,omitempty"`
	// FinishedAt is when the step left the phase Progressing.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
	// RolledBackAt is when the step's rollback ended.
	RolledBackAt *metav1.MicroTime `json:"rolledBackAt,omitempty"`
}
