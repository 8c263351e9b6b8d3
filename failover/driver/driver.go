package driver

import (
	"context"
	"errors"
	"fmt"
)

// Driver observes and changes this cluster's replicas of one kind of Dataset. The package's documentation has the rules
// that apply to every method.
//
// Calls for different Datasets may be concurrent. The calls that change one replica are made one at a time, but Observe
// may be called at any moment.
type Driver interface { //nolint:interfacebloat // the contract of a package of its own, the same as proto/driver/v1
	// Identity returns the driver's name and capabilities.
	Identity() Identity
	// Observe returns the replica's current state. It must return quickly, even if the replica hangs.
	Observe(ctx context.Context, d Dataset) Observation
	// Promote makes this replica the primary in the call's epoch, and tests it with a write. From the first write on, the
	// primary waits for the call's sync set. A replica that already is that primary stays it, and is started if it has stopped.
	Promote(ctx context.Context, c Call) (Observation, error)
	// Demote shuts this primary down cleanly. On return, the connected standbys have all its writes, and the observation's
	// Position is the final one. Only a Promote with a later revision or epoch may start it as a primary again.
	// Demote fails if the shutdown was not clean.
	Demote(ctx context.Context, c Call) (Observation, error)
	// Fence stops this replica immediately, and verifies that it accepts no writes.
	Fence(ctx context.Context, c Call) (Observation, error)
	// Probe attempts a write. A rejected write is a result, not an error.
	Probe(ctx context.Context, c Call) (Probed, error)
	// Resync makes this replica a standby of the call's primary. Before it changes anything, it measures the writes that
	// this replica has and the primary lacks. If any of them may have been acknowledged, it returns a *Diverged.
	// discard means that an operator has approved their loss. Resync then saves them separately, and continues.
	Resync(ctx context.Context, c Call, discard bool) (Resynced, error)
	// SetSyncSet makes this primary wait for the standbys in the call's sync set, and for no others. On return, each standby
	// in the observation's Acknowledges has every acknowledged write. A driver that cannot wait for all of them may list
	// fewer, and the hub then relies only on those.
	SetSyncSet(ctx context.Context, c Call) (Observation, error)
}

// Identity describes a driver's capabilities.
type Identity struct {
	// Name is the value of spec.driver in the driver's Datasets.
	Name    string
	Version string
	// ZeroLoss is true if the primary can delay the acknowledgement of a write until the sync set has it.
	ZeroLoss bool
	// Unfenced is true unless tripod-guard stops every writing process when the primary's lease expires, even without
	// the driver and the agent. The hub never takes elapsed time as a proof that an Unfenced primary has stopped.
	Unfenced bool
	// Proof is empty if Promote and Probe attempt a write. Otherwise it is a sentence for a run's evidence, which says what
	// they check instead.
	Proof string
	// Empty is true if the driver's Datasets have no data, so that there is no writer to stop.
	Empty bool
	// StorageFencing is true if the driver's storage supports the calls of StorageFencer.
	StorageFencing bool
}

// Dataset identifies this cluster's replica of a Dataset.
type Dataset struct {
	Namespace string
	Name      string
	// Cluster is the cluster in which the driver runs.
	Cluster string
	// Parameters are this replica's, from spec.members.
	Parameters map[string]string
	// Address is this replica's HOST:PORT from spec.members, or empty. A separate process does not receive it.
	Address string
	// Peers are the clusters of the other replicas. A separate process does not receive them.
	Peers []string
	// Grant is set only for an Empty driver, which has no replica to observe.
	Grant *Grant
}

// Grant is the role that the hub has last assigned to a replica.
type Grant struct {
	Primary bool
	Epoch   int64
}

// Key is NAMESPACE/NAME.
func (d Dataset) Key() string { return d.Namespace + "/" + d.Name }

// Call is a committed decision of the hub.
type Call struct {
	// Incarnation, Epoch and Revision order the calls, with decreasing significance.
	Incarnation uint64
	Epoch       int64
	// Revision is the hub's revision of the decision. It is 0 for an action that the agent takes on its own, which is
	// ordered by the other two fields alone.
	Revision int64
	Dataset  Dataset
	// Primary is the cluster that has the primary role in Epoch, and PrimaryAddress is the HOST:PORT at which standbys reach it.
	Primary        string
	PrimaryAddress string
	// SyncSet lists the clusters, including the primary, that must have a write before it is acknowledged.
	SyncSet []string
	// Alternates may acknowledge a write instead of the standby in SyncSet. They are set only in SetSyncSet of a QuorumDriver.
	Alternates []string
	// LosslessEpochs are recent epochs whose primary began with every acknowledged write. Whatever such a primary lacks of
	// an earlier epoch was never acknowledged.
	LosslessEpochs []int64
	// Peer is the cluster that a call of StorageFencer acts on.
	Peer string
}

// Probed is the result of a test write.
type Probed struct {
	// Writable is true if the write succeeded.
	Writable bool
	// Listening is true if anything accepted the connection.
	Listening bool
	// Message explains a failed write.
	Message string
	// Caveat, if set, describes a primary that serves with a limitation. The run records it as the probe's result.
	Caveat string
}

// Method is how Resync has made a replica a standby.
type Method string

// The methods are ordered by how much they change.
const (
	MethodNone   Method = "None"   // The replica already followed that primary.
	MethodAttach Method = "Attach" // The replica had nothing that the primary lacks.
	MethodRewind Method = "Rewind" // The replica's extra writes were saved, and undone.
	MethodCopy   Method = "Copy"   // The replica was cloned from the primary.
)

// Resynced is the result of Resync.
type Resynced struct {
	Method      Method
	Divergence  Divergence
	Observation Observation
}

// Divergence describes the writes that a replica has and its primary lacks.
type Divergence struct {
	// Measured is false if their amount is unknown.
	Measured bool
	// Fork is the last position that the two have in common, in the driver's format.
	Fork string
	// Bytes and Commits are the size and the number of the replica's transactions after the fork.
	Bytes   int64
	Commits int64
}

// A driver returns these errors, or wraps them. Both are final for the call.
var (
	// ErrOlder means that the replica has seen a later incarnation, epoch or revision (invariant I5).
	ErrOlder = errors.New("the request is stale and was ignored")
	// ErrRefused means that the call is not allowed, or that the driver cannot tell whether it is safe.
	ErrRefused = errors.New("refused")
)

// Diverged is the error of a Resync that would discard writes which may have been acknowledged.
type Diverged struct {
	// Dataset is the Dataset's Key.
	Dataset    string
	Divergence Divergence
	// Reason completes the sentence "Re-cloning needs your approval, because".
	Reason string
}

// Error says what would be lost, and how to approve that.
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
