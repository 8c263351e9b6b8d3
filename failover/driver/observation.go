package driver

import "time"

// Role is the role that a replica actually has, which may differ from the one that the hub has assigned.
type Role string

// These are the roles.
const (
	RoleNone    Role = "None" // The replica runs as neither a primary nor a standby.
	RoleReplica Role = "Replica"
	RolePrimary Role = "Primary"
)

// State is what a replica is doing. The values are those of v1alpha1.MemberState.
type State string

// These are the states.
const (
	StateRunning    State = "Running"    // The primary accepts writes.
	StateStreaming  State = "Streaming"  // The standby receives the primary's writes.
	StateCatchingUp State = "CatchingUp" // The standby is connected, but still far behind.
	StateDetached   State = "Detached"   // The standby runs, but receives nothing.
	StateStopped    State = "Stopped"    // The replica does not run.
	StateClosed     State = "Closed"     // Demote has shut the primary down.
	StateFenced     State = "Fenced"     // Fence has stopped the replica.
	StateDiverged   State = "Diverged"   // Resync has returned a *Diverged.
	StateCopying    State = "Copying"    // The replica is being cloned or rewound.
	StateUnknown    State = "Unknown"    // The driver cannot reach the replica.
)

// CopyState describes the data on a replica's volume, or is empty if that is unknown. The values are those of v1alpha1.CopyState.
type CopyState string

// A replica that is Partial or Empty is never promoted.
const (
	CopyWhole   CopyState = "Whole"
	CopyPartial CopyState = "Partial" // A clone or a rewind has not finished.
	CopyEmpty   CopyState = "Empty"
)

// Position is the end of a replica's transaction log. Two replicas with equal Timeline and Bytes have the same data.
type Position struct {
	// Text is the position in the driver's own format, for display.
	Text string
	// Bytes grows with every write, and is above 0 once the replica has data. Its unit is the driver's choice.
	Bytes int64
	// Timeline identifies the log's branch, like PostgreSQL's timeline ID. Bytes is comparable only within one timeline.
	Timeline int64
}

// Observation is the state of one replica at one moment. Every driver sets Role, State, Epoch, Position and Copy.
// The other fields are optional, unless their comment says otherwise. Replicas are named by their clusters.
type Observation struct {
	Role  Role
	State State
	// Epoch is the epoch of a primary's role. For any other replica, it is the highest epoch that the replica has seen.
	Epoch    int64
	Position Position
	// LagBytes and LagSeconds are a standby's distance from the primary, or nil if that is unknown. Without a lag, the hub
	// cannot bound the data loss of a failover.
	LagBytes   *int64
	LagSeconds *int64
	// Acknowledges lists a primary's standbys that are guaranteed to have every acknowledged write. ZeroLoss requires it.
	Acknowledges []string
	// HeldEpoch is the last epoch in which this replica was the primary, and HeldSyncSet is its last Acknowledges in that
	// epoch. Both are reported after the replica has stopped, too.
	HeldEpoch   int64
	HeldSyncSet []string
	// Answers says whether every commit of HeldEpoch waited for the sync set. It is nil if that is unknown.
	Answers *Answers
	// ClientsAwait is set while a restarted primary refuses clients. It lists the standbys that must first receive the
	// writes from before the restart.
	ClientsAwait []string
	// Streaming lists the standbys that replicate from this primary, and CaughtUp those of them that have almost no lag.
	Streaming []string
	CaughtUp  []string
	// Quorum lists the standbys of which a primary waits for any one. Acknowledges is then empty. Stalled lists those of
	// Streaming that have stopped acknowledging. Only a QuorumDriver sets these two, and SupportsQuorum.
	Quorum, Stalled []string
	SupportsQuorum  bool
	// GuardPledges is set by the agent if the guard can end its cluster's pledges.
	GuardPledges bool
	// WriteLatency is set by the agent if the guard's test writes are slow.
	WriteLatency time.Duration
	// CommitsHang is true if a primary's commits wait for a lock inside the database, and its log has not grown since the
	// previous observation. A separate process cannot report it.
	CommitsHang bool
	// Guarded is true if tripod-guard would kill every writing process when the lease expires. GuardKnown is false while
	// no guard responds.
	Guarded    bool
	GuardKnown bool
	// Copy is also reported while the replica does not run.
	Copy CopyState
	// Message describes the state for operators. For a fault, it names the remedy.
	Message string
	// Waits describes the work or fault that keeps the replica from its role, with the progress or the remedy. It completes
	// a sentence that begins with the cluster's name.
	Waits string
	// Checks appear in the preflight.
	Checks []Check
	// Replay is the time that a standby needs to apply the log that it has received, or nil if that is unknown.
	Replay *time.Duration
	// Send is the time that a primary needs to bring each standby up to date.
	Send map[string]time.Duration
	// Behind is for storage whose standbys do not know their lag. The primary reports for each standby that it has every
	// write that was acknowledged until this long ago.
	Behind map[string]time.Duration
	// Served is set only by Demote. It is the first part of that call, during which clients could still write, or 0 if that is unknown.
	Served time.Duration
	// Outdated names the change for which the replica must restart, or is empty.
	Outdated string
	// KnownSyncSet is the sync set of Epoch, as a standby has stored it. KnownSyncSetVersion is its version in the grant.
	KnownSyncSet        []string
	KnownSyncSetVersion int64
	// CopyID changes whenever the replica is cloned. The agent sets it from the guard, if there is one.
	CopyID string
	// Crashes counts a primary's crashes within the last minute. GuardSilent is true if Guarded is false only because the
	// guard's report is overdue. The agent sets both.
	Crashes     int32
	GuardSilent bool
	// Synchronized is true if a StorageFencer's standby has every write that the storage has acknowledged to any
	// cluster. It is never cached, and stays true if the other array fails while the two are in sync.
	Synchronized bool
	// FencedPeers lists the clusters whose storage access this cluster blocks.
	FencedPeers []string
	// VolumeID identifies the volumes, or is empty. Clusters that share storage report the same value.
	VolumeID string
	// FenceCIDRs are the ranges that FencePeer would block, if they must cover the other cluster's NodeAddresses.
	// A separate process cannot report these two.
	FenceCIDRs, NodeAddresses []string
}

// Never is the value of Observation.Replay or Observation.Send for work that makes no progress.
const Never = 365 * 24 * time.Hour

// Check is the result of one preflight check.
type Check struct {
	// Problem is empty if the check has passed. Each change of it is a write to the hub, so it must not contain a number
	// that changes constantly.
	Name, Problem string
	// Advisory is true if the problem would not delay a promotion.
	Advisory bool
}

// Answers says whether a write can have been acknowledged, or read, before the synchronous standbys had it.
type Answers struct {
	// Enforced is true if that is impossible, whatever the clients do.
	Enforced bool
	// Early is a lower bound of the number of such writes, and Last is the time of the latest one.
	Early int64
	Last  time.Time
	// Lowered names the roles and databases whose settings weaken synchronous commit.
	Lowered []string
	// Reason explains to operators why Enforced is false.
	Reason string
}
