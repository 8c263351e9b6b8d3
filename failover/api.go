package failover

// This file exports the parts in internal/ under the names that the controller, the simulation and
// other programs use. Each declaration is documented in its own package.

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/phases"
	"tripod.dev/tripod/failover/internal/planrun"
	"tripod.dev/tripod/failover/internal/protection"
	"tripod.dev/tripod/failover/internal/readiness"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The values of a turn.
type (
	Approved    = approvals.Approved
	AgentPair   = detection.AgentPair
	Class       = detection.Class
	Cluster     = detection.Cluster
	Config      = detection.Config
	Detection   = detection.Detection
	Fleet       = detection.Fleet
	HubMember   = detection.HubMember
	HubVoter    = detection.HubVoter
	Loss        = detection.Loss
	Sighting    = detection.Sighting
	JobPlace    = readiness.JobPlace
	Case        = runstate.Case
	State       = runstate.State
	Answers     = snapshot.Answers
	Approvers   = snapshot.Approvers
	Beside      = snapshot.Beside
	Command     = snapshot.Command
	Copy        = snapshot.Copy
	CopyCheck   = snapshot.CopyCheck
	Effects     = snapshot.Effects
	Fault       = snapshot.Fault
	HookCall    = snapshot.HookCall
	HookRef     = snapshot.HookRef
	Mark        = snapshot.Mark
	Note        = snapshot.Note
	NoteKind    = snapshot.NoteKind
	Observed    = snapshot.Observed
	Outcome     = snapshot.Outcome
	ProbeResult = snapshot.ProbeResult
	ProbeTimes  = snapshot.ProbeTimes
	ProbeOutage = snapshot.ProbeOutage
	Result      = snapshot.Result
	Snapshot    = snapshot.Snapshot
	Staging     = snapshot.Staging
	Verb        = snapshot.Verb
	Target      = targets.Target
)

// Classes, verbs, outcomes, notes and reasons.
const (
	DefaultDrill              = detection.DefaultDrill
	Healthy                   = detection.Healthy
	Lost                      = detection.Lost
	Silent                    = detection.Silent
	Unobservable              = detection.Unobservable
	Done                      = snapshot.Done
	Failed                    = snapshot.Failed
	MarkDetected              = snapshot.MarkDetected
	MarkFenced                = snapshot.MarkFenced
	MarkPromoted              = snapshot.MarkPromoted
	MarkRouted                = snapshot.MarkRouted
	MarkServed                = snapshot.MarkServed
	MarkApplicationServing    = snapshot.MarkApplicationServing
	MarkApplicationNotServing = snapshot.MarkApplicationNotServing
	NoteApproval              = snapshot.NoteApproval
	NoteCommand               = snapshot.NoteCommand
	NoteDecision              = snapshot.NoteDecision
	NoteObservation           = snapshot.NoteObservation
	NoteResult                = snapshot.NoteResult
	ReasonAborted             = snapshot.ReasonAborted
	ReasonAborting            = snapshot.ReasonAborting
	ReasonApproval            = snapshot.ReasonApproval
	ReasonBreaker             = snapshot.ReasonBreaker
	ReasonDependency          = snapshot.ReasonDependency
	ReasonDependencyNotReady  = snapshot.ReasonDependencyNotReady
	ReasonDrillFailed         = snapshot.ReasonDrillFailed
	ReasonFenceUnproven       = snapshot.ReasonFenceUnproven
	ReasonGivesWay            = snapshot.ReasonGivesWay
	ReasonHeld                = snapshot.ReasonHeld
	ReasonHomeAway            = snapshot.ReasonHomeAway
	ReasonHookFailed          = snapshot.ReasonHookFailed
	ReasonInsteadOf           = snapshot.ReasonInsteadOf
	ReasonLossGrown           = snapshot.ReasonLossGrown
	ReasonManual              = snapshot.ReasonManual
	ReasonMoved               = snapshot.ReasonMoved
	ReasonNameTaken           = snapshot.ReasonNameTaken
	ReasonNoHome              = snapshot.ReasonNoHome
	ReasonNoTarget            = snapshot.ReasonNoTarget
	ReasonNotCaughtUp         = snapshot.ReasonNotCaughtUp
	ReasonNotClosed           = snapshot.ReasonNotClosed
	ReasonNothingToDo         = snapshot.ReasonNothingToDo
	ReasonOtherRun            = snapshot.ReasonOtherRun
	ReasonOvertaken           = snapshot.ReasonOvertaken
	ReasonParentPaused        = snapshot.ReasonParentPaused
	ReasonPauseLimit          = snapshot.ReasonPauseLimit
	ReasonPausedByPerson      = snapshot.ReasonPausedByPerson
	ReasonPlanMissing         = snapshot.ReasonPlanMissing
	ReasonPlanNames           = snapshot.ReasonPlanNames
	ReasonPlanSelector        = snapshot.ReasonPlanSelector
	ReasonPlanWouldStop       = snapshot.ReasonPlanWouldStop
	ReasonRefused             = snapshot.ReasonRefused
	ReasonRejected            = snapshot.ReasonRejected
	ReasonReplaced            = snapshot.ReasonReplaced
	ReasonReturns             = snapshot.ReasonReturns
	ReasonSlow                = snapshot.ReasonSlow
	ReasonSomeFailed          = snapshot.ReasonSomeFailed
	ReasonSourceBack          = snapshot.ReasonSourceBack
	ReasonSourceLost          = snapshot.ReasonSourceLost
	ReasonStarting            = snapshot.ReasonStarting
	ReasonTargetLost          = snapshot.ReasonTargetLost
	ReasonTooFewVantages      = snapshot.ReasonTooFewVantages
	ReasonTooLate             = snapshot.ReasonTooLate
	ReasonUnverified          = snapshot.ReasonUnverified
	ReasonWaitsForOther       = snapshot.ReasonWaitsForOther
	ReasonWaitsForTurn        = snapshot.ReasonWaitsForTurn
	Refused                   = snapshot.Refused
	Unreachable               = snapshot.Unreachable
	VerbCatchUp               = snapshot.VerbCatchUp
	VerbCell                  = snapshot.VerbCell
	VerbCheckSync             = snapshot.VerbCheckSync
	VerbClose                 = snapshot.VerbClose
	VerbDetach                = snapshot.VerbDetach
	VerbDiscard               = snapshot.VerbDiscard
	VerbDrillStart            = snapshot.VerbDrillStart
	VerbDrillStop             = snapshot.VerbDrillStop
	VerbFence                 = snapshot.VerbFence
	VerbFencePeer             = snapshot.VerbFencePeer
	VerbFetch                 = snapshot.VerbFetch
	VerbFollow                = snapshot.VerbFollow
	VerbProbe                 = snapshot.VerbProbe
	VerbPromote               = snapshot.VerbPromote
	VerbReclone               = snapshot.VerbReclone
	VerbRestart               = snapshot.VerbRestart
	VerbSetSyncSet            = snapshot.VerbSetSyncSet
	VerbStageRestore          = snapshot.VerbStageRestore
	VerbUnfencePeer           = snapshot.VerbUnfencePeer
	VerbWithhold              = snapshot.VerbWithhold
)

// CountApprovals calls [approvals.CountApprovals].
func CountApprovals(s *Snapshot, policy v1alpha1.ApprovalPolicy, subject, step string, request *v1alpha1.RecoveryRunSpec,
	since time.Time, loss *v1alpha1.LossEstimate) Approved {
	return approvals.CountApprovals(s, policy, subject, step, request, since, loss)
}

// CountAttestations calls [approvals.CountAttestations].
func CountAttestations(s *Snapshot, policy v1alpha1.ApprovalPolicy, run, cluster string, order *v1alpha1.RecoveryRunSpec, since time.Time) Approved {
	return approvals.CountAttestations(s, policy, run, cluster, order, since)
}

// Decide calls [automatic.Decide].
func Decide(s *Snapshot, det Detection, app *v1alpha1.Application) (*v1alpha1.RecoveryRun, string) {
	return automatic.Decide(s, det, app)
}

// React calls [automatic.React].
func React(s *Snapshot, det Detection, covered map[types.NamespacedName]string) []*v1alpha1.RecoveryRun {
	return automatic.React(s, det, covered)
}

// DefaultConfig calls [detection.DefaultConfig].
func DefaultConfig(tick, ttl time.Duration) Config {
	return detection.DefaultConfig(tick, ttl)
}

// Detect calls [detection.Detect].
func Detect(c Config, prev Detection, f Fleet, uptime time.Duration) Detection {
	return detection.Detect(c, prev, f, uptime)
}

// Next calls [phases.Next].
func Next(c *Case, verdict *runstate.Blocker) *runstate.Step {
	return phases.Next(c, verdict)
}

// NextPlan calls [planrun.NextPlan].
func NextPlan(c *Case) *planrun.Run {
	return planrun.NextPlan(c)
}

// DiscardSubject calls [protection.DiscardSubject].
func DiscardSubject(d *v1alpha1.Dataset, cluster string) string {
	return protection.DiscardSubject(d, cluster)
}

// Protect calls [protection.Protect].
func Protect(s *Snapshot, det Detection, d *v1alpha1.Dataset) (*v1alpha1.Dataset, []Command) {
	return protection.Protect(s, det, d)
}

// Assess calls [readiness.Assess].
func Assess(s *Snapshot, det Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset, services []*v1alpha1.GlobalService,
	run *v1alpha1.RecoveryRun, blocked string) {
	readiness.Assess(s, det, app, datasets, services, run, blocked)
}

// AssessPlan calls [readiness.AssessPlan].
func AssessPlan(s *Snapshot, det Detection, plan *v1alpha1.RecoveryPlan) {
	readiness.AssessPlan(s, det, plan)
}

// JobPlaces calls [readiness.JobPlaces].
func JobPlaces(s *Snapshot, plan *v1alpha1.RecoveryPlan, h *v1alpha1.PlanHook) []JobPlace {
	return readiness.JobPlaces(s, plan, h)
}

// Pledgers calls [replicas.Pledgers].
func Pledgers(f Fleet, d *v1alpha1.Dataset) []string {
	return replicas.Pledgers(f, d)
}

// Route calls [traffic.Route].
func Route(s *Snapshot, det Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	return traffic.Route(s, det, datasets, g)
}

// Finished calls [snapshot.Finished].
func Finished(p v1alpha1.RunPhase) bool {
	return snapshot.Finished(p)
}

// Choose calls [targets.Choose].
func Choose(s *Snapshot, det Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) (Target, string) {
	return targets.Choose(s, det, app, datasets)
}

// EstimateLoss calls [targets.EstimateLoss].
func EstimateLoss(s *Snapshot, d *v1alpha1.Dataset, target string) v1alpha1.LossEstimate {
	return targets.EstimateLoss(s, d, target)
}

// ReasonApplicationNotDrilled is on a completed drill that was to start the application, and has drilled only the database.
const ReasonApplicationNotDrilled = snapshot.ReasonApplicationNotDrilled
