package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ReleaseOrder releases revisions of staged Placements in stages, with canaries, checks and approvals. It runs once,
// and rolls back automatically if it fails.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Step",type=string,JSONPath=`.status.currentStep`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.reason`
// +kubebuilder:printcolumn:name="Requester",type=string,priority=1,JSONPath=`.spec.requester`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ReleaseOrder struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec says what is released, and how. Only spec.control can be changed.
	Spec ReleaseOrderSpec `json:"spec"`
	// Status shows the progress of the release.
	Status ReleaseOrderStatus `json:"status,omitempty,omitzero"`
}

// ReleaseOrderList is a list of ReleaseOrders.
//
// +kubebuilder:object:root=true
type ReleaseOrderList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ReleaseOrder `json:"items"`
}

func init() { register(&ReleaseOrder{}, &ReleaseOrderList{}) }

// StageRemaining is the implicit last stage of every ReleaseOrder. It completes the clusters that the other stages have
// not fully updated, one data center at a time.
const StageRemaining = "remaining"

// ReleaseOrderSpec says what is released, and how.
//
// +kubebuilder:validation:XValidation:rule="!has(self.override) || has(self.reason) && size(self.reason) > 0",message="an override requires spec.reason"
type ReleaseOrderSpec struct {
	// Applications lists what is released, with dependencies first. Each stage updates them in this order.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=name
	Applications []ReleaseApplication `json:"applications"`
	// Stages run in order. An implicit last stage, named remaining, completes the release one data center at a time.
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=name
	Stages []ReleaseOrderStage `json:"stages,omitempty"`
	// Checks measure the updated pods until the release ends, also while it is paused.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=name
	Checks []ReleaseCheck `json:"checks,omitempty"`
	// Reason describes the change for approvers and auditors, for example with a ticket number.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
	// Override is BreakGlass to ignore freeze windows and the approvals that a namespace requires, and to allow a rejected
	// revision or one from before a point of no return. It requires the RBAC verb break-glass on releaseorders.
	Override RunOverride `json:"override,omitempty"`
	// Control pauses, resumes or aborts the release.
	Control ReleaseControl `json:"control,omitempty,omitzero"`
	// Requester is the user who created the order, and who cannot approve it. The hub sets it.
	// +kubebuilder:validation:MaxLength=253
	Requester string `json:"requester,omitempty"`
	// Impersonator is the user who impersonated the requester, if any. The hub sets it.
	// +kubebuilder:validation:MaxLength=253
	Impersonator string `json:"impersonator,omitempty"`
}

// ReleaseApplication names one revision of a Placement. The Placement needs spec.release.pods and the trigger Manual.
type ReleaseApplication struct {
	// Name identifies the application within the order.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Placement is the name of the Placement. The default is the application's name.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Placement string `json:"placement,omitempty"`
	// Namespace is the Placement's namespace. The default is the order's namespace.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`
	// Revision is the number of the revision, as `tripodctl release history` shows it.
	// +kubebuilder:validation:Minimum=1
	Revision int64 `json:"revision"`
	// Digest is the revision's digest. The hub sets it if it is empty, and rejects a digest that does not match.
	// +kubebuilder:validation:MaxLength=64
	Digest string `json:"digest,omitempty"`
	// Migrations are Jobs that run once, in this order. A rollback does not undo them.
	// +kubebuilder:validation:MaxItems=4
	// +listType=map
	// +listMapKey=name
	Migrations []ReleaseMigration `json:"migrations,omitempty"`
}

// MigrationCompatibility says whether older revisions work after a migration.
// +kubebuilder:validation:Enum=BackwardCompatible;PointOfNoReturn
type MigrationCompatibility string

// Values of MigrationCompatibility.
const (
	MigrationBackwardCompatible MigrationCompatibility = "BackwardCompatible"
	MigrationPointOfNoReturn    MigrationCompatibility = "PointOfNoReturn"
)

// ReleaseMigration is a Job that changes an application's data or schema. If it fails, the release pauses.
type ReleaseMigration struct {
	// Name identifies the migration within its application.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// BeforeStage names the stage before which the Job runs, after that stage's approval. The default is the
	// application's first stage.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	BeforeStage string `json:"beforeStage,omitempty"`
	// Cluster is the cluster of the Placement that runs the Job. The default is the active cluster of the Application
	// that lists the Placement, or else the Placement's first available cluster.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Cluster string `json:"cluster,omitempty"`
	// Compatibility is PointOfNoReturn if older revisions cannot run after this migration. Once such a migration has
	// started, a failure pauses the whole order instead of rolling it back.
	// +kubebuilder:default=BackwardCompatible
	Compatibility MigrationCompatibility `json:"compatibility,omitempty"`
	// Job is the Job to run.
	Job ReleaseJob `json:"job"`
}

// ReleaseDomain is the unit by which a stage is divided.
// +kubebuilder:validation:Enum=Cluster;Center;Region;Cell
type ReleaseDomain string

// Values of ReleaseDomain.
const (
	ReleaseByCluster ReleaseDomain = "Cluster"
	ReleaseByCenter  ReleaseDomain = "Center"
	ReleaseByRegion  ReleaseDomain = "Region"
	ReleaseByCell    ReleaseDomain = "Cell"
)

// StageCompletion says what follows a successful stage.
// +kubebuilder:validation:Enum=Continue;Pause
type StageCompletion string

// Values of StageCompletion.
const (
	StageContinue StageCompletion = "Continue"
	StagePause    StageCompletion = "Pause"
)

// ReleaseOrderStage updates some applications in some clusters. Without canary and groupPercents, it updates them fully.
//
// +kubebuilder:validation:XValidation:rule="!has(self.canary) || !has(self.groupPercents)",message="put canary and groupPercents into separate stages"
type ReleaseOrderStage struct {
	// Name identifies the stage.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Applications limits the stage to these entries of spec.applications.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Applications []string `json:"applications,omitempty"`
	// Cells limits the stage to the applications whose Placements belong to these cells of a KeySpace.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Cells []string `json:"cells,omitempty"`
	// Clusters limits the stage to some clusters of each Placement.
	Clusters ClusterSelector `json:"clusters,omitempty,omitzero"`
	// OneAtATime repeats the stage for each Cluster, Center, Region or Cell. By default its clusters are updated together.
	OneAtATime ReleaseDomain `json:"oneAtATime,omitempty"`
	// Approval makes the stage wait for approvals before it starts. A rejection aborts the order.
	Approval *ApprovalPolicy `json:"approval,omitempty"`
	// Canary runs pods of the new revision beside the stable pods, until a later stage updates the cluster.
	Canary *ReleaseCanary `json:"canary,omitempty"`
	// GroupPercents updates each workload's pods in groups. The percentages are cumulative, such as [25, 50, 100], and
	// are rounded up to whole pods. At 100 the cluster also gets the revision's other objects.
	// +kubebuilder:validation:MaxItems=10
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=100
	// +listType=atomic
	GroupPercents []int32 `json:"groupPercents,omitempty"`
	// SoakSeconds is how long each canary, group or full update must stay healthy. The default is the Placement's
	// spec.release.minHealthySeconds.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=604800
	SoakSeconds *int32 `json:"soakSeconds,omitempty"`
	// OnSuccess is Pause to wait for `tripodctl release resume` after the stage.
	// +kubebuilder:default=Continue
	OnSuccess StageCompletion `json:"onSuccess,omitempty"`
}

// ReleaseControlState is Running, Paused or Aborted.
// +kubebuilder:validation:Enum=Running;Paused;Aborted
type ReleaseControlState string

// Values of ReleaseControlState.
const (
	ControlRunning ReleaseControlState = "Running"
	ControlPaused  ReleaseControlState = "Paused"
	ControlAborted ReleaseControlState = "Aborted"
)

// UnavailablePolicy is Wait or Skip.
// +kubebuilder:validation:Enum=Wait;Skip
type UnavailablePolicy string

// Values of UnavailablePolicy.
const (
	UnavailableWait UnavailablePolicy = "Wait"
	UnavailableSkip UnavailablePolicy = "Skip"
)

// ReleaseControl holds the fields of a ReleaseOrder that users can change while it runs.
type ReleaseControl struct {
	// State is Running (the default), Paused to start no further step, or Aborted to roll back. Aborted is final. After
	// a point of no return, it ends the order and leaves every cluster as it is.
	State ReleaseControlState `json:"state,omitempty"`
	// ResumeToken ends the pause that has the same status.resumeToken, and no later pause.
	// +kubebuilder:validation:MaxLength=63
	ResumeToken string `json:"resumeToken,omitempty"`
	// WhenUnavailable is Wait (the default) to pause while a cluster is disconnected or under maintenance. With Skip,
	// such a cluster gets its revision without checks.
	WhenUnavailable UnavailablePolicy `json:"whenUnavailable,omitempty"`
	// Comment explains the latest change. It is recorded in the order's report.
	// +kubebuilder:validation:MaxLength=1024
	Comment string `json:"comment,omitempty"`
	// User made the latest change. The hub sets it.
	// +kubebuilder:validation:MaxLength=512
	User string `json:"user,omitempty"`
}
