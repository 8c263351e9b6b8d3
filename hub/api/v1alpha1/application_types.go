package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Application is the unit of recovery. It groups the Placements, Datasets and GlobalServices of one namespace that fail
// over together.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=tapp
// +kubebuilder:printcolumn:name="Active",type=string,JSONPath=`.status.active`
// +kubebuilder:printcolumn:name="Available",type=string,JSONPath=`.status.conditions[?(@.type=="Available")].status`
// +kubebuilder:printcolumn:name="Protected",type=string,JSONPath=`.status.conditions[?(@.type=="Protected")].status`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Last-RTO",type=string,JSONPath=`.status.lastRun.rtoSeconds`
// +kubebuilder:printcolumn:name="Objectives-Met",type=string,JSONPath=`.status.conditions[?(@.type=="ObjectivesMet")].status`
// +kubebuilder:printcolumn:name="Health",type=string,JSONPath=`.status.health.state`
type Application struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the desired state of the Application.
	Spec ApplicationSpec `json:"spec"`
	// Status is the observed state of the Application.
	Status ApplicationStatus `json:"status,omitempty"`
}

// ApplicationList is a list of Applications.
//
// +kubebuilder:object:root=true
type ApplicationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Application `json:"items"`
}

func init() { register(&Application{}, &ApplicationList{}) }

// ApplicationSpec lists the parts of an application and sets its recovery policy.
type ApplicationSpec struct {
	// Placements names the Placements that run the application. They count toward its health, and the preflight checks
	// that every target cluster meets their requirements.
	// +kubebuilder:validation:MaxItems=64
	Placements []string `json:"placements,omitempty"`
	// Datasets names the Datasets whose primaries move together.
	// +kubebuilder:validation:MaxItems=64
	Datasets []string `json:"datasets,omitempty"`
	// Services names the GlobalServices whose traffic is routed to the application's active cluster.
	// +kubebuilder:validation:MaxItems=64
	Services []string `json:"services,omitempty"`
	// Standby selects objects that Helm, Argo CD or kubectl deployed directly to a cluster. The hub keeps stopped
	// copies of them in the other clusters.
	Standby *Standby `json:"standby,omitempty"`
	// DependsOn names the applications that are moved and verified before this one.
	// +kubebuilder:validation:MaxItems=64
	DependsOn []ApplicationReference `json:"dependsOn,omitempty"`
	// Objectives are the application's RTO and RPO. The ObjectivesMet condition compares them with the replicas and the
	// last recovery run.
	Objectives Objectives `json:"objectives,omitempty"`
	// Failover sets when the application fails over and fails back automatically.
	// +kubebuilder:default={withinRegion: Automatic, acrossRegions: Approval}
	Failover FailoverPolicy `json:"failover,omitempty"`
	// Probe tests whether clients can reach the application, and optionally whether it serves them.
	Probe *ApplicationProbe `json:"probe,omitempty"`
	// Inspection probes DNS, replication ports, gateways and external dependencies from each of the application's
	// clusters. It requires an InspectionPolicy.
	Inspection *ApplicationInspection `json:"inspection,omitempty"`
	// Drills schedules drills.
	Drills *DrillSchedule `json:"drills,omitempty"`
	// ApplicationDrill makes drills start the application in an isolated namespace, and run its probe. Without it, a drill
	// tests only the data.
	ApplicationDrill *ApplicationDrill `json:"applicationDrill,omitempty"`
	// Isolation takes faulty pods out of service and keeps them for diagnosis.
	Isolation *IsolationPolicy `json:"isolation,omitempty"`
}

// ApplicationReference names another application.
type ApplicationReference struct {
	// Namespace is the application's namespace.
	Namespace string `json:"namespace"`
	// Name is the application's name.
	Name string `json:"name"`
}

// Objectives are the recovery time objective (RTO) and the recovery point objective (RPO).
type Objectives struct {
	// RTOSeconds is the longest write outage that a failover or switchover may cause. It also limits the
	// outages that the application's probe measures.
	// +kubebuilder:validation:Minimum=1
	RTOSeconds int32 `json:"rtoSeconds,omitempty"`
	// RPOSeconds is the maximum data loss, in seconds of acknowledged writes. A value of 0 requires a synchronous
	// standby.
	// +kubebuilder:validation:Minimum=0
	RPOSeconds *int32 `json:"rpoSeconds,omitempty"`
}

// FailoverMode says how a failover starts: Automatic, Approval or Manual.
// +kubebuilder:validation:Enum=Automatic;Approval;Manual
type FailoverMode string

// Failover modes.
const (
	// FailoverAutomatic means that the hub fails over without an approval.
	FailoverAutomatic FailoverMode = "Automatic"
	// FailoverApproval means that the hub creates a run, which waits for an Approval.
	FailoverApproval FailoverMode = "Approval"
	// FailoverManual means that nothing happens until an operator starts a run.
	FailoverManual FailoverMode = "Manual"
)

// FailoverPolicy sets when an application fails over and fails back automatically.
type FailoverPolicy struct {
	// WithinRegion applies to a failover within the primary's region. With Automatic the hub fails over without an
	// approval, with Approval it creates a run that waits for one, and with Manual an operator must start the run.
	// +kubebuilder:default=Automatic
	WithinRegion FailoverMode `json:"withinRegion,omitempty"`
	// AcrossRegions applies to a failover to another region. It accepts the same values as withinRegion.
	// +kubebuilder:default=Approval
	AcrossRegions FailoverMode `json:"acrossRegions,omitempty"`
	// HoldSeconds prevents flapping. A cluster that was lost, or whose primary was failed over, must stay connected for
	// this long before it can be the target of an automatic failover or of a failback.
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=0
	HoldSeconds int32 `json:"holdSeconds,omitempty"`
	// Failback says how the primaries return to their home cluster, which is the first entry of each Dataset's
	// spec.members. With Manual an operator runs `tripodctl failback`. With Automatic the hub fails back as soon as the
	// home replica has caught up and holdSeconds have passed.
	// +kubebuilder:default=Manual
	Failback FailbackMode `json:"failback,omitempty"`
	// PrimaryFailure sets the thresholds at which a primary in a healthy cluster is considered failed.
	PrimaryFailure PrimaryFailurePolicy `json:"primaryFailure,omitempty,omitzero"`
	// Switchover sets when the hub moves a working primary that serves its clients badly. By default it never does.
	Switchover SwitchoverPolicy `json:"switchover,omitempty,omitzero"`
	// WhenNotServing set to Return moves the application back, once and as a new switchover, if it does not serve after a
	// switchover or failback. The default is Stay.
	WhenNotServing NotServingPolicy `json:"whenNotServing,omitempty"`
}

// SwitchoverPolicy starts an automatic switchover. Its target must be one to which the hub would fail over without an
// approval. The hub starts none within holdSeconds of the application's last move.
type SwitchoverPolicy struct {
	// ClientsCutOffSeconds is how long the client probers of hub.yaml may be unable to reach all endpoints of one of the
	// application's GlobalServices in the primary's cluster.
	// +kubebuilder:validation:Minimum=1
	ClientsCutOffSeconds int32 `json:"clientsCutOffSeconds,omitempty"`
	// DiskLatencyMilliseconds limits the time that a commit waits for the primary's disk. The guard measures it as the
	// median of its last 30 durable test writes.
	// +kubebuilder:validation:Minimum=10
	DiskLatencyMilliseconds int32 `json:"diskLatencyMilliseconds,omitempty"`
}

// FailbackMode says how a failback starts: Manual or Automatic.
// +kubebuilder:validation:Enum=Manual;Automatic
type FailbackMode string

// Failback modes.
const (
	FailbackManual    FailbackMode = "Manual"
	FailbackAutomatic FailbackMode = "Automatic"
)

// PreflightResult is Passed, Warning or Failed.
type PreflightResult string

// Preflight results.
const (
	PreflightPassed  PreflightResult = "Passed"
	PreflightWarning PreflightResult = "Warning"
	PreflightFailed  PreflightResult = "Failed"
)

// PreflightCheck is the result of one readiness check for one target.
type PreflightCheck struct {
	// Check is the name of the check, such as SyncSet or Capacity.
	Check string `json:"check"`
	// Target is the cluster, or the part of a plan, that was checked.
	Target string `json:"target,omitempty"`
	// Result is Passed, Warning or Failed.
	Result PreflightResult `json:"result"`
	// Message says what is wrong and how to fix it.
	Message string `json:"message,omitempty"`
}

// ApplicationStatus shows where an application runs and whether it is ready for recovery.
type ApplicationStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Active lists the clusters that run the application's primaries. Without Datasets, it lists the clusters that its
	// GlobalServices route to.
	Active []string `json:"active,omitempty"`
	// Health is the hub's overall assessment.
	Health *ApplicationHealth `json:"health,omitempty"`
	// Conditions are Available, Protected, Ready, UpToDate, ObjectivesMet, Reachable and DrillOnSchedule.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Standby is set for an application with spec.standby.
	Standby *StandbyStatus `json:"standby,omitempty"`
	// Inspection is set for an application with spec.inspection.
	Inspection *InspectionStatus `json:"inspection,omitempty"`
	// Dependencies is set while the InspectionPolicy has spec.dependencies.
	Dependencies *ObservedDependencies `json:"dependencies,omitempty"`
	// Preflight lists the checks of whether each target cluster is ready to take over.
	Preflight []PreflightCheck `json:"preflight,omitempty"`
	// LastRun summarizes the latest recovery run.
	LastRun *LastRun `json:"lastRun,omitempty"`
	// Outages lists the last eight outages, the oldest first. The ApplicationHistory of the same name has the earlier ones.
	// +listType=atomic
	Outages []Outage `json:"outages,omitempty"`
	// LastDrill summarizes the latest drill.
	LastDrill *LastDrill `json:"lastDrill,omitempty"`
	// Drills is set for an application with spec.drills.
	Drills *DrillScheduleStatus `json:"drills,omitempty"`
}

// LastDrill summarizes the latest drill.
type LastDrill struct {
	// Name is the drill's RecoveryRun.
	Name string `json:"name"`
	// Phase is the phase of that run.
	Phase string `json:"phase,omitempty"`
	// Reason is a CamelCase identifier that explains the phase.
	Reason string `json:"reason,omitempty"`
	// Cluster is the cluster whose standby was drilled.
	Cluster string `json:"cluster,omitempty"`
	// Result is the drill's result for each replica, or the reason why there is none.
	Result string `json:"result,omitempty"`
	// EstimatedRTOSeconds is the RTO that the drill predicts for the loss of the primary's center.
	EstimatedRTOSeconds string `json:"estimatedRTOSeconds,omitempty"`
	// Application is the result for the application. If it is absent, the drill has not started the application.
	Application *ApplicationDrillStatus `json:"application,omitempty"`
	// FinishedAt is when the drill ended.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
}

// LastRun summarizes the latest recovery run.
type LastRun struct {
	// Name is the name of the RecoveryRun.
	Name string `json:"name"`
	// Phase is the phase of that run.
	Phase string `json:"phase,omitempty"`
	// RTOSeconds is the measured time until the service was restored.
	RTOSeconds string `json:"rtoSeconds,omitempty"`
	// RPO describes the maximum data loss of the run.
	RPO string `json:"rpo,omitempty"`
	// Serving says whether the application served after the move. If it is absent, that was not measured.
	Serving ServingResult `json:"serving,omitempty"`
	// ApplicationRTOSeconds is the measured time until the application's probe passed.
	ApplicationRTOSeconds string `json:"applicationRTOSeconds,omitempty"`
}
