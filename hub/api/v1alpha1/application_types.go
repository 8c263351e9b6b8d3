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
	// Probe tests whether clients can reach the application.
	Probe *ApplicationProbe `json:"probe,omitempty"`
	// Drills schedules drills.
	Drills *DrillSchedule `json:"drills,omitempty"`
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
	// RTOSeconds is the longest write outage that a failover or switchover may cause.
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
	// Preflight lists the checks of whether each target cluster is ready to take over.
	Preflight []PreflightCheck `json:"preflight,omitempty"`
	// LastRun summarizes the latest recovery run.
	LastRun *LastRun `json:"lastRun,omitempty"`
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
}

// GlobalService is a DNS name that routes clients to the clusters that serve an application.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=gsvc
// +kubebuilder:printcolumn:name="Host",type=string,JSONPath=`.spec.host`
// +kubebuilder:printcolumn:name="Mode",type=string,JSONPath=`.spec.mode`
// +kubebuilder:printcolumn:name="Answers",type=string,JSONPath=`.status.answers`
// +kubebuilder:printcolumn:name="Epoch",type=integer,JSONPath=`.status.epoch`
type GlobalService struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the desired state of the GlobalService.
	Spec GlobalServiceSpec `json:"spec"`
	// Status is the observed state of the GlobalService.
	Status GlobalServiceStatus `json:"status,omitempty"`
}

// GlobalServiceList is a list of GlobalServices.
//
// +kubebuilder:object:root=true
type GlobalServiceList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GlobalService `json:"items"`
}

func init() { register(&GlobalService{}, &GlobalServiceList{}) }

// ServiceMode selects the clusters whose endpoints receive traffic.
// +kubebuilder:validation:Enum=ActiveOnly;AllHealthy
type ServiceMode string

// Service modes.
const (
	ActiveOnly ServiceMode = "ActiveOnly"
	AllHealthy ServiceMode = "AllHealthy"
)

// GlobalServiceSpec declares a DNS name and its endpoints.
type GlobalServiceSpec struct {
	// Host is a fully qualified DNS name without the trailing dot.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Host string `json:"host"`
	// Mode is ActiveOnly to route to the active cluster, or AllHealthy to route to every cluster that is not lost.
	// +kubebuilder:default=ActiveOnly
	Mode ServiceMode `json:"mode,omitempty"`
	// TTLSeconds is how long resolvers may cache a DNS answer.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=86400
	TTLSeconds int32 `json:"ttlSeconds,omitempty"`
	// Endpoints are the addresses that the name can resolve to.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Endpoints []ServiceEndpoint `json:"endpoints"`
	// MaxAddresses limits the number of addresses in a DNS answer. They are chosen by weight. By default an answer
	// contains all addresses. Set it to 1 if weights must also work behind resolvers that reorder answers.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=64
	MaxAddresses int32 `json:"maxAddresses,omitempty"`
	// Probe is TCP (the default) or None. With TCP the hub connects to the endpoints that its configuration allows, and
	// omits those that do not respond from DNS answers. Use None for UDP services.
	Probe ServiceProbe `json:"probe,omitempty"`
	// Drivers are the traffic drivers that apply the route. The DNS driver is built in.
	// +kubebuilder:default={DNS}
	// +kubebuilder:validation:MaxItems=8
	Drivers []string `json:"drivers,omitempty"`
}

// ServiceEndpoint is one address that a GlobalService can resolve to.
type ServiceEndpoint struct {
	// Cluster is the cluster that serves this address.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Address is an IPv4 or IPv6 address.
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address"`
	// Port is returned in SRV records.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// Weight sets how often this address comes first in DNS answers, relative to the others. It is also the weight in
	// SRV records.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=0
	Weight int32 `json:"weight,omitempty"`
	// State is Serving or Drained. A Drained endpoint is omitted from DNS answers as long as a Serving endpoint
	// responds.
	State EndpointState `json:"state,omitempty"`
}

// GlobalServiceStatus is the route that the hub has chosen. In ActiveOnly mode the name has no DNS answers until the
// first route is chosen (epoch 0).
type GlobalServiceStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Active lists the clusters that the name routes to.
	Active []string `json:"active,omitempty"`
	// Answers are the addresses in those clusters. Drained and unresponsive endpoints are omitted unless there are no
	// others.
	Answers []string `json:"answers,omitempty"`
	// Silent lists the endpoints that do not respond to the hub's probes, as ADDRESS:PORT.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=53
	// +listType=set
	Silent []string `json:"silent,omitempty"`
	// Epoch is the version of the route. A route with an older epoch is rejected.
	Epoch int64 `json:"epoch,omitempty"`
	// Conditions are Ready (the name has an address, and every driver is up to date), Switched and Answering.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
