package snapshot

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ConditionDiverged is the condition of a dataset with a replica that cannot replicate until a user approves its re-clone.
const ConditionDiverged = "Diverged"

// Reasons of a run's status.
const (
	ReasonRejected      = "Rejected"
	ReasonSourceBack    = "SourceIsBack"
	ReasonOvertaken     = "Overtaken"
	ReasonNothingToDo   = "NothingToDo"
	ReasonNoTarget      = "NoTarget"
	ReasonApproval      = "ApprovalNeeded"
	ReasonBreaker       = "BreakerOpen"
	ReasonFenceUnproven = v1alpha1.ReasonFenceUnproven
	ReasonLossGrown     = v1alpha1.ReasonLossGrown
	ReasonTargetLost    = v1alpha1.ReasonTargetLost
	ReasonRefused       = "Refused"
	ReasonUnverified    = "Unverified"
	ReasonAborted       = "AbortedByPerson"
	ReasonTooLate       = "TooLateToAbort"
	ReasonPauseLimit    = "PauseLimit"
	ReasonSourceLost    = "SourceLost"
	ReasonNotClosed     = "NotClosed"
	ReasonReturns       = "Returns"
	ReasonHeld          = "Held"
	ReasonHomeAway      = "HomeNotHealthy"
	ReasonNotCaughtUp   = "HomeNotCaughtUp"
	ReasonNoHome        = "NoHome"
)

// Reasons why a drill ends.
const (
	ReasonGivesWay    = "GivesWay"
	ReasonDrillFailed = "DrillFailed"
	// ReasonApplicationNotDrilled is on a completed drill that was to start the application, and has drilled only the database.
	ReasonApplicationNotDrilled = "ApplicationNotDrilled"
)

// ReasonHookFailed is the reason of a run that a hook has stopped.
const ReasonHookFailed = v1alpha1.ReasonHookFailed

// Reasons of a run that replaces another, and of the replaced run.
const (
	ReasonReplaced  = v1alpha1.ReasonReplaced
	ReasonInsteadOf = "WaitsForOtherRun"
)

// Reasons of a run that a user has paused or aborted.
const (
	ReasonPausedByPerson = v1alpha1.ReasonPausedByPerson
	ReasonParentPaused   = "ParentPaused"
	ReasonAborting       = "Aborting"
)

// Reasons why an application is not Ready although a replica could take over: its next outage would wait
// for a user. ReasonManual, ReasonApproval and ReasonBreaker belong to this group, too.
const (
	ReasonTooFewVantages     = "TooFewVantages"
	ReasonDependencyNotReady = "DependencyNotReady"
	ReasonPlanWouldStop      = "PlanWouldStop"
)

// Reasons why a plan cannot run as written.
const (
	ReasonPlanMissing  = "PlanMissing"
	ReasonPlanSelector = "PlanSelector"
)

// Refusal is why something does not start, as a status reason and a message. It is a problem of the plan
// or the request, not an error of the engine.
type Refusal struct{ Reason, Message string }

// ReasonPlanNames ends a request whose plan names something that does not exist.
const ReasonPlanNames = "PlanNames"

// ReasonTooManyApplications ends the run of a plan that selects more applications than one run can record.
const ReasonTooManyApplications = "TooManyApplications"

// ReasonStarting means that the workloads of a standby application are not available at the run's target
// yet.
const ReasonStarting = "WorkloadsStarting"

// Reasons that depend on whether an application serves after a move.
const (
	// ReasonProbing means that the primary has moved, and the run waits for the application's probe to pass.
	ReasonProbing = "ProbingApplication"
	// ReasonNotServing means that the primary has moved, but the application did not serve in time.
	ReasonNotServing = "ApplicationNotServing"
	// ReasonServesAgain means that a switchover back to the source was cancelled, because the application serves.
	ReasonServesAgain = "ApplicationServesAgain"
	// ReasonOutageTooLong means that the last outage that the application's probe has measured was longer than the RTO.
	ReasonOutageTooLong = "OutageTooLong"
)

// Reasons of a plan run and of its applications.
const (
	ReasonSomeFailed    = v1alpha1.ReasonSomeFailed
	ReasonManual        = "Manual"
	ReasonDependency    = "DependencyNotRecovered"
	ReasonOtherRun      = v1alpha1.ReasonOtherRun
	ReasonNameTaken     = "NameTaken"
	ReasonMoved         = "MovedAlready"
	ReasonSlow          = "Slow"
	ReasonWaitsForTurn  = "WaitsForTurn"
	ReasonWaitsForOther = "WaitsForDependency"
)

// ReasonNotDrained means that a planned move was cancelled, because a pooler still had an open transaction.
const ReasonNotDrained = "NotDrained"

// ReasonConfirmingStandbys means that a requested failover waits for a report from each standby before it stops a working primary.
const ReasonConfirmingStandbys = "ConfirmingStandbys"

// ReasonPrimaryUnobservable means that the primary's cluster is connected, but its agent cannot report on the
// database. The condition Available is then Unknown, and the time does not count towards an RTO.
const ReasonPrimaryUnobservable = "PrimaryUnobservable"

// Reasons of the condition Available while the primary's cluster is disconnected from the hub.
const (
	// ReasonPrimaryCommits means that the primary's cluster is disconnected from the hub, but the standbys are receiving
	// the primary's commits. The condition Available is then True.
	ReasonPrimaryCommits = "PrimaryCommits"
	// ReasonPrimarySilent means that the primary's cluster is disconnected from the hub, and the primary may still accept
	// writes. The condition Available is then Unknown.
	ReasonPrimarySilent = "PrimarySilent"
	// ReasonPrimaryLost means that the primary's cluster is disconnected from the hub, and the primary has stopped or
	// cannot commit. The condition Available is then False.
	ReasonPrimaryLost = "PrimaryLost"
)

// AvailabilityUnknown is true for the reasons which mean that the hub cannot tell whether clients are served.
func AvailabilityUnknown(reason string) bool {
	return reason == ReasonPrimaryUnobservable || reason == ReasonPrimarySilent || reason == v1alpha1.ReasonClustersLost
}

// ConditionStatus is the status of a dataset's or an application's condition with that value and reason.
func ConditionStatus(is bool, reason string) metav1.ConditionStatus {
	switch {
	case is:
		return metav1.ConditionTrue
	case AvailabilityUnknown(reason):
		return metav1.ConditionUnknown
	}
	return metav1.ConditionFalse
}

// ReasonRouteUnproven means that the Services or gateways of a healthy cluster do not serve the new route yet.
const ReasonRouteUnproven = "RouteUnproven"
