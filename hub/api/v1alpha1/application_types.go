package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Application is the unit of recovery: placements, datasets and services of
// its namespace that move together.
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

	Spec   ApplicationSpec   `json:"spec"`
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

// ApplicationSpec names what moves together and how.
type ApplicationSpec struct {
	// Placements names the Placements that run the application. They count for its health, and
	// the preflight checks their needs in every target.
	// +kubebuilder:validation:MaxItems=64
	Placements []string `json:"placements,omitempty"`
	// Datasets names the Datasets whose primaries move together.
	// +kubebuilder:validation:MaxItems=64
	Datasets []string `json:"datasets,omitempty"`
	// Services names the GlobalServices that follow the application.
	// +kubebuilder:validation:MaxItems=64
	Services []string `json:"services,omitempty"`
	// Standby selects objects that Helm, Argo CD or kubectl have deployed straight into a cluster.
	Standby *Standby `json:"standby,omitempty"`
	// DependsOn names the applications that are moved and verified before this one.
	// +kubebuilder:validation:MaxItems=64
	DependsOn []ApplicationReference `json:"dependsOn,omitempty"`
	// Objectives are compared with the copies and the last move, in the condition ObjectivesMet.
	Objectives Objectives `json:"objectives,omitempty"`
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

// Objectives are what recovery is measured against.
type Objectives struct {
	// RTOSeconds is the longest time without writes that a move may take.
	// +kubebuilder:validation:Minimum=1
	RTOSeconds int32 `json:"rtoSeconds,omitempty"`
	// RPOSeconds is the most that a move may lose, in seconds of writes; 0 takes a synchronous copy.
	// +kubebuilder:validation:Minimum=0
	RPOSeconds *int32 `json:"rpoSeconds,omitempty"`
}

// FailoverMode is who decides.
// +kubebuilder:validation:Enum=Automatic;Approval;Manual
type FailoverMode string

// Failover modes.
const (
	// FailoverAutomatic: the engine acts by itself.
	FailoverAutomatic FailoverMode = "Automatic"
	// FailoverApproval: the engine prepares a run and waits for an Approval.
	FailoverApproval FailoverMode = "Approval"
	// FailoverManual: nothing happens until a person starts a run.
	FailoverManual FailoverMode = "Manual"
)

// FailoverPolicy says who decides, and how long a place is held after a change.
type FailoverPolicy struct {
	// WithinRegion says who decides a failover inside the primary's region.
	// +kubebuilder:default=Automatic
	WithinRegion FailoverMode `json:"withinRegion,omitempty"`
	// AcrossRegions says who decides a failover to another region.
	// +kubebuilder:default=Approval
	AcrossRegions FailoverMode `json:"acrossRegions,omitempty"`
	// HoldSeconds is how long a cluster that was lost, or from which a failover
	// took the primary role, must be heard without a gap before it is an
	// automatic target, or the target of a failback, again.
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=0
	HoldSeconds int32 `json:"holdSeconds,omitempty"`
	// Failback says who orders the way back to the datasets' home, the first
	// of their spec.members: a person (tripodctl failback), or the engine as
	// soon as the home is a caught-up copy and its hold time has passed.
	// +kubebuilder:default=Manual
	Failback FailbackMode `json:"failback,omitempty"`
	// PrimaryFailure holds the thresholds at which a primary in a healthy cluster has failed.
	PrimaryFailure PrimaryFailurePolicy `json:"primaryFailure,omitempty,omitzero"`
}

// FailbackMode is who orders a failback.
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

// PreflightCheck is one named question about one target.
type PreflightCheck struct {
	// Check names the question, such as SyncSet or Capacity.
	Check string `json:"check"`
	// Target is the cluster that was asked about, or the part of a plan.
	Target string          `json:"target,omitempty"`
	Result PreflightResult `json:"result"`
	// Message says what is wrong, and the remedy.
	Message string `json:"message,omitempty"`
}

// ApplicationStatus is where an application runs and whether it could move.
type ApplicationStatus struct {
	// ObservedGeneration is the metadata.generation that this status answers.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Active are the clusters with its primaries or, without datasets, those that its names lead to.
	Active []string `json:"active,omitempty"`
	// Health is the hub's overall assessment.
	Health *ApplicationHealth `json:"health,omitempty"`
	// Conditions are Available, Protected, Ready, UpToDate, ObjectivesMet, Reachable and DrillOnSchedule.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Standby is set for an application with spec.standby.
	Standby *StandbyStatus `json:"standby,omitempty"`
	// Preflight lists what a recovery would need, and whether each target has it.
	Preflight []PreflightCheck `json:"preflight,omitempty"`
	LastRun   *LastRun         `json:"lastRun,omitempty"`
	LastDrill *LastDrill       `json:"lastDrill,omitempty"`
	// Drills is set for an application with spec.drills.
	Drills *DrillScheduleStatus `json:"drills,omitempty"`
}

// LastDrill sums up the latest drill.
type LastDrill struct {
	// Name is the drill's RecoveryRun.
	Name string `json:"name"`
	// Phase is the phase of that run.
	Phase string `json:"phase,omitempty"`
	// Reason says in one word why the run is in its phase.
	Reason string `json:"reason,omitempty"`
	// Cluster has the standby that was drilled.
	Cluster string `json:"cluster,omitempty"`
	// Result is what each copy answered, or why there is none.
	Result string `json:"result,omitempty"`
	// EstimatedRTOSeconds is the RTO that the drill predicts for the loss of the primary's center.
	EstimatedRTOSeconds string `json:"estimatedRTOSeconds,omitempty"`
	// FinishedAt is when the drill ended.
	FinishedAt *metav1.MicroTime `json:"finishedAt,omitempty"`
}

// LastRun sums up the latest recovery run.
type LastRun struct {
	// Name is the move's RecoveryRun.
	Name string `json:"name"`
	// Phase is the phase of that run.
	Phase string `json:"phase,omitempty"`
	// RTOSeconds is the measured time until the service was restored.
	RTOSeconds string `json:"rtoSeconds,omitempty"`
	// RPO says what the move has lost at most.
	RPO string `json:"rpo,omitempty"`
}

// GlobalService is how clients find an application.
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

	Spec   GlobalServiceSpec   `json:"spec"`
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

// ServiceMode is which endpoints answer.
// +kubebuilder:validation:Enum=ActiveOnly;AllHealthy
type ServiceMode string

// Service modes.
const (
	ActiveOnly ServiceMode = "ActiveOnly"
	AllHealthy ServiceMode = "AllHealthy"
)

// GlobalServiceSpec declares a name and where it may lead.
type GlobalServiceSpec struct {
	// Host is a fully qualified name without the final dot.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Host string `json:"host"`
	// Mode ActiveOnly leads to the active cluster, AllHealthy to every cluster that is not lost.
	// +kubebuilder:default=ActiveOnly
	Mode ServiceMode `json:"mode,omitempty"`
	// TTLSeconds is how long resolvers may keep an answer.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=86400
	TTLSeconds int32 `json:"ttlSeconds,omitempty"`
	// Endpoints are the addresses that the name may lead to.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Endpoints []ServiceEndpoint `json:"endpoints"`
	// MaxAddresses is how many addresses one answer has, drawn by weight; all, if it is absent.
	// With 1 the weights also hold behind resolvers that change the order of an answer.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=64
	MaxAddresses int32 `json:"maxAddresses,omitempty"`
	// Probe TCP, which is also the meaning of none given, has the hub connect to the endpoints
	// that its configuration allows, and leave out those that do not answer. None is for UDP.
	Probe ServiceProbe `json:"probe,omitempty"`
	// Drivers are the traffic drivers that carry the route out. DNS is built in.
	// +kubebuilder:default={DNS}
	// +kubebuilder:validation:MaxItems=8
	Drivers []string `json:"drivers,omitempty"`
}

// ServiceEndpoint is one place a name may lead to.
type ServiceEndpoint struct {
	// Cluster serves this address.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Address is an IPv4 or IPv6 address.
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address"`
	// Port is told in SRV answers.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// Weight is the address's share of first places in answers, and its weight in SRV records.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=0
	Weight int32 `json:"weight,omitempty"`
	// State Drained leaves the endpoint out of answers while a serving one answers.
	State EndpointState `json:"state,omitempty"`
}

// GlobalServiceStatus is what resolvers are told, decided by the engine. A
// name whose route was never decided (epoch 0) has no answers in ActiveOnly.
type GlobalServiceStatus struct {
	// ObservedGeneration is the metadata.generation that this status answers.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Active are the clusters that the name may lead to.
	Active []string `json:"active,omitempty"`
	// Answers are their addresses, without drained and silent ones while there are others.
	Answers []string `json:"answers,omitempty"`
	// Silent are the endpoints that do not answer the hub's probes, as ADDRESS:PORT.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=53
	// +listType=set
	Silent []string `json:"silent,omitempty"`
	// Epoch of the route; an older one is refused.
	Epoch int64 `json:"epoch,omitempty"`
	// Conditions are Ready (the name has an address, and no driver is behind), Switched and Answering.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
