package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Dataset is replicated state: a database or a volume group, one copy per
// cluster, of which one is the primary.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=dset
// +kubebuilder:printcolumn:name="Driver",type=string,JSONPath=`.spec.driver`
// +kubebuilder:printcolumn:name="Protection",type=string,JSONPath=`.spec.protection`
// +kubebuilder:printcolumn:name="Primary",type=string,JSONPath=`.status.primary`
// +kubebuilder:printcolumn:name="Epoch",type=integer,JSONPath=`.status.epoch`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="SyncSet",type=string,JSONPath=`.status.syncSet`
// +kubebuilder:printcolumn:name="Quorum",type=string,JSONPath=`.status.quorum.standbys`
// +kubebuilder:printcolumn:name="Protected",type=string,JSONPath=`.status.conditions[?(@.type=="Protected")].status`
type Dataset struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   DatasetSpec   `json:"spec"`
	Status DatasetStatus `json:"status,omitempty"`
}

// DatasetList is a list of Datasets.
//
// +kubebuilder:object:root=true
type DatasetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Dataset `json:"items"`
}

func init() { register(&Dataset{}, &DatasetList{}) }

// Home is the cluster where the primary is when nothing is wrong.
func (d *Dataset) Home() string {
	if len(d.Spec.Members) == 0 {
		return ""
	}
	return d.Spec.Members[0].Cluster
}

// Protection says when a write may be acknowledged.
// +kubebuilder:validation:Enum=ZeroLoss;MaxAvailability;Asynchronous
type Protection string

// Protections.
const (
	ZeroLoss        Protection = "ZeroLoss"
	MaxAvailability Protection = "MaxAvailability"
	Asynchronous    Protection = "Asynchronous"
)

// Link is how a member receives the primary's writes.
// +kubebuilder:validation:Enum=Synchronous;Asynchronous
type Link string

// Links.
const (
	LinkSynchronous  Link = "Synchronous"
	LinkAsynchronous Link = "Asynchronous"
)

// DatasetSpec declares the copies.
// +kubebuilder:validation:XValidation:rule="self.protection != 'ZeroLoss' || self.driver != 'postgresql' || self.members.all(m, !has(m.parameters) || !('synchronous_commit' in m.parameters) || m.parameters['synchronous_commit'] == 'on')",message="ZeroLoss answers no commit early: leave the parameter synchronous_commit out, or choose another protection"
// +kubebuilder:validation:XValidation:rule="self.driver != 'postgresql' || self.members.all(m, !has(m.parameters) || !('synchronous_commit' in m.parameters) || m.parameters['synchronous_commit'] in ['on', 'session'])",message="synchronous_commit is 'on', or 'session' where sessions may choose less while no standby is waited for"
// +kubebuilder:validation:XValidation:rule="!has(self.minimumReplicas) || self.minimumReplicas < 2 || self.protection == 'ZeroLoss' && size(self.members) > 1",message="minimumReplicas 2 requires the protection ZeroLoss and at least two members: lower it in the same change"
type DatasetSpec struct {
	// Driver is built in, or the name of a driver socket.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Driver string `json:"driver"`
	// Protection says what the loss of a synchronous standby costs. Under ZeroLoss writes
	// wait until a stand-in has taken its place, or until it is back. Under MaxAvailability writes go on without the standby
	// after some seconds. Under Asynchronous writes never wait, and a failover may lose some.
	// +kubebuilder:default=ZeroLoss
	Protection Protection `json:"protection,omitempty"`
	// StandIn says whether an asynchronous member takes the place of a synchronous standby that
	// is unavailable, restarts or is under maintenance. Commits then wait for the round trip to
	// that member. With PostgreSQL, that member also joins a quorum, so that writes do not pause.
	// The default is Automatic.
	StandIn StandInPolicy `json:"standIn,omitempty"`
	// MinimumReplicas 2 makes a new primary acknowledge no write until a second replica has it.
	// With the default of 1, writes continue on one replica while no other remains after a failover.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2
	MinimumReplicas int32 `json:"minimumReplicas,omitempty"`
	// Members hold the copies; the first one is the first primary and the home:
	// a failback leads to it.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=cluster
	Members []DatasetMember `json:"members"`
	// Verification schedules and throttles the comparison of table contents between the primary and its replicas.
	Verification *VerificationPolicy `json:"verification,omitempty"`
}

// DatasetMember is one copy.
type DatasetMember struct {
	// Cluster holds the copy.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Link Synchronous lets the copy join the sync set; commits wait for an Asynchronous one only while it stands in.
	// +kubebuilder:default=Synchronous
	Link Link `json:"link,omitempty"`
	// Address is HOST:PORT where the other members reach this copy.
	// +kubebuilder:validation:MaxLength=253
	Address string `json:"address,omitempty"`
	// Parameters are the driver's, for instance statefulSet for postgresql.
	// +kubebuilder:validation:MaxProperties=32
	Parameters map[string]string `json:"parameters,omitempty"`
}

// DatasetPhase is where a dataset's role change stands.
type DatasetPhase string

// Phases of a dataset. Fencing and Forming give the primary role to nobody.
const (
	// DatasetForming: no primary was ever named.
	DatasetForming DatasetPhase = ""
	// DatasetSteady: status.primary holds the role at status.epoch.
	DatasetSteady DatasetPhase = "Steady"
	// DatasetClosing: a switchover has ordered status.primary to stop in order.
	// It keeps the role at status.epoch, but once it has closed only a decision
	// that is committed later opens it again.
	DatasetClosing DatasetPhase = "Closing"
	// DatasetFencing: the epoch is committed, the old primary must be proven
	// stopped; nobody is granted the primary role.
	DatasetFencing DatasetPhase = "Fencing"
	// DatasetPromoting: the old primary has surely stopped; status.primary
	// may be promoted at status.epoch.
	DatasetPromoting DatasetPhase = "Promoting"
)

// DatasetStatus is committed state: roles are granted from it alone.
type DatasetStatus struct {
	// ObservedGeneration is the metadata.generation that this status answers.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Phase is Steady, or Closing, Fencing or Promoting during a move; empty before the first primary.
	Phase DatasetPhase `json:"phase,omitempty"`
	// Primary is the cluster with the primary role at Epoch, or the coming
	// one while Phase is Fencing or Promoting.
	Primary string `json:"primary,omitempty"`
	// PreviousPrimary is being fenced while Phase is Fencing.
	PreviousPrimary string `json:"previousPrimary,omitempty"`
	// Epoch numbers role changes; it only grows.
	Epoch int64 `json:"epoch,omitempty"`
	// Run is the recovery run that owns the role change under way.
	Run string `json:"run,omitempty"`
	// RunUID tells Run from later runs of its name.
	RunUID types.UID `json:"runUID,omitempty"`
	// FenceProof is how PreviousPrimary was proven stopped before the
	// promotion at Epoch; committed together with Phase Promoting.
	FenceProof FenceProof `json:"fenceProof,omitempty"`
	// UnsettledAfter is a revision of the store before the first promotion since the
	// dataset was last Steady: whoever was named the primary after it may have
	// acknowledged what no other copy holds. 0 while it is Steady.
	UnsettledAfter int64 `json:"unsettledAfter,omitempty"`
	// Lingers is a former primary that may go on until Primary is promoted, on the pledge
	// that Primary does not give from then on: another copy takes the role only with a
	// proof of its own that it has stopped. Empty while the dataset is Steady.
	// +kubebuilder:validation:MaxLength=63
	Lingers string `json:"lingers,omitempty"`
	// Restored is the backup that was chosen with the last role change of a dataset that
	// moves by restore.
	Restored *RestoredBackup `json:"restored,omitempty"`
	// CatchUp is what a switchover knows of the two copies, from the phase
	// Closing until its target is the primary.
	CatchUp *CatchUp `json:"catchUp,omitempty"`
	// ReturnedRun is the switchover that last gave the role back to Primary at
	// this epoch: it does not close it a second time.
	// +kubebuilder:validation:MaxLength=253
	ReturnedRun string `json:"returnedRun,omitempty"`
	// ReturnedUID tells ReturnedRun from later runs of its name.
	ReturnedUID types.UID `json:"returnedUID,omitempty"`
	// SyncSet holds the members that surely have every acknowledged write.
	// A committed fact, not an observation: the primary stops waiting for a member only
	// after that member has left the set.
	SyncSet []string `json:"syncSet,omitempty"`
	// Quorum is set while commits wait for any one of several standbys.
	Quorum *Quorum `json:"quorum,omitempty"`
	// LosslessEpochs are the last epochs that a failover began with every acknowledged write. A replica
	// discards without an approval what such an epoch's primary does not have.
	// +kubebuilder:validation:MaxItems=8
	LosslessEpochs []int64 `json:"losslessEpochs,omitempty"`
	// SyncTarget holds the standbys that the primary is told to wait for; it
	// contains the sync set's, and those that are about to join it.
	SyncTarget []string `json:"syncTarget,omitempty"`
	// SyncGeneration counts the changes of SyncTarget.
	SyncGeneration int64 `json:"syncGeneration,omitempty"`
	// Members are the last observations of the copies.
	Members []DatasetMemberStatus `json:"members,omitempty"`
	// Failsafe is true once a grant may have let pledges keep the primary while no
	// hub renews its lease: elapsed time alone then proves no stop of it. A role
	// change that has proven one begins anew.
	Failsafe bool `json:"failsafe,omitempty"`
	// FormerMembers were members at this epoch: the primary may still live on a
	// pledge of theirs.
	FormerMembers []string `json:"formerMembers,omitempty"`
	// Rollout is set while the copies restart in turn for a planned change.
	Rollout *Rollout `json:"rollout,omitempty"`
	// Replacement is set while a synchronous standby is being replaced, or is replaced.
	Replacement *Replacement `json:"replacement,omitempty"`
	// FirstStandby is set from a promotion until the new primary's first standby has joined the sync set.
	FirstStandby *FirstStandby `json:"firstStandby,omitempty"`
	// LastFailure is the last fault of a primary in a healthy cluster that led to a failover.
	LastFailure *PrimaryFailure `json:"lastFailure,omitempty"`
	// Verification holds the results of comparing each replica's table contents with the primary.
	Verification *VerificationStatus `json:"verification,omitempty"`
	// Conditions are Available, Protected, WritesWait, UpToDate, Diverged and ReplicasEqual.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Rollout is where a planned change stands. The condition UpToDate says it in words.
type Rollout struct {
	// Epoch is the one at which the other fields hold.
	Epoch int64 `json:"epoch"`
	// Since is when a copy was first seen to be outdated at Epoch.
	Since metav1.Time `json:"since"`
	// Restarting is the standby whose turn it is. It leaves the sync set for its restart.
	// +kubebuilder:validation:MaxLength=63
	Restarting string `json:"restarting,omitempty"`
	// StandIn is an asynchronous member that is in the sync set meanwhile.
	// +kubebuilder:validation:MaxLength=63
	StandIn string `json:"standIn,omitempty"`
}

// CatchUp is the proof of a switchover that its target holds everything that
// the primary ever acknowledged. No epoch is committed without it.
type CatchUp struct {
	// Target is the cluster that takes over.
	// +kubebuilder:validation:MaxLength=63
	Target string `json:"target"`
	// FinalPosition is where the log of the closed primary ends, in the
	// driver's form, and FinalBytes the same as a number; 0 until it has closed.
	// +kubebuilder:validation:MaxLength=253
	FinalPosition string `json:"finalPosition,omitempty"`
	// FinalBytes is FinalPosition as a number.
	FinalBytes int64 `json:"finalBytes,omitempty"`
	// TargetPosition is how far the target's log reached after that. It is
	// committed together with the epoch.
	// +kubebuilder:validation:MaxLength=253
	TargetPosition string `json:"targetPosition,omitempty"`
	// TargetBytes is TargetPosition as a number.
	TargetBytes int64 `json:"targetBytes,omitempty"`
}

// Closed is true when the primary has stopped in order.
func (c *CatchUp) Closed() bool { return c != nil && c.FinalBytes > 0 }

// Proven is true when the target is known to hold all of it.
func (c *CatchUp) Proven() bool { return c.Closed() && c.TargetBytes >= c.FinalBytes }

// Role is Primary or Replica.
type Role string

// Roles of a cluster for a dataset.
const (
	RolePrimary Role = "Primary"
	RoleReplica Role = "Replica"
	RoleNone    Role = "None"
)

// GuardCoverage says whether every process that can write is guarded.
type GuardCoverage string

// Guard coverages.
const (
	Guarded      GuardCoverage = "Guarded"
	Unguarded    GuardCoverage = "Unguarded"
	GuardUnknown GuardCoverage = "Unknown"
)

// MemberState is what the driver observed of one copy.
type MemberState string

// States of a copy.
const (
	StateRunning    MemberState = "Running"   // a primary that accepts writes
	StateStreaming  MemberState = "Streaming" // a replica that receives the primary's log
	StateCatchingUp MemberState = "CatchingUp"
	StateDetached   MemberState = "Detached" // a replica that receives nothing
	StateStopped    MemberState = "Stopped"
	StateClosed     MemberState = "Closed" // a primary stopped in order by a switchover
	StateFenced     MemberState = "Fenced"
	StateDiverged   MemberState = "Diverged" // holds writes the primary does not
	StateCopying    MemberState = "Copying"
	StateUnknown    MemberState = "Unknown"
)

// Runs is true for a copy whose database runs, as a primary or as a replica.
func (s MemberState) Runs() bool {
	return s == StateRunning || s == StateStreaming || s == StateCatchingUp || s == StateDetached
}

// CopyState is Whole, Partial or Empty; empty if the copy was never seen.
type CopyState string

// States of what a volume holds.
const (
	CopyWhole   CopyState = "Whole"
	CopyPartial CopyState = "Partial"
	CopyEmpty   CopyState = "Empty" // the volume was lost, or never held one
)

// DatasetMemberStatus is the last observation of one copy.
type DatasetMemberStatus struct {
	// Cluster holds the copy.
	Cluster string `json:"cluster"`
	// Role is what the hub grants the copy: Primary, Replica or None.
	Role  Role        `json:"role,omitempty"`
	State MemberState `json:"state,omitempty"`
	// Epoch is the one that the member acts on.
	Epoch int64 `json:"epoch,omitempty"`
	// Position is the driver's, for instance a PostgreSQL LSN as X/Y.
	Position string `json:"position,omitempty"`
	// Timeline is the branch of the log that the copy is on.
	Timeline int64 `json:"timeline,omitempty"`
	// LagBytes is how much of the primary's log the copy lacks; absent when unknown.
	LagBytes *int64 `json:"lagBytes,omitempty"`
	// LagSeconds is how far the copy is behind the primary; absent when unknown.
	LagSeconds *int64        `json:"lagSeconds,omitempty"`
	Guarded    GuardCoverage `json:"guarded,omitempty"`
	// LastGuarded is true if the copy was fully guarded when its guard last reported. It keeps
	// its value while the guard is silent or not connected.
	LastGuarded bool `json:"lastGuarded,omitempty"`
	// Fault says why the database does not work, if its agent knows.
	// +kubebuilder:validation:MaxLength=63
	Fault FaultReason `json:"fault,omitempty"`
	// Copy says whether the volume holds a whole copy. It is Empty when the guard
	// finds nothing on it, whatever was there before, and stays Partial from
	// the first sight of a copy that is being made until the copy was seen to
	// run, however often the cluster or the hub's leader is lost in between.
	Copy CopyState `json:"copy,omitempty"`
	// Acknowledges names the standbys this member waits for, when primary.
	Acknowledges []string `json:"acknowledges,omitempty"`
	// Message is the driver's remark on the state.
	Message string `json:"message,omitempty"`
	// ObservedAt is when the agent saw the copy so.
	ObservedAt metav1.MicroTime `json:"observedAt,omitempty,omitzero"`
	// Waits says which work or fault keeps the copy from its role, with the progress or
	// the remedy.
	Waits string `json:"waits,omitempty"`
	// HeldSince is set when a failover took the primary role from the member, and
	// again with each loss. It is no automatic target, and no target of a
	// failback, until it has been heard without a gap for the hold time, which
	// clears the mark.
	HeldSince *metav1.MicroTime `json:"heldSince,omitempty"`
	// LagHistory samples LagSeconds over the last day.
	LagHistory *LagHistory `json:"lagHistory,omitempty"`
}

// LagHistory holds the highest reported replication lag of consecutive intervals.
type LagHistory struct {
	// Start is when the first interval began.
	Start metav1.Time `json:"start"`
	// IntervalSeconds is the length of each interval.
	IntervalSeconds int32 `json:"intervalSeconds"`
	// MaxSeconds has one value for each interval, oldest first. The value is -1 if the lag was unknown.
	// +listType=atomic
	MaxSeconds []int64 `json:"maxSeconds"`
}
