package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Names used by the restore checks of a continuous archive.
const (
	// ConditionRestoreVerified is True if the latest restore check of each Dataset and store has passed. It is set only
	// for a BackupPolicy with spec.continuous and spec.check.
	ConditionRestoreVerified = "RestoreVerified"
	// AnnotationCheckRequest on a BackupPolicy requests an immediate restore check whenever its value changes.
	AnnotationCheckRequest = "tripod.dev/check-request"
)

// Reasons of the condition RestoreVerified.
const (
	ReasonRestoreCheckPassed  = "RestoreCheckPassed"
	ReasonRestoreCheckFailed  = "RestoreCheckFailed"
	ReasonRestoreCheckPending = "RestoreCheckPending"
	ReasonRestoreCheckBlocked = "RestoreCheckBlocked"
)

// RestoreCheckPhase is Running, Passed or Failed.
type RestoreCheckPhase string

// Phases of a restore check. Passed and Failed are final.
const (
	RestoreCheckRunning RestoreCheckPhase = "Running"
	RestoreCheckPassed  RestoreCheckPhase = "Passed"
	RestoreCheckFailed  RestoreCheckPhase = "Failed"
)

// RestoreCheck is a test restore of one Dataset from one store, followed by the command of spec.check.
type RestoreCheck struct {
	// Name is the name of the check's temporary objects in its cluster.
	Name string `json:"name"`
	// Dataset is the Dataset whose archive is restored.
	Dataset string `json:"dataset"`
	// Store is the store from which the archive is read.
	Store string `json:"store"`
	// Cluster is the cluster that runs the check. It did not have the primary when the check started.
	Cluster string `json:"cluster"`
	// Target is the randomly chosen time to which the database is restored.
	Target metav1.MicroTime `json:"target"`
	// Request is the value of the annotation tripod.dev/check-request when the check started.
	Request string `json:"request,omitempty"`
	// Phase is Running, Passed or Failed.
	Phase RestoreCheckPhase `json:"phase"`
	// Message says what the check is doing, or why it has failed.
	Message string `json:"message,omitempty"`
	// StartedAt is when the hub started the check.
	StartedAt metav1.Time `json:"startedAt"`
	// RestoreSeconds is the time from the creation of the check's pod until the restored database accepted connections.
	RestoreSeconds int32 `json:"restoreSeconds,omitempty"`
	// FinishedAt is when the check reached its final phase.
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
	// Signature is the hub's base64-encoded signature of a finished check. `tripodctl restore checks` verifies it.
	Signature string `json:"signature,omitempty"`
}
