package v1alpha1

import (
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RunPhase is where a run stands. Until it leaves Preflight or AwaitingApproval it has
// changed nothing; Completed and Aborted are final.
type RunPhase string

// Phases of a run.
const (
	RunPending          RunPhase = ""
	RunPreflight        RunPhase = "Preflight"
	RunAwaitingApproval RunPhase = "AwaitingApproval"
	// RunWaves: a plan's run makes and follows the runs of its applications.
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
	// RunDrilling: copies of the standbys' data are promoted and probed apart
	// from production; RunCleaning: nothing of them may be left.
	RunDrilling RunPhase = "Drilling"
	RunCleaning RunPhase = "Cleaning"
)

// RecoveryRunStatus is the journal of a run: the engine resumes from it after
// the death of the leader (invariant I6).
type RecoveryRunStatus struct {
	// Phase is where the run stands; Completed and Aborted are final.
	Phase RunPhase `json:"phase,omitempty"`
	// Reason says in one word why the run waits or has ended.
	Reason string `json:"reason,omitempty"`
	// Message says what the run waits for and what a person can do.
	Message string `json:"message,omitempty"`
	// Summary is Message without the commands at its end. It is absent if Message ends with none.
	Summary string `json:"summary,omitempty"`
	// ConflictingRun is the run because of which this one ended with the reason SameOrder or OtherRun.
	ConflictingRun string `json:"conflictingRun,omitempty"`
	// Plan is the plan as it was when the run started. A run that a plan's run has created uses its parent's.
	Plan *RunPlan `json:"plan,omitempty"`
	// ResumePhase is where a paused run goes on.
	ResumePhase RunPhase `json:"resumePhase,omitempty"`
	// Automatic is true when no person was asked.
	Automatic bool `json:"automatic,omitempty"`
	// Approvals is the rule of the run's plan when the run was taken up. It holds for every
	// question of the run, whatever becomes of the plan.
	Approvals *RunApprovals `json:"approvals,omitempty"`
	// Answers count what people have said to the open questions.
	Answers []RunAnswers `json:"answers,omitempty"`
	// WaitingRuns are the first ten runs that this run has made and that wait for a person.
	WaitingRuns []string `json:"waitingRuns,omitempty"`
	// Notices are the last 64 events that the hub sends of this run.
	Notices []RunNotice `json:"notices,omitempty"`
	// Alive are the clusters of spec.from that the hub has found alive since the run was
	// made. The run, and every word about it, answers no later loss of these clusters.
	Alive []string `json:"alive,omitempty"`
	// Waves, Applications and Progress are those of a plan's run.
	Waves []RunWave `json:"waves,omitempty"`
	// Applications of a plan's run, in their order.
	Applications []RunApplication `json:"applications,omitempty"`
	// Progress counts the applications of a plan's run.
	Progress *RunProgress `json:"progress,omitempty"`
	// Maintenance is present in a maintenance run that has begun.
	Maintenance *MaintenanceStatus `json:"maintenance,omitempty"`
	// Orders are what people said while the run was under way, as far as it was
	// followed.
	Orders []RunOrder `json:"orders,omitempty"`
	// Datasets are the role changes of the run.
	Datasets []RunDataset `json:"datasets,omitempty"`
	// Steps are the run's commands and hooks, as they were begun.
	Steps []RunStep `json:"steps,omitempty"`
	// Loss is what approvers are asked to accept.
	Loss *LossEstimate `json:"loss,omitempty"`
	// Timeline says when each phase was reached.
	Timeline RunTimeline `json:"timeline,omitempty"`
	// Measured says how long each phase took.
	Measured *Measured `json:"measured,omitempty"`
	// Evidence is the signed end of the run's record.
	Evidence EvidenceHead `json:"evidence,omitempty"`
	// Conditions are WaitsForPerson, Finished and Succeeded, and in a maintenance SafeToPowerOff.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions of a run.
const (
	ConditionWaitsForPerson = "WaitsForPerson"
	ConditionFinished       = "Finished"
	ConditionSucceeded      = "Succeeded"
)

// RunApprovals is a copy of an ApprovalPolicy, which a journal takes as it is.
type RunApprovals struct {
	// Required is how many different people must agree.
	Required int32 `json:"required,omitempty"`
	// Groups of which an approver must be in one.
	Groups []string `json:"groups,omitempty"`
	// ServiceAccounts whose approval counts as a person's.
	ServiceAccounts []string `json:"serviceAccounts,omitempty"`
	// ExpireSeconds is how long an approval counts.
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

// RunDataset is one dataset's role change in a run.
type RunDataset struct {
	// Name of the Dataset.
	Name string `json:"name"`
	// PreviousPrimary is the side that must be proven stopped.
	PreviousPrimary string `json:"previousPrimary,omitempty"`
	// Target is the coming primary.
	Target string `json:"target,omitempty"`
	// PreviousEpoch is the dataset's epoch before the run.
	PreviousEpoch int64 `json:"previousEpoch"`
	// Epoch is the one at which the target takes over.
	Epoch int64 `json:"epoch"`
	// FencingRevision is the store revision of the Fencing commit: renewals
	// applied at or after it cannot have named the role.
	FencingRevision int64 `json:"fencingRevision,omitempty"`
	// FailedMillis is how long the dataset had been unavailable at the last lease renewal of the
	// old primary's cluster. The RTO includes it.
	FailedMillis int64 `json:"failedMillis,omitempty"`
	// FenceProof is how the old primary was proven stopped.
	FenceProof FenceProof `json:"fenceProof,omitempty"`
	// LossSeconds bounds what the target lacks of what was acknowledged, as it was found
	// when the old primary was proven stopped; absent where nothing bounds it, and in a
	// planned run, which waits for the target.
	LossSeconds *int64 `json:"lossSeconds,omitempty"`
	// Unenforced says what the old primary left open about the writes that it had
	// acknowledged; empty if each of them had waited for the sync set.
	Unenforced string `json:"unenforced,omitempty"`
	// PromotionMillis is how long the promotion of the copy took in a drill.
	PromotionMillis int64 `json:"promotionMillis,omitempty"`
	// Promoted is true when the target has proven a write.
	Promoted bool `json:"promoted,omitempty"`
	// ReturnRevision is the store revision at which a switchover that returns
	// took the role away from Target again.
	ReturnRevision int64 `json:"returnRevision,omitempty"`
	// Routed is true when the application's names lead to the target.
	Routed bool `json:"routed,omitempty"`
}

// FenceProof says how the old primary was proven stopped: Acknowledged by its agent,
// ElapsedTime of its lease, Attested by two people, or NotGranted the role at all.
type FenceProof string

// Fence proofs.
const (
	FenceAcknowledged FenceProof = "Acknowledged"
	FenceElapsed      FenceProof = "ElapsedTime"
	FenceNone         FenceProof = ""
	// FenceAttested: two people swear that the whole cluster is without power.
	FenceAttested FenceProof = "Attested"
	// FenceNotGranted: nobody was granted the role at the epoch before.
	FenceNotGranted FenceProof = "NotGranted"
)

// StepState is the state of one step.
type StepState string

// Step states.
const (
	StepRunning   StepState = "Running"
	StepSucceeded StepState = "Succeeded"
	StepFailed    StepState = "Failed"
	// StepSkipped: the hook does not belong to drills, and was not begun.
	StepSkipped StepState = "Skipped"
	// StepAbandoned: the hook was begun, and its answer is awaited no longer.
	StepAbandoned StepState = "Abandoned"
)

// RunStep is one command's record.
type RunStep struct {
	// Name of the step; hook.NAME for a hook.
	Name string `json:"name"`
	// Cluster whose agent carries the step out.
	Cluster string `json:"cluster,omitempty"`
	// Dataset that the step is about.
	Dataset string `json:"dataset,omitempty"`
	// Attempt counts from 1.
	Attempt int32 `json:"attempt,omitempty"`
	// State is Running, Succeeded, Failed, Skipped or Abandoned.
	State StepState `json:"state"`
	// Message is the last answer.
	Message string `json:"message,omitempty"`
	// StartedAt is when the step was begun.
	StartedAt metav1.MicroTime `json:"startedAt,omitempty"`
	// FinishedAt is when its last attempt ended.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
	// Key is the idempotency key of a hook's attempt.
	Key string `json:"key,omitempty"`
	// Outcome of a hook's attempt that did not succeed. Failed: the other side said no, and
	// the next attempt has a new key. Unreachable: no answer came, and the key stays.
	Outcome string `json:"outcome,omitempty"`
	// Asks is the text of a hook that asks people.
	Asks string `json:"asks,omitempty"`
	// Run is the run of the plan that the hook calls, or that a maintenance has started.
	Run string `json:"run,omitempty"`
}

// LossExtent says whether anything bounds a loss.
// +kubebuilder:validation:Enum=Bounded;Unknown
type LossExtent string

// Extents of a loss; one without is bounded.
const (
	LossBounded LossExtent = "Bounded"
	// LossUnknown: nothing bounds it. An approval must say that it accepts that.
	LossUnknown LossExtent = "Unknown"
)

// UnknownLossSeconds is what an unknown loss counts as: ten years.
const UnknownLossSeconds = 10 * 365 * 24 * 3600

// LossEstimate bounds what a promotion would lose; shown to the approver.
type LossEstimate struct {
	// Possible is true when acknowledged writes may be lost.
	Possible bool `json:"possible"`
	// Extent is Unknown when nothing bounds the loss.
	Extent LossExtent `json:"extent,omitempty"`
	// Bytes of log the target had not received when it was last observed.
	Bytes int64 `json:"bytes,omitempty"`
	// Seconds is the time in which what is lost was acknowledged, at most. Where the
	// extent is Unknown it is ten years.
	Seconds int64 `json:"seconds,omitempty"`
	// Message says the loss in a sentence.
	Message string `json:"message,omitempty"`
}

// RunTimeline holds wall-clock marks for people; durations are in Measured.
type RunTimeline struct {
	// LastHeard is when the lost side last renewed its lease.
	LastHeard *metav1.MicroTime `json:"lastHeard,omitempty"`
	// DetectedAt is when the run was decided upon.
	DetectedAt *metav1.MicroTime `json:"detectedAt,omitempty"`
	// AwaitingSince is when the run began to wait for approvals.
	AwaitingSince *metav1.MicroTime `json:"awaitingSince,omitempty"`
	// ApprovedAt is when enough people had agreed.
	ApprovedAt *metav1.MicroTime `json:"approvedAt,omitempty"`
	// PausedAt is when the run was last paused.
	PausedAt *metav1.MicroTime `json:"pausedAt,omitempty"`
	// ClosingAt is when a switchover forbade writes, OpenedAt when they were
	// possible again, there or here.
	ClosingAt *metav1.MicroTime `json:"closingAt,omitempty"`
	// OpenedAt is when writes were possible again after a switchover.
	OpenedAt *metav1.MicroTime `json:"openedAt,omitempty"`
	// FencedAt is when the old primary was proven stopped.
	FencedAt *metav1.MicroTime `json:"fencedAt,omitempty"`
	// PromotedAt is when the target had proven a write.
	PromotedAt *metav1.MicroTime `json:"promotedAt,omitempty"`
	// RoutedAt is when the names led to the target.
	RoutedAt *metav1.MicroTime `json:"routedAt,omitempty"`
	// FinishedAt is when the run ended.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
}

// Measured holds durations in seconds with milliseconds, as decimal text.
type Measured struct {
	// DetectSeconds is from the start of the outage to the decision.
	DetectSeconds string `json:"detectSeconds,omitempty"`
	// FenceSeconds is from the decision to the proof of the stop, approvals included.
	FenceSeconds string `json:"fenceSeconds,omitempty"`
	// PromoteSeconds is from that proof to the proven write.
	PromoteSeconds string `json:"promoteSeconds,omitempty"`
	// RouteSeconds is how long the names took to follow.
	RouteSeconds string `json:"routeSeconds,omitempty"`
	// RTOSeconds is from the last moment at which writes were possible until they were possible again.
	RTOSeconds string `json:"rtoSeconds,omitempty"`
	// RPO bounds the acknowledged writes that were lost.
	RPO string `json:"rpo,omitempty"`
	// PauseSeconds is the write pause of a switchover: from ClosingAt to
	// OpenedAt, and so never less than what clients saw.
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

// EvidenceHead is the end of the hash-chained record of the run.
type EvidenceHead struct {
	// Head is the hash of the last record.
	Head string `json:"head,omitempty"` // sha256:HEX
	// Records is the length of the chain.
	Records int32 `json:"records,omitempty"`
	// Signature of Head by the hub's key, base64.
	Signature string `json:"signature,omitempty"`
	// Recent are the last records of the chain, as JSON lines: those that the ConfigMap
	// evidence-RUN may not hold yet. Of a run that has ended they are moved there.
	Recent string `json:"recent,omitempty"`
}
