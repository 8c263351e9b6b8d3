// Package driver is the contract between an agent and whatever knows one kind
// of replicated state. Drivers run in the agent: the hub decides, the agent
// acts, the guard enforces. proto/driver/v1 is the same contract out of process.
package driver

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Driver observes and changes this cluster's copy of datasets of one kind.
//
// Every call that changes something carries (incarnation, epoch), and done
// twice has the effect of once. The direction of a resynchronisation is given
// by the epoch alone: the primary of the call is the source, this copy the
// target. A driver that is not sure refuses. Calls for different datasets may
// be concurrent; changing calls for one dataset are made one at a time, while
// Observe may come at any moment and must be quick.
type Driver interface { //nolint:interfacebloat // the contract of a package of its own, the same as proto/driver/v1
	Identity() Identity
	// Observe never fails for a copy that does not answer: that is a state.
	Observe(ctx context.Context, d Dataset) Observation
	// Promote makes this copy the primary at the call's epoch, waiting for the
	// call's sync set, and proves it by a write. A copy that already is that
	// primary stays it; one that has stopped is started again.
	Promote(ctx context.Context, c Call) (Observation, error)
	// Demote stops this primary in order: the replicas that receive its log have
	// all of it on return, and the observation's position is where it ends. From
	// then on only a Promote of a later revision, or epoch, starts it as primary.
	// It fails when the stop was not in order.
	Demote(ctx context.Context, c Call) (Observation, error)
	// Fence stops this copy at once and proves that it accepts no write.
	Fence(ctx context.Context, c Call) (Observation, error)
	// Probe tries a write.
	Probe(ctx context.Context, c Call) (Probed, error)
	// Resync makes this copy a replica of the call's primary. It measures what
	// this copy holds and the primary does not before it changes anything, and
	// fails with a *Diverged if that may hold an acknowledged write; with
	// discard, an approved loss, it keeps it aside and goes on.
	Resync(ctx context.Context, c Call, discard bool) (Resynced, error)
	// SetSyncSet makes this primary wait for exactly the call's sync set,
	// itself left out. On return every standby in it surely holds every write
	// acknowledged so far. A driver that cannot wait for so many waits for some:
	// the observation's Acknowledges names them, and the hub commits no other.
	SetSyncSet(ctx context.Context, c Call) (Observation, error)
}

// ManyObserver is a Driver that observes many datasets at a smaller price than one after
// the other.
type ManyObserver interface {
	// ObserveMany returns an observation for each dataset, in their order; nil for one
	// that is to be observed by itself.
	ObserveMany(ctx context.Context, datasets []Dataset) []*Observation
}

// Maintainer is a Driver that cares for a running copy between role changes.
type Maintainer interface {
	// Maintain is called every few ticks, beside any other call. peers are the other members.
	Maintain(ctx context.Context, c Call, peers []string) error
	// Restart restarts a replica of the call's primary with the call's parameters.
	Restart(ctx context.Context, c Call) error
}

// Recloner is a Driver that can replace a replica whose contents differ from the primary's.
type Recloner interface {
	// Reclone replaces this replica with a new clone of the call's primary and keeps the old data
	// on the volume. It does nothing if the copy's CopyID is no longer copyID.
	Reclone(ctx context.Context, c Call, copyID string) (Resynced, error)
}

// QuorumDriver is a Driver whose primary can wait for any one of several standbys. Before a
// promotion the engine compares those standbys.
type QuorumDriver interface {
	// Detach makes this replica stop following, also across its restarts. The observation's
	// position is where its log ends.
	Detach(ctx context.Context, c Call) (Observation, error)
	// Fetch makes this replica follow the detached replica at the call's PrimaryAddress. It does
	// not wait for the log.
	Fetch(ctx context.Context, c Call) error
}

// Runner is a Driver with work of its own, such as watches. Every replica of the agent runs it.
type Runner interface {
	// Run returns when ctx ends. An error ends the agent.
	Run(ctx context.Context) error
}

// Driller is a Driver that makes its own drills. A database under tripod-guard needs none: the
// agent drills it in a pod. Both calls may be repeated, and may come beside any other.
type Driller interface {
	// StartDrill copies this replica apart from production, proves the copy, and returns what it
	// has measured.
	StartDrill(ctx context.Context, d Drill) (string, error)
	// StopDrill returns when nothing of the drill is left.
	StopDrill(ctx context.Context, d Drill) error
}

// Drill is one dataset's part of a drill.
type Drill struct {
	// RunUID tells the run from others of its name; an older hub sends none.
	Run, RunUID string
	Incarnation uint64
	Dataset     Dataset
}

// Identity says what a driver can do.
type Identity struct {
	Name    string
	Version string
	// ZeroLoss: it can hold a write until a sync set has it.
	ZeroLoss bool
	// Unfenced: no guard of Tripod's stops every process that can write when the proof
	// of the primary role runs out, whatever became of driver and agent. So elapsed
	// time proves nothing of it.
	Unfenced bool
	// Proof is empty if Promote and Probe try a write. Else it says what they see instead, as a
	// sentence for the evidence of a run.
	Proof string
	// Empty: its datasets hold no data, so there is no writer to guard.
	Empty bool
	// StorageFencing is true if the driver's storage supports the calls of StorageFencer.
	StorageFencing bool
}

// Dataset names this cluster's copy.
type Dataset struct {
	Namespace  string
	Name       string
	Cluster    string
	Parameters map[string]string
	// Address is this replica's HOST:PORT from spec.members, or empty. A driver out of process is not told it.
	Address string
	// Peers are the clusters of the other copies. A driver out of process is not told them.
	Peers []string
	// Grant is for an Empty driver, which has no copy to look at; nil for others.
	Grant *Grant
}

// Grant is the hub's latest word about a copy.
type Grant struct {
	Primary bool
	Epoch   int64
}

// Key is NAMESPACE/NAME.
func (d Dataset) Key() string { return d.Namespace + "/" + d.Name }

// Call is a committed decision as the agent hands it on.
type Call struct {
	Incarnation uint64
	Epoch       int64
	// Revision of the committed decision; 0 for what the agent does by itself.
	// At one epoch a lower one than was carried out is refused.
	Revision int64
	Dataset  Dataset
	// Primary is the cluster with the role at Epoch; PrimaryAddress is
	// HOST:PORT, for a replica to follow.
	Primary        string
	PrimaryAddress string
	SyncSet        []string
	// Alternates, for SetSyncSet of a QuorumDriver, may acknowledge a write in the standby's place.
	Alternates []string
	// LosslessEpochs are recent epochs whose primary began with every acknowledged write.
	LosslessEpochs []int64
	// Peer is the cluster that a call of StorageFencer acts on.
	Peer string
}

// Role of a copy as it was observed, whatever it should be.
type Role string

// Roles.
const (
	RoleNone    Role = "None"
	RoleReplica Role = "Replica"
	RolePrimary Role = "Primary"
)

// State of a copy; the values are v1alpha1.MemberState's.
type State string

// States.
const (
	StateRunning    State = "Running"
	StateStreaming  State = "Streaming"
	StateCatchingUp State = "CatchingUp"
	StateDetached   State = "Detached"
	StateStopped    State = "Stopped"
	StateClosed     State = "Closed"
	StateFenced     State = "Fenced"
	StateDiverged   State = "Diverged"
	StateCopying    State = "Copying"
	StateUnknown    State = "Unknown"
)

// CopyState is what the volume of a copy holds; empty if that is not known. The
// values are v1alpha1.CopyState's.
type CopyState string

// States of a volume.
const (
	CopyWhole   CopyState = "Whole"
	CopyPartial CopyState = "Partial" // nothing that may be started
	CopyEmpty   CopyState = "Empty"
)

// Position is how far a copy's log reaches. The engine shows Text, and compares the two numbers
// without knowing what they count.
type Position struct {
	// Text is the driver's own form.
	Text string
	// Bytes grows with the log, in the driver's unit; it compares copies of one lineage only.
	Bytes int64
	// Timeline numbers the log's branch: Bytes of another branch may stand for other writes.
	Timeline int64
}

// Observation is one copy at one moment.
type Observation struct {
	Role  Role
	State State
	// Epoch the copy acts on: of its role as primary, or the highest it saw.
	Epoch    int64
	Position Position
	// LagBytes and LagSeconds are behind the primary; nil when not known.
	LagBytes   *int64
	LagSeconds *int64
	// Acknowledges are the standbys that surely hold every acknowledged write.
	Acknowledges []string
	// HeldEpoch is the last epoch at which this copy was the primary, also while it
	// is stopped, and HeldSyncSet the standbys that surely held every write that
	// was acknowledged then.
	HeldEpoch   int64
	HeldSyncSet []string
	// Answers is what is known of what clients were told at HeldEpoch; nil if nothing is.
	Answers *Answers
	// ClientsAwait are the standbys that must have this primary's log up to its last
	// start before it lets clients in; empty when it does.
	ClientsAwait []string
	// Streaming receive the log now; CaughtUp are those nearly without lag.
	Streaming []string
	CaughtUp  []string
	// Quorum names the standbys of which a primary waits for any one; Acknowledges is empty then.
	// Stalled are those of Streaming that have stopped acknowledging. Only a QuorumDriver tells these.
	Quorum, Stalled []string
	SupportsQuorum  bool
	// GuardPledges is set by the agent if the guard can end its cluster's pledges.
	GuardPledges bool
	// WriteLatency is set by the agent if the guard's test writes are slow.
	WriteLatency time.Duration
	// Guarded: every process that can write would be killed at the deadline.
	// GuardKnown is false while no guard answers.
	Guarded    bool
	GuardKnown bool
	// Copy is told also while the copy does not run.
	Copy    CopyState
	Message string
	// Waits continues a sentence that begins with the cluster's name: which work or fault
	// keeps the copy from its role, with the progress or the remedy.
	Waits  string
	Checks []Check
	// Replay is how long a replica needs for the log that it has received; nil if not known.
	Replay *time.Duration
	// Send is how long a primary needs to bring each receiver of its log level.
	Send map[string]time.Duration
	// Behind is for storage whose replicas do not know how far they are: a primary says of each
	// that it surely holds everything that was acknowledged until this long ago.
	Behind map[string]time.Duration
	// Outdated names the change for which the copy must restart, or is empty.
	Outdated string
	// KnownSyncSet is the sync set of Epoch as a replica's volume remembers it.
	KnownSyncSet []string
	// CopyID changes whenever the copy is cloned from its primary. The agent fills it in from the guard, if there is one.
	CopyID string
	// Crashes counts how often a primary has ended by itself within the last minute. GuardSilent is
	// true when Guarded is false only because the guard's report is overdue. The agent fills both in.
	Crashes     int32
	GuardSilent bool
	// Synchronized is true if a StorageFencer's standby has every write that the storage has acknowledged to any
	// cluster. It is never cached, and stays true if the other array fails while the two are in sync.
	Synchronized bool
	// FencedPeers are the clusters whose storage access this cluster blocks.
	FencedPeers []string
	// VolumeID identifies the volumes, or is empty. Clusters that share storage report the same value.
	VolumeID string
	// FenceCIDRs are the ranges that FencePeer would block, if they must cover the other cluster's NodeAddresses.
	// A driver out of process cannot report these two.
	FenceCIDRs, NodeAddresses []string
}

// Never is the time left of work that stands still.
const Never = 365 * 24 * time.Hour

// Check is one question of the preflight. Problem is empty when the check has passed, and has
// no number that jitters. An Advisory problem would not hold up a promotion.
type Check struct {
	Name, Problem string
	Advisory      bool
}

// Answers say whether a client can have been told of a write, or have read it, before
// every standby that the primary waits for had it.
type Answers struct {
	// Enforced: none can, whatever clients do.
	Enforced bool
	// Early counts the writes of which that is known, the last one at Last. There may
	// be more.
	Early int64
	Last  time.Time
	// Lowered names those whose writes wait for less, by their settings.
	Lowered []string
	// Reason says to people why it is not enforced.
	Reason string
}

// Probed is what a write met.
type Probed struct {
	Writable bool
	// Listening: something accepted the connection.
	Listening bool
	Message   string
	// Caveat, if set, describes a primary that serves with a limitation. The run records it as the probe's result.
	Caveat string
}

// Method of a resynchronisation, from the least to the most that it changes.
type Method string

// Methods.
const (
	MethodNone   Method = "None"   // it followed that primary already
	MethodAttach Method = "Attach" // nothing to take back
	MethodRewind Method = "Rewind" // the log after the fork was kept aside and taken back
	MethodCopy   Method = "Copy"   // a fresh base copy
)

// Resynced is what a resynchronisation did.
type Resynced struct {
	Method      Method
	Divergence  Divergence
	Observation Observation
}

// Divergence is what a copy holds that its primary does not.
type Divergence struct {
	// Measured is false when it is there and cannot be counted.
	Measured bool
	Fork     string
	Bytes    int64
	// Commits counts transactions made durable after the fork.
	Commits int64
}

// Errors of a driver. Both are final for the call.
var (
	// ErrOlder: a newer incarnation or epoch has been seen (invariant I5).
	ErrOlder = errors.New("the request is stale and was ignored")
	// ErrRefused: not allowed, or the driver is not sure.
	ErrRefused = errors.New("refused")
)

// Diverged is returned by Resync when going on would discard writes that may
// have been acknowledged.
type Diverged struct {
	Dataset    string
	Divergence Divergence
	Reason     string
}

// Error names what would be lost and what a person can do.
func (d *Diverged) Error() string {
	commits := fmt.Sprintf("%d transactions (%d bytes)", d.Divergence.Commits, d.Divergence.Bytes)
	if !d.Divergence.Measured {
		commits = "an unknown number of transactions"
	} else if d.Divergence.Commits == 0 {
		commits = fmt.Sprintf("%d bytes", d.Divergence.Bytes)
	}
	var fork string
	if d.Divergence.Fork != "" {
		fork = " after " + d.Divergence.Fork
	}
	return fmt.Sprintf("dataset %s: this replica has diverged and holds %s%s that the primary does not have. Re-cloning needs your approval, because %s. "+
		"The Dataset's Diverged condition shows the command",
		d.Dataset, commits, fork, d.Reason)
}
