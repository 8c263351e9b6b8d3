package failover

import (
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Copy names one member's copy of a dataset.
type Copy struct {
	Dataset types.NamespacedName
	Cluster string
}

// Observed is the newest observation of one copy.
type Observed struct {
	Role          v1alpha1.Role
	State         v1alpha1.MemberState
	Epoch         int64
	Position      string
	PositionBytes int64
	Timeline      int64
	LagBytes      *int64
	LagSeconds    *int64
	Guarded       v1alpha1.GuardCoverage
	// Copy is what the volume holds, as its guard says; empty if it does not.
	Copy v1alpha1.CopyState
	// Acknowledges, Streaming and CaughtUp name clusters; a primary tells them.
	Acknowledges, Streaming, CaughtUp []string
	// Quorum names the standbys of which a primary waits for any one. Stalled are those of Streaming
	// that have stopped acknowledging.
	Quorum, Stalled []string
	// SupportsQuorum is true if the copy's driver, guard and parameters allow a quorum.
	SupportsQuorum bool
	// ClientsAwait are the standbys that must have a primary's log up to its last start
	// before it lets clients in.
	ClientsAwait []string
	// Answers is nil if nothing is known.
	Answers *Answers
	Message string
	// Waits, after the cluster's name, says which work or fault keeps the copy from its role.
	Waits  string
	Checks []CopyCheck
	// ReplayMillis is how long a replica needs for the log that it has received, and SendMillis
	// how long a primary needs to bring each receiver level. Some drivers tell neither.
	ReplayMillis *int64
	SendMillis   map[string]int64
	// Outdated names the planned change for which the copy must restart, or is empty.
	Outdated string
	// KnownSyncSet is the sync set as a replica's volume remembers it.
	KnownSyncSet []string
	// CopyID changes whenever the copy is cloned from its primary. It is empty if it is not known.
	CopyID string
	// Fault is empty while the database works, as far as its agent knows. Crashes counts how
	// often a primary has ended by itself within the last minute.
	Fault   Fault
	Crashes int32
	// GuardSilent is true when the copy is Unguarded only because its guard's report is overdue.
	GuardSilent bool
	// Age is the time since the agent saw it, on the leader's clock.
	Age time.Duration
	// Runs is for how long before it came nothing else was heard of the copy than that
	// it runs; 0 if it does not.
	Runs time.Duration
	// Held is the time since the newest instant up to which the copy surely holds
	// everything that was acknowledged (failover/trail), but for how long a heartbeat
	// may be under way; nil if none is known.
	Held *time.Duration
}

// Snapshot is everything one turn is decided from. Objects are committed state;
// Turn does not change them.
type Snapshot struct {
	Config Config
	// Traits are those of each dataset driver, by its name.
	Traits map[string]traits.Set
	// Now is wall time: for marks that people read, approvals' expiry and the
	// pace of retries. No safety rule uses it.
	Now time.Time
	// Uptime is the leader's monotonic clock.
	Uptime time.Duration
	Fleet  Fleet
	// Previous is the Detection of the turn before.
	Previous Detection
	// Brief leaves out what may wait a moment and is most of the work in a large fleet: to
	// keep datasets that no run moves as they are declared, and the assessment of
	// applications and plans. What is left out is wanted in the next turn that is not brief.
	Brief bool

	Applications []*v1alpha1.Application
	Datasets     []*v1alpha1.Dataset
	Services     []*v1alpha1.GlobalService
	Runs         []*v1alpha1.RecoveryRun
	Plans        []*v1alpha1.RecoveryPlan
	Approvals    []*v1alpha1.Approval
	Placements   []*v1alpha1.Placement
	Policies     []*v1alpha1.BackupPolicy
	// Kubernetes is what each cluster's agent last told of it.
	Kubernetes map[string]*v1alpha1.KubernetesStatus
	// StorageClasses is each cluster's mapping of the fleet's classes.
	StorageClasses map[string]v1alpha1.StorageClasses

	Observed map[Copy]Observed
	// Probes has the results of the applications' probes, as far as this leader has any.
	Probes map[types.NamespacedName]ProbeResult
	// HookFaults is why hooks could not run, as far as it was tried; Approvers is nil if
	// it is not known.
	HookFaults map[HookRef]string
	Approvers  *Approvers
	// Fence answers for the time fence of one dataset's old primary: the
	// leases of cluster that were renewed below revision (all, if it is 0) are
	// surely over; and the age of the last of them.
	Fence func(cluster string, revision int64) (over bool, age time.Duration)
	// ProofsOver is true when one copy's guard surely holds no proof of a role that ended at
	// revision, although its cluster's lease may still run. It may be nil.
	ProofsOver func(c Copy, revision int64) bool
	// Results of commands by their ID.
	Results map[string]Result

	ix *index // of this turn
}

func (s *Snapshot) traits(d *v1alpha1.Dataset) traits.Set { return s.Traits[d.Spec.Driver] }

// Verb of a command, as in the agent's protocol.
type Verb string

// Verbs.
const (
	VerbFence      Verb = "FENCE"
	VerbPromote    Verb = "PROMOTE"
	VerbFollow     Verb = "FOLLOW"
	VerbSetSyncSet Verb = "SET_SYNC_SET"
	VerbProbe      Verb = "PROBE"
	VerbDiscard    Verb = "DISCARD"
	VerbClose      Verb = "CLOSE"
	VerbCatchUp    Verb = "CATCH_UP"
	VerbDrillStart Verb = "DRILL_START"
	VerbDrillStop  Verb = "DRILL_STOP"
	VerbRestart    Verb = "RESTART"
	VerbReclone    Verb = "RECLONE"
	// VerbWithhold: remember the epoch for good, give no more pledges for an
	// older one, and answer when the last one is over.
	VerbWithhold Verb = "WITHHOLD"
	// VerbDetach does that too, ends the replica's stream, and answers with the end of its log.
	VerbDetach Verb = "DETACH"
	// VerbFetch receives the log up to PositionBytes from the replica that Primary names.
	VerbFetch Verb = "FETCH"
)

// Command is for one agent. Doing it twice has the effect of doing it once, and
// an effector that has seen a higher epoch refuses it.
type Command struct {
	// ID is RUN/STEP/ATTEMPT/UID. A command that belongs to no run has attempt 0;
	// whoever sends it numbers the attempts and paces them by Every.
	ID      string
	Run     string
	Step    string
	Attempt int32
	Every   time.Duration

	Cluster string
	Dataset types.NamespacedName
	Verb    Verb
	Epoch   int64
	Primary string
	SyncSet []string
	// Alternates may acknowledge a commit in the place of the standby of SyncSet.
	Alternates []string
	// Revision of the committed dataset that justifies the command: an effector
	// refuses a lower (epoch, revision) than it has carried out.
	Revision int64
	// PositionBytes is what a CATCH_UP or a FETCH waits for.
	PositionBytes int64
	Bound         time.Duration
	// Parameters say what the PROMOTE of a dataset that moves by restore begins with.
	Parameters map[string]string
	// CopyID names the copy that a RECLONE replaces.
	CopyID string
}

// Outcome of a command.
type Outcome string

// Outcomes.
const (
	Done        Outcome = "Done"
	Refused     Outcome = "Refused" // final
	Failed      Outcome = "Failed"  // may be tried again
	Unreachable Outcome = "Unreachable"
)

// Result answers a command.
type Result struct {
	Outcome  Outcome
	Message  string
	Position string
	// PositionBytes is Position as a number, 0 if the verb has none.
	PositionBytes int64
	Timeline      int64
	Elapsed       time.Duration
	// Promotion is the part of a drill's Elapsed that promoted the copy, or 0 if it is not known.
	Promotion time.Duration
	// Proof is what a driver that tries no write has seen of a primary; empty after a write.
	Proof string
	// At is when it came, on the leader's monotonic clock.
	At time.Duration
}

// Note is a fact for the evidence of a run.
type Note struct {
	Run     string
	Kind    NoteKind
	Subject string // what it is about: a cluster, NAMESPACE/DATASET, a person
	Text    string
	// SinceHeard is the age of the lost side's last renewal at this fact, on
	// one hub member's monotonic clock: RTO is recomputed from it.
	SinceHeard time.Duration
	// Mark is set on the facts that RTO and RPO are recomputed from.
	Mark Mark
}

// Mark of a note.
type Mark string

// Marks, in the order of a run.
const (
	MarkDetected Mark = "Detected"
	MarkFenced   Mark = "Fenced"
	MarkPromoted Mark = "Promoted"
	MarkRouted   Mark = "Routed"
)

// NoteKind is Observation, Decision, Approval, Command or Result.
type NoteKind string

// Kinds of notes.
const (
	NoteObservation NoteKind = "Observation"
	NoteDecision    NoteKind = "Decision"
	NoteApproval    NoteKind = "Approval"
	NoteCommand     NoteKind = "Command"
	NoteResult      NoteKind = "Result"
)

// Effects are what a turn wants. Objects carry the resource version that they
// were derived from; a write of a changed object must fail.
type Effects struct {
	Create       []*v1alpha1.RecoveryRun
	Runs         []*v1alpha1.RecoveryRun
	Datasets     []*v1alpha1.Dataset
	Services     []*v1alpha1.GlobalService
	Applications []*v1alpha1.Application
	Plans        []*v1alpha1.RecoveryPlan
	// Reported are those of Datasets of which only what was seen has changed.
	Reported  map[types.NamespacedName]bool
	Commands  []Command
	Hooks     []HookCall
	Besides   []Beside
	Notes     []Note
	Detection Detection
	// Maintenance is the condition Maintenance of each cluster that is to have it.
	Maintenance map[string]metav1.Condition
	// TransferLeadership names the hub member that is to become the leader, or is empty.
	TransferLeadership string
}

// key of a namespaced object.
func key(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

// sinceHeard is the age of the last renewal that could have named the role. Of a lease
// that is over it may be a second or a thirty-second too much: never too little.
func (s *Snapshot) sinceHeard(cluster string, revision int64) time.Duration {
	_, age := s.Fence(cluster, revision)
	return age
}

// revision is the store's revision at which an object was last written.
func revision(o metav1.Object) int64 {
	n, err := strconv.ParseInt(o.GetResourceVersion(), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func member(d *v1alpha1.Dataset, cluster string) *v1alpha1.DatasetMember {
	for i := range d.Spec.Members {
		if d.Spec.Members[i].Cluster == cluster {
			return &d.Spec.Members[i]
		}
	}
	return nil
}

func memberStatus(d *v1alpha1.Dataset, cluster string) *v1alpha1.DatasetMemberStatus {
	for i := range d.Status.Members {
		if d.Status.Members[i].Cluster == cluster {
			return &d.Status.Members[i]
		}
	}
	return nil
}

func inSyncSet(d *v1alpha1.Dataset, cluster string) bool {
	return slices.Contains(d.Status.SyncSet, cluster)
}

// synchronous also holds for the synchronous standby of a quorum.
func synchronous(d *v1alpha1.Dataset, cluster string) bool {
	return slices.Contains(d.Status.Synchronous(), cluster)
}

// Finished is true in a run's final phases.
func Finished(p v1alpha1.RunPhase) bool { return p.Finished() }
