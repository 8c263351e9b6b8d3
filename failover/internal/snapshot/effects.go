package snapshot

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/drill/drillrequest"
)

// Beside asks the leader to restore a backup into a separate namespace. The request may be repeated.
type Beside struct {
	// ID identifies the attempt, and Run is the run's name.
	ID, Run string
	// RunUID determines the namespace's name.
	RunUID    types.UID
	Cluster   string
	Namespace string
	Backup    string
	// Classes maps the storage classes of the backup to the cluster's.
	Classes map[string]string
	Bound   time.Duration
}

// HookCall requests one attempt of one hook. A new leader requests the same attempt again.
type HookCall struct {
	// ID is RUN/hook.NAME/ATTEMPT/UID.
	ID string
	// Key is the idempotency key: the ID of the first attempt since the receiver last refused. An attempt
	// without a response may have taken effect.
	Key         string
	Hook        v1alpha1.PlanHook
	Run         *v1alpha1.RecoveryRun
	Application v1alpha1.ApplicationReference
	Attempt     int32
	Bound       time.Duration
	// Judged is true if the plan was written under the rules of docs/permissions.md, which then apply to the
	// call. Unselected is true if the plan does not select Application.
	Judged, Unselected bool
}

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
	// VerbWithhold stores the epoch durably, stops pledging for older epochs, and returns when the last
	// pledge has expired.
	VerbWithhold Verb = "WITHHOLD"
	// VerbDetach does the same, stops replication, and returns the end of the replica's WAL.
	VerbDetach Verb = "DETACH"
	// VerbFetch receives the WAL up to PositionBytes from the replica that Primary names.
	VerbFetch Verb = "FETCH"
	// VerbCell carries Command.Cell to the primary of a cell.
	VerbCell Verb = "CELL"
	// VerbFencePeer blocks the storage access of Command.Peer, and VerbUnfencePeer restores it.
	VerbFencePeer   Verb = "FENCE_PEER"
	VerbUnfencePeer Verb = "UNFENCE_PEER"
	// VerbCheckSync is Done if the storage confirms that the replica has every acknowledged write, and Refused otherwise.
	VerbCheckSync Verb = "CHECK_SYNC"
	// VerbStageRestore carries Command.Staging to a replica's guard.
	VerbStageRestore Verb = "STAGE_RESTORE"
)

// Command is an instruction for one agent. It is idempotent, and an effector that has seen a higher epoch
// refuses it.
type Command struct {
	// ID is RUN/STEP/ATTEMPT/UID. A command that belongs to no run has attempt 0. The sender numbers its
	// attempts, and repeats it at the interval Every.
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
	// Alternates may acknowledge a commit instead of the standby in SyncSet.
	Alternates []string
	// Revision is that of the committed dataset that justifies the command. An effector refuses a lower
	// (epoch, revision) than it has carried out.
	Revision int64
	// PositionBytes is what a CATCH_UP or a FETCH waits for.
	PositionBytes int64
	Bound         time.Duration
	// Parameters tell the PROMOTE of a dataset that moves by restore what to restore.
	Parameters map[string]string
	// CopyID names the replica that a RECLONE replaces.
	CopyID string
	// Cell is the request of a CELL. It may contain a password.
	Cell *cellcommand.Request `json:",omitempty"`
	// Peer is the cluster that FENCE_PEER or UNFENCE_PEER acts on.
	Peer string `json:",omitempty"`
	// Application makes a DRILL_START start the application.
	Application *drillrequest.Application `json:",omitempty"`
	// Staging is the request of a STAGE_RESTORE.
	Staging *StagingRequest `json:",omitempty"`
	// StagedRestore makes a PROMOTE promote the restored database that this run has staged, instead of the replica's data.
	StagedRestore types.UID `json:",omitempty"`
}

// StagingRequest makes a guard copy a restored database to its volume. Without a Source, the guard deletes that copy.
type StagingRequest struct {
	Run    types.UID
	Source *v1alpha1.RestoredDatabase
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

// Result is an agent's response to a command.
type Result struct {
	Outcome  Outcome
	Message  string
	Position string
	// PositionBytes is Position as a number, 0 if the verb has none.
	PositionBytes int64
	Timeline      int64
	Elapsed       time.Duration
	// Promotion is the part of a drill's Elapsed that promoted the clone, or 0 if it is unknown.
	Promotion time.Duration
	// Served is the part of a CLOSE during which clients could still write, or 0 if it is unknown.
	Served time.Duration `json:",omitempty"`
	// Proof describes what a driver without a test write has observed of a primary. It is empty after a
	// test write.
	Proof string
	// Cell is the response to a CELL whose outcome is Done.
	Cell *cellcommand.Response
	// Application is the response to Command.Application. It is nil if the agent or its driver has ignored that request.
	Application *v1alpha1.ApplicationDrillStatus `json:",omitempty"`
	// At is when the result arrived, on the leader's monotonic clock.
	At time.Duration
}

// Note is a fact for the evidence of a run.
type Note struct {
	Run     string
	Kind    NoteKind
	Subject string // a cluster, NAMESPACE/DATASET or a user
	Text    string
	// SinceHeard is the age of the lost side's last renewal at this fact, on one hub member's monotonic
	// clock. The RTO is recomputed from it.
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

// MarkServed corrects the marks before it: the outage began later than they assumed, by this note's SinceHeard.
const MarkServed Mark = "Served"

// Marks of the application's result. With the first, SinceHeard is the time until the application served.
const (
	MarkApplicationServing    Mark = "ApplicationServing"
	MarkApplicationNotServing Mark = "ApplicationNotServing"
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

// Effects is the output of a turn. Each object carries the resource version that it was derived from, so
// the write must fail if the object has changed.
type Effects struct {
	Create       []*v1alpha1.RecoveryRun
	Runs         []*v1alpha1.RecoveryRun
	Datasets     []*v1alpha1.Dataset
	Services     []*v1alpha1.GlobalService
	Applications []*v1alpha1.Application
	Plans        []*v1alpha1.RecoveryPlan
	KeySpaces    []*v1alpha1.KeySpace
	// Reported marks the Datasets in which only observations have changed.
	Reported  map[types.NamespacedName]bool
	Commands  []Command
	Hooks     []HookCall
	Besides   []Beside
	Notes     []Note
	Detection detection.Detection
	// Maintenance is the condition Maintenance of each cluster that is to have it.
	Maintenance map[string]metav1.Condition
	// TransferLeadership names the hub member that is to become the leader, or is empty.
	TransferLeadership string
	// Evacuated is the condition RegionEvacuated of each cluster that is to have it.
	Evacuated map[string]metav1.Condition
	// DemoteMember names the hub member that is to give up its vote, or is empty.
	DemoteMember string
	// AddMembers are to join the hub again.
	AddMembers []v1alpha1.HubMember
}
