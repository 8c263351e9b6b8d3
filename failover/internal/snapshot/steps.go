package snapshot

import "tripod.dev/tripod/hub/api/v1alpha1"

const StepRestore = "restore"

// StepStage copies a restored database to the target's volume.
const StepStage = "stage"

// StepProbe waits for the application's probe after a move.
const StepProbe = "probe"

// FindStep returns the committed record of a step, or nil.
func FindStep(st *v1alpha1.RecoveryRunStatus, name, dataset string) *v1alpha1.RunStep {
	for i := range st.Steps {
		if st.Steps[i].Name == name && st.Steps[i].Dataset == dataset {
			return &st.Steps[i]
		}
	}
	return nil
}

const (
	StepDrill = "drill"
	StepClean = "clean"
	// StepApplication holds a drill's result for the application.
	StepApplication = "application"
)

const StepHook = v1alpha1.HookStepPrefix

// StepEarlier fences the primary before the last target.
const StepEarlier = "fence-earlier"

// Steps of a maintenance, as its journal names them.
const (
	StepSwitchOver      = "switch-over"
	StepReplaceStandbys = "replace-standbys"
	StepMoveLeader      = "move-leader"
	StepScaleUp         = "scale-up"
	StepDrainNames      = "drain-names"
	StepExpireNames     = "wait-for-ttl"
	StepStopWorkloads   = "stop-workloads"

	StepReconnect      = "reconnect"
	StepStartWorkloads = "start-workloads"
	StepCatchUpCopies  = "catch-up-replicas"
	StepSwitchBack     = "switch-back"
	StepRejoinStandbys = "rejoin-standbys"
)

const (
	StepCompare = "compare"
	StepDetach  = "detach"
	StepFetch   = "fetch"
	StepAttach  = "attach"
	// LosslessEpochsKept is the schema's limit.
	LosslessEpochsKept = 8
)

// Steps of a run, as they are named in its journal, in commands and approvals.
const (
	StepApprove = v1alpha1.StepApprove
	StepClose   = "close"
	StepCatchUp = "catch-up"
	StepFence   = "fence"
	// StepWithhold is a part of a fence: STEP.withhold.CLUSTER.
	StepWithhold = "withhold"
	StepPromote  = "promote"
	StepRoute    = "route"
	StepOpen     = "open"
	StepVerify   = "verify"
	StepResume   = "resume"

	// Steps of a switchover's rollback.
	StepFenceBack   = "fence-back"
	StepPromoteBack = "promote-back"
	StepReopen      = "reopen"
)

// StepDrain waits until the poolers hold new transactions, before a planned move changes anything.
const StepDrain = "drain"

// StepLoss records that the data loss exceeds what was accepted.
const StepLoss = "loss"

const (
	// StepStoragePrefix and the name of a fence step make the name of its storage fence.
	StepStoragePrefix = "storage-"
	// StepCheckSync asks the target's storage whether it has every write, after the old primary has stopped.
	StepCheckSync = "check-sync"
)
