package v1alpha1

import (
	"cmp"
	"strings"
)

// HookPoint is when a hook runs: before a phase changes anything, or when the
// phase has done its work and the next one has not begun. Those of a plan and of a
// wave run once for the whole of it, in the run that moves a place.
// +kubebuilder:validation:Enum=BeforeRun;BeforeClose;AfterClose;BeforeFence;AfterFence;BeforePromote;AfterPromote;BeforeRoute;AfterRoute;BeforeVerify;AfterVerify;AfterRun;BeforePlan;AfterPlan;BeforeWave;AfterWave
type HookPoint string

// HookFailure is what follows when a hook has failed. At AfterVerify, AfterRun and
// AfterPlan the move is done: the failure is told, and the run is completed.
// +kubebuilder:validation:Enum=Pause;Continue;Abort
type HookFailure string

// What follows a hook that has failed.
const (
	// HookPause pauses the run until a person resumes it; the hook runs again. A
	// switchover that keeps writes closed returns to its source instead.
	HookPause    HookFailure = "Pause"
	HookContinue HookFailure = "Continue"
	// HookAbort ends a run that has changed nothing yet, and returns a switchover
	// until its target is open; where neither is possible it pauses.
	HookAbort HookFailure = "Abort"
)

// PlanHook is done at one point of every run of an application that uses the
// plan. It may be done twice, with the same idempotency key, when the leader of
// the hub changes or an attempt had no answer.
//
// +kubebuilder:validation:XValidation:rule="[has(self.http), has(self.grpc), has(self.message), has(self.wait), has(self.job), has(self.scale), has(self.weights), has(self.ask), has(self.plan)].filter(x, x).size() == 1",message="a hook is exactly one of http, grpc, message, wait, job, scale, weights, ask and plan"
type PlanHook struct {
	// Name of the hook; its step in a run is hook.NAME.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// At is the point of a run at which the hook is done.
	At HookPoint `json:"at"`
	// Wave whose hook it is, at BeforeWave and AfterWave; every wave's if absent. What
	// no wave selects is in the wave rest.
	// +kubebuilder:validation:MaxLength=63
	Wave string `json:"wave,omitempty"`
	// Applications whose runs have the hook; all of the plan if absent.
	Applications *ApplicationSelector `json:"applications,omitempty"`
	// HTTP calls a server.
	HTTP *HTTPHook `json:"http,omitempty"`
	// GRPC asks a service for its health.
	GRPC *GRPCHook `json:"grpc,omitempty"`
	// Message posts a CloudEvent, and waits for the answer.
	Message *MessageHook `json:"message,omitempty"`
	// Wait waits until a condition is true.
	Wait *WaitHook `json:"wait,omitempty"`
	// Job runs a Job in a cluster.
	Job *JobHook `json:"job,omitempty"`
	// Scale sets a workload's replicas, and waits until they are available.
	Scale *ScaleHook `json:"scale,omitempty"`
	// Weights sets the weights of a GlobalService.
	Weights *WeightsHook `json:"weights,omitempty"`
	// Ask waits until people agree.
	Ask *AskHook `json:"ask,omitempty"`
	// Plan gives the run's order to another plan.
	Plan *CallHook `json:"plan,omitempty"`
	// Drills says whether the hook is done in drills: Never (if absent), Also, or Only there.
	Drills HookDrills `json:"drills,omitempty"`
	// TimeoutSeconds bounds one attempt, except one of ask or plan.
	// +kubebuilder:default=60
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// Attempts before it has failed.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10
	Attempts int32 `json:"attempts,omitempty"`
	// OnFailure says what follows the last attempt: Pause, Continue or Abort.
	// +kubebuilder:default=Pause
	OnFailure HookFailure `json:"onFailure,omitempty"`
}

// HookDrills says whether a hook belongs to drills.
// +kubebuilder:validation:Enum=Never;Also;Only
type HookDrills string

// Whether a hook belongs to drills.
const (
	DrillsNever HookDrills = "Never"
	DrillsAlso  HookDrills = "Also"
	DrillsOnly  HookDrills = "Only"
)

// BelongsTo is true when runs of an action do the hook.
func (h *PlanHook) BelongsTo(action Action) bool {
	return h.Drills == DrillsAlso || (h.Drills == DrillsOnly) == (action == ActionDrill)
}

// OfWholePlan is true for a hook that runs once for many applications.
func (h *PlanHook) OfWholePlan() bool {
	return h.At == "BeforePlan" || h.At == "BeforeWave" || h.At == "AfterWave" || h.At == "AfterPlan"
}

// HookSite is where a hook changes something, as the plan says it.
// +kubebuilder:object:generate=false
type HookSite struct {
	// In is empty for a hook that acts in no cluster.
	In                 HookPlace
	Cluster, Namespace string
	// Field is the hook's kind, and Object the hook's object in a sentence. Both are empty for
	// a hook that changes nothing with the rights of the hub or an agent.
	Field, Object string
}

// Site of the hook.
func (h *PlanHook) Site() HookSite {
	switch {
	case h.Job != nil:
		return HookSite{h.Job.In, h.Job.Cluster, h.Job.Namespace, "job", "Job"}
	case h.Scale != nil:
		return HookSite{h.Scale.In, h.Scale.Cluster, h.Scale.Namespace, "scale", "workload"}
	case h.Weights != nil:
		return HookSite{Namespace: h.Weights.Namespace, Field: "weights", Object: "service"}
	}
	return HookSite{}
}

// HookPlace is the cluster of a hook's Job or workload.
// +kubebuilder:validation:Enum=Active;Target;Named
type HookPlace string

// Places of a hook's Job.
const (
	// HookActive: where the run finds the primary, whatever has become of it since.
	HookActive HookPlace = "Active"
	// HookTarget: where the run brings it. It is known once the run has chosen it.
	HookTarget HookPlace = "Target"
	HookNamed  HookPlace = "Named"
)

// JobHook makes a Job in a cluster, with the rights of the cluster's agent, and waits
// until it is complete. Its pods get the account of the run as environment variables,
// TRIPOD_RUN and others, and one try: spec.attempts makes another Job.
//
// +kubebuilder:validation:XValidation:rule="(self.__in__ == 'Named') == has(self.cluster)",message="cluster is given for in: Named, and for nothing else"
type JobHook struct {
	// In is the Job's cluster: Active, Target or Named.
	In HookPlace `json:"in"`
	// Cluster is the name for in: Named.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster,omitempty"`
	// Namespace of the Job; the application's if absent.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// Image of the Job's container.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Image string `json:"image"`
	// Command replaces the image's entrypoint.
	// +kubebuilder:validation:MaxItems=64
	Command []string `json:"command,omitempty"`
	// Args of the command.
	// +kubebuilder:validation:MaxItems=64
	Args []string `json:"args,omitempty"`
	// Env are further environment variables.
	// +kubebuilder:validation:MaxProperties=64
	Env map[string]string `json:"env,omitempty"`
	// ServiceAccountName is the account of the Job's pod in the cluster.
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
}

// HTTPHook sends the account of the run as JSON. An answer of 2xx is success.
type HTTPHook struct {
	// URL that the hub's leader calls.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^https?://`
	URL string `json:"url"`
	// Method of the request.
	// +kubebuilder:default=POST
	// +kubebuilder:validation:Enum=GET;POST;PUT
	Method string `json:"method,omitempty"`
	// Headers of the request, which every reader of the plan sees.
	// +kubebuilder:validation:MaxProperties=16
	Headers map[string]string `json:"headers,omitempty"`
	// HeaderSecret is a Secret of tripod-system; each of its keys is a header.
	// +kubebuilder:validation:MaxLength=253
	HeaderSecret string `json:"headerSecret,omitempty"`
	// CABundle in PEM, if the server's certificate is of no public authority.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
}

// GRPCHook asks grpc.health.v1.Health of a service, with the account of the run in
// the metadata. SERVING is success.
type GRPCHook struct {
	// Address is HOST:PORT.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=320
	Address string `json:"address"`
	// Service whose health is asked for; the whole server if absent.
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service,omitempty"`
	// Security of the connection.
	// +kubebuilder:default=TLS
	// +kubebuilder:validation:Enum=TLS;Plaintext
	Security string `json:"security,omitempty"`
	// CABundle in PEM, if the server's certificate is of no public authority.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
}

// MessageHook posts the account of the run as a CloudEvent (version 1.0, binary
// mode). An answer of 2xx is success.
type MessageHook struct {
	// URL to which the event is posted.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^https?://`
	URL string `json:"url"`
	// Type of the CloudEvent.
	// +kubebuilder:default="dev.tripod.recovery"
	// +kubebuilder:validation:MaxLength=253
	Type string `json:"type,omitempty"`
	// HeaderSecret and CABundle are as in an http hook.
	// +kubebuilder:validation:MaxLength=253
	HeaderSecret string `json:"headerSecret,omitempty"`
	// CABundle in PEM, if the server's certificate is of no public authority.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
}

// WaitHook waits until a condition is true.
type WaitHook struct {
	// Condition is a CEL expression over the lists clusters, applications, datasets
	// and services of the hub, and the object run, as the API shows them.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	Condition string `json:"condition"`
}

// ScaleHook sets the replicas of a workload in one cluster, and waits until all are available.
//
// +kubebuilder:validation:XValidation:rule="(self.__in__ == 'Named') == has(self.cluster)",message="cluster is given for in: Named, and for nothing else"
type ScaleHook struct {
	// In is the workload's cluster: Active, Target or Named.
	In HookPlace `json:"in"`
	// Cluster is the name for in: Named.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster,omitempty"`
	// Namespace of the workload; the application's if absent.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// Kind of the workload.
	// +kubebuilder:default=Deployment
	// +kubebuilder:validation:Enum=Deployment;StatefulSet
	Kind string `json:"kind,omitempty"`
	// Name of the workload.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Replicas to set. Without them the hook only waits.
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
}

// Resource of the workload, in the group apps.
func (h *ScaleHook) Resource() string { return strings.ToLower(cmp.Or(h.Kind, "Deployment")) + "s" }

// WeightsHook sets the weights of a GlobalService's endpoints. Endpoints in other clusters keep theirs.
//
// +kubebuilder:validation:XValidation:rule="has(self.active) || has(self.target) || has(self.clusters) && size(self.clusters) > 0",message="give a weight in active, target or clusters"
type WeightsHook struct {
	// Service is the name of the GlobalService.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Service string `json:"service"`
	// Namespace of the service; the application's if absent.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// Active is the weight of the cluster in which the run finds the primary.
	Active *EndpointWeight `json:"active,omitempty"`
	// Target is the weight of the cluster to which the run brings the primary.
	Target *EndpointWeight `json:"target,omitempty"`
	// Clusters are weights by the cluster's name.
	// +kubebuilder:validation:MaxProperties=64
	Clusters map[string]EndpointWeight `json:"clusters,omitempty"`
}

// EndpointWeight is an endpoint's share of the clients.
// +kubebuilder:validation:Minimum=0
type EndpointWeight int32

// AskHook waits until people agree, by the plan's rule for approvals. A rejection fails the hook.
type AskHook struct {
	// Text is the question that people are shown.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Text string `json:"text"`
	// WithinSeconds fails the hook when people take longer; no limit if absent.
	// +kubebuilder:validation:Minimum=1
	WithinSeconds int32 `json:"withinSeconds,omitempty"`
}

// CallHook gives the run's order to another plan, and waits until that plan's run is completed.
// It stands before or after a plan or a wave, in a plan with use: Ordered.
type CallHook struct {
	// Name of the RecoveryPlan.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
}
