package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Dataset is a replicated database or volume group. It has one replica per cluster, and one replica is the primary.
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

	// Spec is the desired state of the Dataset.
	Spec DatasetSpec `json:"spec"`
	// Status is the observed state of the Dataset.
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

// Home is the cluster that normally runs the primary.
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

// Link is the replication mode of a replica: Synchronous or Asynchronous.
// +kubebuilder:validation:Enum=Synchronous;Asynchronous
type Link string

// Links.
const (
	LinkSynchronous  Link = "Synchronous"
	LinkAsynchronous Link = "Asynchronous"
)

// DatasetSpec declares the replicas and how they replicate.
// Admission also checks it against the driver.
// +kubebuilder:validation:XValidation:rule="self.protection != 'ZeroLoss' || self.driver != 'postgresql' || self.members.all(m, !has(m.parameters) || !('synchronous_commit' in m.parameters) || m.parameters['synchronous_commit'] == 'on')",message="protection ZeroLoss requires synchronous_commit 'on': remove the parameter, or choose another protection"
// +kubebuilder:validation:XValidation:rule="self.driver != 'postgresql' || self.members.all(m, !has(m.parameters) || !('synchronous_commit' in m.parameters) || m.parameters['synchronous_commit'] in ['on', 'session'])",message="synchronous_commit must be 'on', or 'session' to let sessions lower it while commits wait for no standby"
// +kubebuilder:validation:XValidation:rule="!has(self.minimumReplicas) || self.minimumReplicas < 2 || self.protection == 'ZeroLoss' && size(self.members) > 1",message="minimumReplicas 2 requires the protection ZeroLoss and at least two members: lower it in the same change"
// +kubebuilder:validation:XValidation:rule="(has(self.fencing) && self.fencing == 'Storage') == (has(oldSelf.fencing) && oldSelf.fencing == 'Storage')",message="fencing cannot be changed: create a new Dataset"
// +kubebuilder:validation:XValidation:rule="!has(self.fencing) || self.fencing != 'Storage' || self.protection == 'MaxAvailability'",message="fencing Storage requires the protection MaxAvailability, because the storage system decides whether writes continue with one replica"
// +kubebuilder:validation:XValidation:rule="!has(self.fencing) || self.fencing != 'Storage' || self.members.filter(m, m.link == 'Synchronous').size() <= 2",message="fencing Storage supports two Synchronous members: set link to Asynchronous on the others"
// +kubebuilder:validation:XValidation:rule="!has(self.stateless) || !self.stateless || self.driver == 'hook' && self.members.all(m, has(m.host))",message="stateless is only for singletons: it requires the driver hook, and a host in every member"
// +kubebuilder:validation:XValidation:rule="(has(self.stateless) && self.stateless) == (has(oldSelf.stateless) && oldSelf.stateless)",message="stateless cannot be changed: create a new Dataset"
type DatasetSpec struct {
	// Driver is the name of a built-in driver, such as postgresql or mariadb, or of an external driver's socket.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Driver string `json:"driver"`
	// Protection says what happens when a synchronous standby is lost. With ZeroLoss, writes block until the standby
	// returns or a stand-in replaces it. With MaxAvailability, writes continue without the standby after a few seconds.
	// With Asynchronous, writes never wait for a standby, and a failover may lose some of them.
	// +kubebuilder:default=ZeroLoss
	Protection Protection `json:"protection,omitempty"`
	// Fencing says what stops the primary when its cluster is lost. With Local, the default, only that cluster can stop
	// it. With Storage, the two Synchronous members use shared or synchronously mirrored storage, and the surviving one
	// blocks the other's access to it. Volumes then fail over automatically. The field is immutable.
	Fencing Fencing `json:"fencing,omitempty"`
	// StandIn says whether an asynchronous replica temporarily replaces a synchronous standby that is unavailable,
	// restarting or under maintenance. Commits then wait for the round trip to that replica. With PostgreSQL, that
	// replica also joins a quorum, so that writes do not pause. The default is Automatic.
	StandIn StandInPolicy `json:"standIn,omitempty"`
	// MinimumReplicas set to 2 prevents a new primary from acknowledging a write until a second replica has it. With
	// the default of 1, writes continue on a single replica if a failover finds no usable standby.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2
	MinimumReplicas int32 `json:"minimumReplicas,omitempty"`
	// Members lists the replicas, one per cluster. The first entry is the initial primary and the home cluster, to
	// which a failback returns.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=cluster
	Members []DatasetMember `json:"members"`
	// Stateless declares that the replicas are a singleton service without data, so a failover loses nothing. It is immutable.
	Stateless bool `json:"stateless,omitempty"`
	// Verification schedules and throttles the comparison of table contents between the primary and its replicas.
	// A new Dataset without this field is verified at 03:00 UTC every Sunday. Set it to {} for no schedule.
	Verification *VerificationPolicy `json:"verification,omitempty"`
	// TLS configures the replicas' server certificates. A new Dataset verifies them without this field. Set it to make
	// a Dataset from an earlier release verify them.
	TLS *DatasetTLS `json:"tls,omitempty"`
}

// DatasetMember is one cluster's replica of a Dataset.
type DatasetMember struct {
	// Cluster is the cluster that runs the replica.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Link is Synchronous or Asynchronous. A Synchronous replica can join the sync set. Commits wait for an
	// Asynchronous replica only while it is a stand-in.
	// +kubebuilder:default=Synchronous
	Link Link `json:"link,omitempty"`
	// Address is the HOST:PORT at which the other replicas reach this one.
	// +kubebuilder:validation:MaxLength=253
	Address string `json:"address,omitempty"`
	// Host names the machine outside the cluster on which a hook's replica runs. If the cluster's agent cannot reach
	// it, users can attest that this machine alone is powered off.
	// +kubebuilder:validation:MaxLength=63
	Host string `json:"host,omitempty"`
	// Parameters are driver-specific settings, such as statefulSet for postgresql.
	// +kubebuilder:validation:MaxProperties=32
	Parameters map[string]string `json:"parameters,omitempty"`
}

// DatasetPhase is the progress of a change of primary.
type DatasetPhase string

// Phases of a dataset. No replica has the primary role during Forming and Fencing.
const (
	// DatasetForming means that no primary has been chosen yet.
	DatasetForming DatasetPhase = ""
	// DatasetSteady means that status.primary has the primary role at status.epoch.
	DatasetSteady DatasetPhase = "Steady"
	// DatasetClosing means that a switchover has told status.primary to shut down cleanly. It keeps the role at
	// status.epoch, but once it has stopped, only a later committed decision starts it again.
	DatasetClosing DatasetPhase = "Closing"
	// DatasetFencing means that the new epoch is committed and the hub is waiting for proof that the old primary has
	// stopped. No replica has the primary role.
	DatasetFencing DatasetPhase = "Fencing"
	// DatasetPromoting means that the old primary is proven to have stopped, so status.primary may be promoted at
	// status.epoch.
	DatasetPromoting DatasetPhase = "Promoting"
)

// DatasetStatus is the committed state of a Dataset. The hub grants roles from this state only.
type DatasetStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Phase is Steady, or Closing, Fencing or Promoting during a change of primary. It is empty until the first primary
	// is chosen.
	Phase DatasetPhase `json:"phase,omitempty"`
	// Primary is the cluster that has the primary role in the current epoch. During Fencing and Promoting it is the
	// cluster that is taking over.
	Primary string `json:"primary,omitempty"`
	// PreviousPrimary is the cluster that is being fenced during Fencing.
	PreviousPrimary string `json:"previousPrimary,omitempty"`
	// Epoch increases with every change of primary, and never decreases.
	Epoch int64 `json:"epoch,omitempty"`
	// Run is the RecoveryRun that is currently changing the primary.
	Run string `json:"run,omitempty"`
	// RunUID distinguishes that run from later runs of the same name.
	RunUID types.UID `json:"runUID,omitempty"`
	// FenceProof says how the previous primary was proven to have stopped. It is committed together with the phase
	// Promoting.
	FenceProof FenceProof `json:"fenceProof,omitempty"`
	// UnsettledAfter is a hub store revision from before the first promotion since the Dataset was last Steady. Any
	// replica made primary after it may have acknowledged writes that no other replica has. It is 0 while the Dataset
	// is Steady.
	UnsettledAfter int64 `json:"unsettledAfter,omitempty"`
	// Lingers names a former primary that may still be running in failsafe mode, on a pledge from the new primary's
	// cluster. That cluster stops pledging when it is promoted. Any other replica can take over only after a separate
	// proof that the former primary has stopped. It is empty while the Dataset is Steady.
	// +kubebuilder:validation:MaxLength=63
	Lingers string `json:"lingers,omitempty"`
	// Restored is the backup that the last change of primary restored. It is only set for a Dataset that is recovered
	// from backups.
	Restored *RestoredBackup `json:"restored,omitempty"`
	// DataReplacement is set once a point-in-time restore has replaced the Dataset's data.
	DataReplacement *DataReplacement `json:"dataReplacement,omitempty"`
	// CatchUp holds the replication positions of a switchover's source and target, from Closing until the target is the
	// primary.
	CatchUp *CatchUp `json:"catchUp,omitempty"`
	// ReturnedRun is the last switchover that was rolled back to the current primary in this epoch. That run does not
	// shut the primary down again.
	// +kubebuilder:validation:MaxLength=253
	ReturnedRun string `json:"returnedRun,omitempty"`
	// ReturnedUID distinguishes that run from later runs of the same name.
	ReturnedUID types.UID `json:"returnedUID,omitempty"`
	// SyncSet lists the replicas that are guaranteed to have every acknowledged write. It is committed state, not an
	// observation: the primary stops waiting for a replica only after the replica has left this set. With fencing
	// Storage it follows the storage's reports, and a failover asks the storage again after the old primary has stopped.
	SyncSet []string `json:"syncSet,omitempty"`
	// Quorum is set while commits wait for any one of several standbys.
	Quorum *Quorum `json:"quorum,omitempty"`
	// LosslessEpochs lists the latest epochs that began with a failover that lost no acknowledged write. A replica
	// needs no approval to discard data that the primary of such an epoch does not have.
	// +kubebuilder:validation:MaxItems=8
	LosslessEpochs []int64 `json:"losslessEpochs,omitempty"`
	// LastLoss is the latest change of primary that may have lost committed transactions, or discarded some that
	// a change feed has sent. It stops change feeds.
	LastLoss *LossyEpoch `json:"lastLoss,omitempty"`
	// SyncTarget lists the standbys that the primary is configured to wait for: those in the sync set and those about
	// to join it.
	SyncTarget []string `json:"syncTarget,omitempty"`
	// SyncGeneration counts the changes of SyncTarget.
	SyncGeneration int64 `json:"syncGeneration,omitempty"`
	// SyncSetVersion counts the changes of the sync set that the hub announces to the replicas. A replica reports the version
	// that it has stored, so that a delayed report cannot confirm a later change.
	SyncSetVersion int64 `json:"syncSetVersion,omitempty"`
	// Members holds the last observed state of each replica.
	Members []DatasetMemberStatus `json:"members,omitempty"`
	// Failsafe is true once the primary may have been allowed to use failsafe mode, in which pledges from other
	// clusters keep it running without a lease from the hub. Lease expiry alone then does not prove that it has
	// stopped. A change of primary that proves the stop resets the field.
	Failsafe bool `json:"failsafe,omitempty"`
	// FormerMembers lists the clusters that were removed from spec.members in this epoch. Their pledges may still keep
	// the primary running in failsafe mode.
	FormerMembers []string `json:"formerMembers,omitempty"`
	// Rollout is set during a rolling restart of the replicas.
	Rollout *Rollout `json:"rollout,omitempty"`
	// Replacement is set while a stand-in replaces a synchronous standby, or is about to.
	Replacement *Replacement `json:"replacement,omitempty"`
	// FirstStandby is set from a promotion until the new primary's first standby has joined the sync set.
	FirstStandby *FirstStandby `json:"firstStandby,omitempty"`
	// StandbyRequired is true if a ZeroLoss primary keeps waiting for a standby, even when none is available. That is
	// the case after a switchover, and from the first time that a standby has joined the sync set in this epoch.
	StandbyRequired bool `json:"standbyRequired,omitempty"`
	// StandbyWaiver is the latest period in which operators allowed the primary to commit without a standby.
	StandbyWaiver *StandbyWaiver `json:"standbyWaiver,omitempty"`
	// CommitsAlone is the latest period in which a ZeroLoss primary waited for no standby, because of a waiver or
	// because a failover found none.
	CommitsAlone *CommitsAlone `json:"commitsAlone,omitempty"`
	// LastFailoverAt is when the last failover promoted its target. Until the hold time has passed, a failover to a
	// cluster on hold requires an approval.
	LastFailoverAt *metav1.MicroTime `json:"lastFailoverAt,omitempty"`
	// LastFailure is the last fault of a primary in a healthy cluster that led to a failover.
	LastFailure *PrimaryFailure `json:"lastFailure,omitempty"`
	// LastServedAt is set when the primary's cluster disconnects from the hub, and cleared when the outage has ended.
	// The primary served at least until this time. It is updated only when the condition Available changes.
	LastServedAt *metav1.MicroTime `json:"lastServedAt,omitempty"`
	// Verification holds the results of comparing each replica's table contents with the primary.
	Verification *VerificationStatus `json:"verification,omitempty"`
	// TLS is set if the hub issues the replicas' server certificates.
	TLS *DatasetTLSStatus `json:"tls,omitempty"`
	// Archiver is set while a BackupPolicy archives the Dataset continuously.
	Archiver *DatasetArchiver `json:"archiver,omitempty"`
	// Conditions are Available, Protected, WritesWait, UpToDate, Diverged, ReplicasEqual and PeersVerified.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Rollout is the progress of a rolling restart. The UpToDate condition describes it.
type Rollout struct {
	// Epoch is the epoch to which the other fields apply.
	Epoch int64 `json:"epoch"`
	// Since is when a replica was first found to be outdated in this epoch.
	Since metav1.Time `json:"since"`
	// Restarting is the standby that is being restarted. It leaves the sync set for the restart.
	// +kubebuilder:validation:MaxLength=63
	Restarting string `json:"restarting,omitempty"`
	// StandIn is the asynchronous replica that replaces it in the sync set during the restart.
	// +kubebuilder:validation:MaxLength=63
	StandIn string `json:"standIn,omitempty"`
}

// CatchUp is a switchover's proof that the target has every write that the primary acknowledged. The new epoch is not
// committed without it.
type CatchUp struct {
	// Target is the cluster that takes over.
	// +kubebuilder:validation:MaxLength=63
	Target string `json:"target"`
	// FinalPosition is the last WAL or binlog position of the stopped primary, in the driver's format. It is empty
	// until the primary has shut down.
	// +kubebuilder:validation:MaxLength=253
	FinalPosition string `json:"finalPosition,omitempty"`
	// FinalBytes is FinalPosition as a number.
	FinalBytes int64 `json:"finalBytes,omitempty"`
	// TargetPosition is the position that the target reached after the primary stopped. It is committed together with
	// the epoch.
	// +kubebuilder:validation:MaxLength=253
	TargetPosition string `json:"targetPosition,omitempty"`
	// TargetBytes is TargetPosition as a number.
	TargetBytes int64 `json:"targetBytes,omitempty"`
}

// Closed is true when the primary has shut down cleanly.
func (c *CatchUp) Closed() bool { return c != nil && c.FinalBytes > 0 }

// Proven is true when the target is known to have all of the primary's writes.
func (c *CatchUp) Proven() bool { return c.Closed() && c.TargetBytes >= c.FinalBytes }

// Role is Primary or Replica.
type Role string

// Roles of a cluster for a dataset.
const (
	RolePrimary Role = "Primary"
	RoleReplica Role = "Replica"
	RoleNone    Role = "None"
)

// GuardCoverage says whether tripod-guard supervises every process that can write.
type GuardCoverage string

// Guard coverages.
const (
	Guarded      GuardCoverage = "Guarded"
	Unguarded    GuardCoverage = "Unguarded"
	GuardUnknown GuardCoverage = "Unknown"
)

// MemberState is the state of a replica as its driver observes it.
type MemberState string

// States of a replica.
const (
	StateRunning    MemberState = "Running"   // a primary that accepts writes
	StateStreaming  MemberState = "Streaming" // a replica that receives the primary's WAL or binlog
	StateCatchingUp MemberState = "CatchingUp"
	StateDetached   MemberState = "Detached" // a replica that receives nothing
	StateStopped    MemberState = "Stopped"
	StateClosed     MemberState = "Closed" // a primary that a switchover shut down cleanly
	StateFenced     MemberState = "Fenced"
	StateDiverged   MemberState = "Diverged" // has writes that the primary does not have
	StateCopying    MemberState = "Copying"
	StateUnknown    MemberState = "Unknown"
)

// Runs is true for a replica whose database is running, as a primary or as a standby.
func (s MemberState) Runs() bool {
	return s == StateRunning || s == StateStreaming || s == StateCatchingUp || s == StateDetached
}

// CopyState is Whole, Partial or Empty. It is unset if the replica was never observed.
type CopyState string

// States of a replica's data volume.
const (
	CopyWhole   CopyState = "Whole"
	CopyPartial CopyState = "Partial"
	CopyEmpty   CopyState = "Empty" // the volume was lost, or never had data
)

// DatasetMemberStatus is the last observed state of one replica.
type DatasetMemberStatus struct {
	// Cluster is the cluster that runs the replica.
	Cluster string `json:"cluster"`
	// Role is the role that the hub grants the replica: Primary, Replica or None.
	Role Role `json:"role,omitempty"`
	// State is Running (a writable primary), Streaming, CatchingUp, Detached (not replicating), Stopped, Closed (shut
	// down by a switchover), Fenced, Diverged (has writes that the primary does not have), Copying or Unknown.
	State MemberState `json:"state,omitempty"`
	// Epoch is the epoch that the replica is operating in.
	Epoch int64 `json:"epoch,omitempty"`
	// Position is the replication position in the driver's format, such as a PostgreSQL LSN (X/Y).
	Position string `json:"position,omitempty"`
	// Timeline is the replica's timeline, such as the PostgreSQL timeline ID.
	Timeline int64 `json:"timeline,omitempty"`
	// LagBytes is the replication lag in bytes of WAL or binlog. It is absent if the lag is unknown.
	LagBytes *int64 `json:"lagBytes,omitempty"`
	// LagSeconds is the replication lag in seconds. It is absent if the lag is unknown.
	LagSeconds *int64 `json:"lagSeconds,omitempty"`
	// Guarded says whether tripod-guard supervises every process that can write: Guarded, Unguarded or Unknown.
	Guarded GuardCoverage `json:"guarded,omitempty"`
	// LastGuarded is true if the replica was fully guarded when its guard last reported. It keeps its value while the
	// guard is unresponsive or disconnected.
	LastGuarded bool `json:"lastGuarded,omitempty"`
	// Fault says why the database does not work, if its agent knows.
	// +kubebuilder:validation:MaxLength=63
	Fault FaultReason `json:"fault,omitempty"`
	// Copy says whether the volume contains a complete copy of the data: Whole, Partial or Empty. It is Empty whenever
	// the guard finds no data. It is Partial from the start of a clone until the replica is seen running, even if the
	// cluster disconnects or the hub leader changes in between.
	Copy CopyState `json:"copy,omitempty"`
	// Acknowledges lists the standbys that this replica's commits wait for, if it is the primary.
	Acknowledges []string `json:"acknowledges,omitempty"`
	// Message is the driver's explanation of the state.
	Message string `json:"message,omitempty"`
	// ObservedAt is when the agent observed this state.
	ObservedAt metav1.MicroTime `json:"observedAt,omitempty,omitzero"`
	// Waits describes the operation or fault that keeps the replica from taking its role, with its progress or how to
	// fix it.
	Waits string `json:"waits,omitempty"`
	// HeldSince is set when a failover takes the primary role from this replica, and again whenever its cluster is
	// lost. It is cleared once the cluster has stayed connected for the Application's holdSeconds. Until then the
	// replica is not a target of automatic failovers or of failbacks.
	HeldSince *metav1.MicroTime `json:"heldSince,omitempty"`
	// FenceAttested is true for a former primary that only an attestation says has stopped. It is cleared when the
	// replica reports that it is fenced or replicating.
	FenceAttested bool `json:"fenceAttested,omitempty"`
	// LagHistory samples LagSeconds over the last day.
	LagHistory *LagHistory `json:"lagHistory,omitempty"`
	// Certificate describes the replica's server certificate. Agents and guards of earlier releases do not report it.
	Certificate *MemberCertificate `json:"certificate,omitempty"`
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
