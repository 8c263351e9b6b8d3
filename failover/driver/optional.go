package driver

import "context"

// A Driver may also implement any of the interfaces in this file, as well as Onlooker, WriteFencer and StorageFencer.

// ManyObserver observes many replicas at a lower cost than separate calls of Observe.
type ManyObserver interface {
	// ObserveMany returns an observation for each Dataset, in the same order. For an entry that is nil, the agent calls Observe.
	ObserveMany(ctx context.Context, datasets []Dataset) []*Observation
}

// Maintainer has work to do on a running replica between changes of role.
type Maintainer interface {
	// Maintain is called every few seconds, possibly during any other call. peers are the clusters of the other replicas.
	Maintain(ctx context.Context, c Call, peers []string) error
	// Restart restarts a standby of the call's primary with the call's parameters.
	Restart(ctx context.Context, c Call) error
}

// Recloner can replace a replica whose contents differ from the primary's.
type Recloner interface {
	// Reclone replaces this replica with a new clone of the call's primary, and keeps the old data on the volume.
	// It does nothing if the replica's Observation.CopyID is no longer copyID.
	Reclone(ctx context.Context, c Call, copyID string) (Resynced, error)
}

// QuorumDriver has a primary that can wait for any one of several standbys. Before a promotion, the hub compares those
// standbys, and lets the target fetch what it lacks.
type QuorumDriver interface {
	// Detach stops this standby's replication, which a restart must not resume. The observation has its final Position.
	Detach(ctx context.Context, c Call) (Observation, error)
	// Fetch makes this standby replicate from the detached standby at the call's PrimaryAddress. It does not wait for the data.
	Fetch(ctx context.Context, c Call) error
}

// Runner has background work, such as watches. Every pod of the agent runs it.
type Runner interface {
	// Run returns when ctx ends. An error stops the agent.
	Run(ctx context.Context) error
}

// Driller runs its own drills. The driver of a database under tripod-guard does not need it, because the agent drills
// such a database in a pod. Both calls may be repeated, and may be concurrent with any other.
type Driller interface {
	// StartDrill makes an isolated copy of this replica, tests the copy, and returns a description of what it has measured.
	StartDrill(ctx context.Context, d Drill) (string, error)
	// StopDrill returns when everything that StartDrill created is gone.
	StopDrill(ctx context.Context, d Drill) error
}

// Drill is one Dataset's part of a drill.
type Drill struct {
	// Run is the name of the RecoveryRun. RunUID distinguishes it from other runs of that name, and is empty if the hub is older.
	Run, RunUID string
	Incarnation uint64
	Dataset     Dataset
}
