package v1alpha1

import (
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RunPhase is the progress of a run. A run changes nothing until it leaves Preflight or AwaitingApproval. Completed and
// Aborted are final.
type RunPhase string

// Phases of a run.
const (
	RunPending          RunPhase = ""
	RunPreflight        RunPhase = "Preflight"
	RunAwaitingApproval RunPhase = "AwaitingApproval"
	// RunWaves means that a plan run is creating and tracking the runs of its applications.
	RunWaves     RunPhase = "Waves"
	RunClosing   RunPhase = "Closing"
	RunFencing   RunPhase = "Fencing"
	RunPromoting RunPhase = "Promoting"
	RunRouting   RunPhase = "Routing"
	RunVerifying RunPhase = "Verifying"
	RunCompleted RunPhase = "Completed"
	RunReturning RunPhase = "Returning"
	RunPaused    RunPhase = "Paused"
	RunAborted   RunPhase = "Aborted"
	// RunDrilling means that copies of the standbys' data are being promoted and probed, isolated from production.
	// RunCleaning means that those copies are being deleted.
	RunDrilling RunPhase = "Drilling"
	RunCleaning RunPhase = "Cleaning"
)

// RecoveryRunStatus is the journal of a run. A new hub leader resumes the run from it.
type RecoveryRunStatus struct {
	// Phase is the run's progress. Completed and Aborted are final.
	Phase RunPhase `json:"phase,omitempty"`
	// Reason is a CamelCase identifier that explains why the run is waiting or has ended.
	Reason string `json:"reason,omitempty"`
	// Message says what the run is waiting for and what an operator can do.
	Message string `json:"message,omitempty"`
	// Summary is the message without the suggested commands at its end. It is absent if the message suggests none.
	Summary string `json:"summary,omitempty"`
	// ConflictingRun is the run because of which this one ended with the reason SameOrder or OtherRun.
	ConflictingRun string `json:"conflictingRun,omitempty"`
	// Plan is a snapshot of the plan from when the run started. A child run uses its parent's snapshot.
	Plan *RunPlan `json:"plan,omitempty"`
	// ResumePhase is the phase in which a paused run will resume.
	ResumePhase RunPhase `json:"resumePhase,omitempty"`
	// Automatic is true if the run required no approval.
	Automatic bool `json:"automatic,omitempty"`
	// Approvals is the plan's approval policy from when the run started. It applies to all of the run's approval gates,
	// even if the plan changes.
	Approvals *RunApprovals `json:"approvals,omitempty"`
	// Answers shows the approvals that each open approval gate has received.
	Answers []RunAnswers `json:"answers,omitempty"`
	// WaitingRuns lists up to ten child runs that are waiting for an operator.
	WaitingRuns []string `json:"waitingRuns,omitempty"`
	// Notices are the last 64 notifications about this run.
	Notices []RunNotice `json:"notices,omitempty"`
	// Alive lists the clusters in spec.from that the hub has found alive since the run was created. Neither the run nor
	// its approvals apply to a later outage of these clusters.
	Alive []string `json:"alive,omitempty"`
	// Waves lists the waves of a plan run.
	Waves []RunWave `json:"waves,omitempty"`
	// Applications lists the applications of a plan run, in recovery order.
	Applications []RunApplication `json:"applications,omitempty"`
	// Progress counts the applications of a plan's run.
	Progress *RunProgress `json:"progress,omitempty"`
	// Maintenance is present in a maintenance run that has begun.
	Maintenance *MaintenanceStatus `json:"maintenance,omitempty"`
	// SlotMoves holds the state of each move of a run with the action MoveSlots.
	// +listType=atomic
	SlotMoves []SlotMoveStatus `json:"slotMoves,omitempty"`
	// Orders lists the actions and approvals that the run applied while it was in progress.
	Orders []RunOrder `json:"orders,omitempty"`
	// Datasets lists the change of primary for each Dataset.
	Datasets []RunDataset `json:"datasets,omitempty"`
	// Steps lists the run's commands and hooks, in the order in which they started.
	Steps []RunStep `json:"steps,omitempty"`
	// Loss is the possible data loss that approvers must accept.
	Loss *LossEstimate `json:"loss,omitempty"`
	// Timeline says when each phase was reached.
	Timeline RunTimeline `json:"timeline,omitempty"`
	// Measured says how long each phase took.
	Measured *Measured `json:"measured,omitempty"`
	// Serving says whether the application served after the move: Serving, NotServing or NotMeasured. If it is absent,
	// that was not measured either. A plan run has NotServing if one of its applications has.
	Serving ServingResult `json:"serving,omitempty"`
	// ReturnRun names the switchover that moves the application back, because it does not serve.
	ReturnRun string `json:"returnRun,omitempty"`
	// ApplicationDrill is a drill's result for the application. If it is absent, the drill has not started the application.
	ApplicationDrill *ApplicationDrillStatus `json:"applicationDrill,omitempty"`
	// Evidence is the signed head of the run's hash-chained evidence record.
	Evidence EvidenceHead `json:"evidence,omitempty"`
	// Conditions are WaitsForPerson, Finished and Succeeded, and in a maintenance SafeToPowerOff.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions of a run.
const (
	// ConditionWaitsForPerson is True while a run is waiting for an approval or an operator's action.
	ConditionWaitsForPerson = "WaitsForPerson"
	// ConditionFinished is True once a run is Completed or Aborted.
	ConditionFinished = "Finished"
	// ConditionSucceeded is True once a run is Completed. See status.serving for whether the application serves.
	ConditionSucceeded = "Succeeded"
)

// RunApprovals is a snapshot of the plan's ApprovalPolicy.
type RunApprovals struct {
	// Required is the number of different users who must approve.
	Required int32 `json:"required,omitempty"`
	// Groups limits approvers to members of these groups.
	Groups []string `json:"groups,omitempty"`
	// ServiceAccounts lists the service accounts whose approvals count like a user's.
	ServiceAccounts []string `json:"serviceAccounts,omitempty"`
	// ExpireSeconds is how long an approval stays valid.
	ExpireSeconds int32 `json:"expireSeconds,omitempty"`
}

// ApprovalPolicy is the rule that the run has kept, or else that of its plan, which may be nil.
func (r *RecoveryRun) ApprovalPolicy(plan *RecoveryPlan) ApprovalPolicy {
	switch {
	case r.Status.Approvals != nil:
		return ApprovalPolicy(*r.Status.Approvals)
	case plan != nil:
		return plan.Spec.Approvals
	}
	return ApprovalPolicy{Required: 1, ExpireSeconds: 900}
}

// RunDataset is one Dataset's change of primary in a run.
type RunDataset struct {
	// Name of the Dataset.
	Name string `json:"name"`
	// PreviousPrimary is the cluster whose primary must be proven to have stopped.
	PreviousPrimary string `json:"previousPrimary,omitempty"`
	// Target is the cluster that takes over as primary.
	Target string `json:"target,omitempty"`
	// PreviousEpoch is the dataset's epoch before the run.
	PreviousEpoch int64 `json:"previousEpoch"`
	// Epoch is the epoch in which the target takes over.
	Epoch int64 `json:"epoch"`
	// FencingRevision is the hub store revision at which the Dataset entered Fencing. No lease renewal at or after this
	// revision grants the old primary its role.
	FencingRevision int64 `json:"fencingRevision,omitempty"`
	// FailedMillis is how long the dataset had been unavailable at the last lease renewal of the
	// old primary's cluster. The RTO includes it.
	FailedMillis int64 `json:"failedMillis,omitempty"`
	// ServedMillis is how much later the outage began than that renewal and failedMillis suggest, because the standbys
	// kept receiving the old primary's commits. In a switchover, it is how long the old primary kept accepting writes
	// after the hub had decided to close it. The RTO excludes it.
	ServedMillis int64 `json:"servedMillis,omitempty"`
	// ResumedRefusals counts how often users have resumed the run after the target refused the promotion. A restore
	// continues without refused objects only after such an approval.
	ResumedRefusals int32 `json:"resumedRefusals,omitempty"`
	// AwaitsAttestation names the cluster in which a primary may still run, while only an attestation can prove that it
	// has stopped.
	AwaitsAttestation string `json:"awaitsAttestation,omitempty"`
	// AwaitsHost is true if awaitsAttestation names the replica's host instead of its cluster.
	AwaitsHost bool `json:"awaitsHost,omitempty"`
	// FenceProof is how the old primary was proven stopped.
	FenceProof FenceProof `json:"fenceProof,omitempty"`
	// LossSeconds is the maximum data loss in seconds of acknowledged writes, measured when the old primary was proven
	// to have stopped. It is absent if the loss has no known bound. It is also absent in a planned move, which waits
	// for the target to catch up.
	LossSeconds *int64 `json:"lossSeconds,omitempty"`
	// Unenforced explains why the old primary may have acknowledged writes without waiting for the sync set. It is
	// empty if every write waited.
	Unenforced string `json:"unenforced,omitempty"`
	// PromotionMillis is how long a drill took to promote its copy of the replica.
	PromotionMillis int64 `json:"promotionMillis,omitempty"`
	// Promoted is true once a test write on the target has succeeded.
	Promoted bool `json:"promoted,omitempty"`
	// ReturnRevision is the hub store revision at which a switchover that rolled back revoked the target's role.
	ReturnRevision int64 `json:"returnRevision,omitempty"`
	// Routed is true once the application's GlobalServices route to the target.
	Routed bool `json:"routed,omitempty"`
}

// FenceProof says how the old primary was proven to have stopped: Acknowledged (its agent confirmed it), ElapsedTime
// (its lease expired), StorageFence (the storage blocks its access), Attested (two users attested it) or NotGranted (it
// never had the role).
type FenceProof string

// Fence proofs.
const (
	FenceAcknowledged FenceProof = "Acknowledged"
	FenceElapsed      FenceProof = "ElapsedTime"
	FenceNone         FenceProof = ""
	// FenceAttested means that two users attested that the whole cluster, or the replica's host, is powered off.
	FenceAttested FenceProof = "Attested"
	// FenceStorage means that the storage system rejects all writes from the old primary's cluster.
	FenceStorage FenceProof = "StorageFence"
	// FenceNotGranted means that no replica was granted the primary role in the previous epoch.
	FenceNotGranted FenceProof = "NotGranted"
)

// StepState is the state of one step.
type StepState string

// Step states.
const (
	StepRunning   StepState = "Running"
	StepSucceeded StepState = "Succeeded"
	StepFailed    StepState = "Failed"
	// StepSkipped means that the hook was not started because of its drills setting.
	StepSkipped StepState = "Skipped"
	// StepAbandoned means that the hook was started, and the run no longer waits for its result.
	StepAbandoned StepState = "Abandoned"
)

// RunStep records one command or hook of a run.
type RunStep struct {
	// Name of the step; hook.NAME for a hook.
	Name string `json:"name"`
	// Cluster is the cluster whose agent executes the step.
	Cluster string `json:"cluster,omitempty"`
	// Dataset is the Dataset that the step acts on.
	Dataset string `json:"dataset,omitempty"`
	// Attempt is the number of the current attempt, starting at 1.
	Attempt int32 `json:"attempt,omitempty"`
	// State is Running, Succeeded, Failed, Skipped or Abandoned.
	State StepState `json:"state"`
	// Message is the result of the last attempt.
	Message string `json:"message,omitempty"`
	// StartedAt is when the step started.
	StartedAt metav1.MicroTime `json:"startedAt,omitempty"`
	// FinishedAt is when its last attempt ended.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
	// Key is the idempotency key of a hook's attempt.
	Key string `json:"key,omitempty"`
	// Outcome classifies an unsuccessful hook attempt. Failed means that the receiver returned an error, and the next
	// attempt uses a new idempotency key. Unreachable means that there was no response, and the next attempt reuses the
	// key.
	Outcome string `json:"outcome,omitempty"`
	// Asks is the question of an ask hook.
	Asks string `json:"asks,omitempty"`
	// Run is the run that a plan hook or a maintenance has started.
	Run string `json:"run,omitempty"`
}

// LossExtent says whether a possible data loss has a known upper bound.
// +kubebuilder:validation:Enum=Bounded;Unknown
type LossExtent string

// Extents of a loss. An empty extent means Bounded.
const (
	LossBounded LossExtent = "Bounded"
	// LossUnknown means that the loss has no known upper bound. An approval must accept that explicitly.
	LossUnknown LossExtent = "Unknown"
)

// UnknownLossSeconds is what an unknown loss counts as: ten years.
const UnknownLossSeconds = 10 * 365 * 24 * 3600

// LossEstimate is the maximum data loss of a promotion. It is shown to approvers.
type LossEstimate struct {
	// Possible is true when acknowledged writes may be lost.
	Possible bool `json:"possible"`
	// Extent is Unknown if the loss has no known upper bound.
	Extent LossExtent `json:"extent,omitempty"`
	// Bytes is the amount of WAL or binlog that the target had not received when it was last observed.
	Bytes int64 `json:"bytes,omitempty"`
	// Seconds is the maximum loss in seconds of acknowledged writes. It is ten years if the extent is Unknown.
	Seconds int64 `json:"seconds,omitempty"`
	// Message is a human-readable description of the loss.
	Message string `json:"message,omitempty"`
}

// RunTimeline holds informational wall-clock timestamps. Durations are in status.measured.
type RunTimeline struct {
	// LastHeard is when the lost cluster last renewed its lease.
	LastHeard *metav1.MicroTime `json:"lastHeard,omitempty"`
	// OutageStartedAt is when the old primary of a failover was last known to accept writes. A switchover has it
	// only if clients were cut off from its source. The RTO counts from it.
	OutageStartedAt *metav1.MicroTime `json:"outageStartedAt,omitempty"`
	// DetectedAt is when the decision to start the run was made.
	DetectedAt *metav1.MicroTime `json:"detectedAt,omitempty"`
	// AwaitingSince is when the run began to wait for approvals.
	AwaitingSince *metav1.MicroTime `json:"awaitingSince,omitempty"`
	// ApprovedAt is when the run received the last required approval.
	ApprovedAt *metav1.MicroTime `json:"approvedAt,omitempty"`
	// PausedAt is when the run was last paused.
	PausedAt *metav1.MicroTime `json:"pausedAt,omitempty"`
	// ClosingAt is when a switchover blocked writes.
	ClosingAt *metav1.MicroTime `json:"closingAt,omitempty"`
	// OpenedAt is when writes resumed after a switchover, on the target or on the source.
	OpenedAt *metav1.MicroTime `json:"openedAt,omitempty"`
	// FencedAt is when the old primary was proven stopped.
	FencedAt *metav1.MicroTime `json:"fencedAt,omitempty"`
	// PromotedAt is when a test write on the target succeeded.
	PromotedAt *metav1.MicroTime `json:"promotedAt,omitempty"`
	// RoutedAt is when traffic was routed to the target.
	RoutedAt *metav1.MicroTime `json:"routedAt,omitempty"`
	// FinishedAt is when the run ended.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
}

// Measured holds durations as decimal strings, in seconds with millisecond precision.
type Measured struct {
	// DetectSeconds is the time from the start of the outage to the decision to fail over. It is 0 if the old primary
	// still accepted writes at that decision.
	DetectSeconds string `json:"detectSeconds,omitempty"`
	// FenceSeconds is the time from that decision until the old primary was proven to have stopped. It includes waiting
	// for approvals.
	FenceSeconds string `json:"fenceSeconds,omitempty"`
	// PromoteSeconds is the time from that proof to the first successful test write.
	PromoteSeconds string `json:"promoteSeconds,omitempty"`
	// RouteSeconds is the time that it took to route traffic to the target.
	RouteSeconds string `json:"routeSeconds,omitempty"`
	// RTOSeconds is the time from the last moment at which writes were possible until they were possible again.
	RTOSeconds string `json:"rtoSeconds,omitempty"`
	// ApplicationRTOSeconds has the same start as rtoSeconds, and ends when the application's probe passed after the move.
	// It is absent unless status.serving is Serving.
	ApplicationRTOSeconds string `json:"applicationRTOSeconds,omitempty"`
	// RPO describes the maximum loss of acknowledged writes.
	RPO string `json:"rpo,omitempty"`
	// PauseSeconds is the write pause of a switchover, from closingAt to openedAt. It is never shorter than the pause
	// that clients saw.
	PauseSeconds string `json:"pauseSeconds,omitempty"`
	// EstimatedRTOSeconds is set by a drill: the time to detect the loss of the primary's center
	// and fence it, plus the promotion time that the drill measured. It excludes approvals and hooks.
	EstimatedRTOSeconds string `json:"estimatedRTOSeconds,omitempty"`
}

// RTO returns the one RTO of a run, or "" if the run has restored no service. m may be nil.
// Releases up to 7db1377 stored an RTOSeconds that was shorter than a switchover's write pause.
func (m *Measured) RTO() string {
	if m == nil || m.RTOSeconds == "" {
		return ""
	}
	rto, _ := strconv.ParseFloat(m.RTOSeconds, 64)
	if pause, err := strconv.ParseFloat(m.PauseSeconds, 64); err == nil && pause > rto {
		return m.PauseSeconds
	}
	return m.RTOSeconds
}

// ApplicationRTO returns the time until the application served, or "" if the run has not measured one. m may be nil.
func (m *Measured) ApplicationRTO() string {
	if m == nil {
		return ""
	}
	return m.ApplicationRTOSeconds
}

// EvidenceHead is the head of the run's hash-chained evidence record.
type EvidenceHead struct {
	// Head is the hash of the last record.
	Head string `json:"head,omitempty"` // sha256:HEX
	// Records is the length of the chain.
	Records int32 `json:"records,omitempty"`
	// Signature is the base64-encoded signature of the head, made with the hub's key.
	Signature string `json:"signature,omitempty"`
	// Recent holds the latest records as JSON lines, which the ConfigMap evidence-RUN may not contain yet. They are
	// moved to that ConfigMap when the run has ended.
	Recent string `json:"recent,omitempty"`
}
