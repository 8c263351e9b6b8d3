package v1alpha1

import (
	"cmp"
	"strings"
)

// HookPoint is the point of a run at which a hook runs: before a phase changes anything, or after the phase has
// finished and before the next one starts. Plan and wave hooks run once for the whole plan or wave, in the run that
// moves a whole site.
// +kubebuilder:validation:Enum=BeforeRun;BeforeClose;AfterClose;BeforeFence;AfterFence;BeforePromote;AfterPromote;BeforeRoute;AfterRoute;BeforeVerify;AfterVerify;AfterRun;BeforePlan;AfterPlan;BeforeWave;AfterWave
type HookPoint string

// HookFailure is what happens when a hook fails. At AfterVerify, AfterRun and AfterPlan the move has already finished,
// so the failure is reported and the run completes.
// +kubebuilder:validation:Enum=Pause;Continue;Abort
type HookFailure string

// Responses to a failed hook.
const (
	// HookPause pauses the run until an operator resumes it, and then runs the hook again. A switchover that is
	// blocking writes rolls back to its source instead.
	HookPause    HookFailure = "Pause"
	HookContinue HookFailure = "Continue"
	// HookAbort aborts a run that has not changed anything yet, and rolls back a switchover whose target does not
	// accept writes yet. Otherwise it pauses the run.
	HookAbort HookFailure = "Abort"
)

// PlanHook is an action at one point of every run that uses the plan. It may be executed twice with the same
// idempotency key, if the hub leader changes or an attempt gets no response.
//
// +kubebuilder:validation:XValidation:rule="[has(self.http), has(self.grpc), has(self.message), has(self.wait), has(self.job), has(self.scale), has(self.weights), has(self.ask), has(self.plan)].filter(x, x).size() == 1",message="a hook must set exactly one of http, grpc, message, wait, job, scale, weights, ask and plan"
type PlanHook struct {
	// Name identifies the hook. It appears in a run as the step hook.NAME.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// At is the point of the run at which the hook runs.
	At HookPoint `json:"at"`
	// Wave limits a BeforeWave or AfterWave hook to one wave. By default the hook runs for every wave. Applications
	// that no wave selects are in the wave named rest.
	// +kubebuilder:validation:MaxLength=63
	Wave string `json:"wave,omitempty"`
	// Applications limits the hook to the runs of these applications. The default is all applications of the plan.
	Applications *ApplicationSelector `json:"applications,omitempty"`
	// HTTP sends an HTTP request.
	HTTP *HTTPHook `json:"http,omitempty"`
	// GRPC calls a gRPC health check.
	GRPC *GRPCHook `json:"grpc,omitempty"`
	// Message posts a CloudEvent and waits for the response.
	Message *MessageHook `json:"message,omitempty"`
	// Wait waits until a condition is true.
	Wait *WaitHook `json:"wait,omitempty"`
	// Job runs a Job in a cluster.
	Job *JobHook `json:"job,omitempty"`
	// Scale sets a workload's replicas, and waits until they are available.
	Scale *ScaleHook `json:"scale,omitempty"`
	// Weights sets the weights of a GlobalService.
	Weights *WeightsHook `json:"weights,omitempty"`
	// Ask waits for an approval.
	Ask *AskHook `json:"ask,omitempty"`
	// Plan runs another RecoveryPlan with the same request.
	Plan *CallHook `json:"plan,omitempty"`
	// Drills says whether the hook runs in drills: Never (the default), Also (in drills and real runs) or Only (in
	// drills only).
	Drills HookDrills `json:"drills,omitempty"`
	// TimeoutSeconds limits each attempt. It does not apply to ask and plan hooks.
	// +kubebuilder:default=60
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// Attempts is the number of attempts after which the hook has failed.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10
	Attempts int32 `json:"attempts,omitempty"`
	// OnFailure is what happens after the last attempt fails: Pause, Continue or Abort.
	// +kubebuilder:default=Pause
	OnFailure HookFailure `json:"onFailure,omitempty"`
}

// HookDrills says whether a hook runs in drills.
// +kubebuilder:validation:Enum=Never;Also;Only
type HookDrills string

// Values of HookDrills.
const (
	DrillsNever HookDrills = "Never"
	DrillsAlso  HookDrills = "Also"
	DrillsOnly  HookDrills = "Only"
)

// BelongsTo is true if the hook runs in runs of the given action.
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
	// Field is the hook's kind, and Object names the hook's object in messages. Both are empty for a hook that changes
	// nothing with the permissions of the hub or an agent.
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

// Values of HookPlace.
const (
	// HookActive is the cluster that had the primary when the run started, whatever its state is now.
	HookActive HookPlace = "Active"
	// HookTarget is the cluster to which the run moves the primary. It is known once the run has chosen it.
	HookTarget HookPlace = "Target"
	HookNamed  HookPlace = "Named"
)

// JobHook creates a Job in a cluster with the permissions of that cluster's agent, and waits for it to complete. Its
// pods receive the run's details in environment variables such as TRIPOD_RUN. The Job does not retry: each of the
// hook's attempts creates a new Job.
//
// +kubebuilder:validation:XValidation:rule="(self.__in__ == 'Named') == has(self.cluster)",message="cluster is required for in: Named, and not allowed otherwise"
type JobHook struct {
	// In selects the Job's cluster: Active (where the primary was when the run started), Target (where it moves) or
	// Named.
	In HookPlace `json:"in"`
	// Cluster names the cluster if in is Named.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster,omitempty"`
	// Namespace is the Job's namespace. The default is the application's namespace.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// Image of the Job's container.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Image string `json:"image"`
	// Command replaces the image's entrypoint.
	// +kubebuilder:validation:MaxItems=64
	Command []string `json:"command,omitempty"`
	// Args are the command's arguments.
	// +kubebuilder:validation:MaxItems=64
	Args []string `json:"args,omitempty"`
	// Env holds additional environment variables.
	// +kubebuilder:validation:MaxProperties=64
	Env map[string]string `json:"env,omitempty"`
	// ServiceAccountName is the service account of the Job's pod in the cluster.
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
}

// HTTPHook sends the run's details as JSON. A 2xx response means success.
type HTTPHook struct {
	// URL is the URL that the hub leader calls.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^https?://`
	URL string `json:"url"`
	// Method of the request.
	// +kubebuilder:default=POST
	// +kubebuilder:validation:Enum=GET;POST;PUT
	Method string `json:"method,omitempty"`
	// Headers are added to the request. Anyone who can read the plan can see them.
	// +kubebuilder:validation:MaxProperties=16
	Headers map[string]string `json:"headers,omitempty"`
	// HeaderSecret names a Secret in the tripod-system namespace. Each of its keys is sent as a header.
	// +kubebuilder:validation:MaxLength=253
	HeaderSecret string `json:"headerSecret,omitempty"`
	// CABundle holds the PEM certificates that verify the server, if it does not use a public CA.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
}

// GRPCHook calls grpc.health.v1.Health with the run's details in the metadata. SERVING means success.
type GRPCHook struct {
	// Address is HOST:PORT.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=320
	Address string `json:"address"`
	// Service is the service name to check. By default the whole server is checked.
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service,omitempty"`
	// Security is TLS or Plaintext.
	// +kubebuilder:default=TLS
	// +kubebuilder:validation:Enum=TLS;Plaintext
	Security string `json:"security,omitempty"`
	// CABundle holds the PEM certificates that verify the server, if it does not use a public CA.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
}

// MessageHook posts the run's details as a CloudEvent (version 1.0, binary mode). A 2xx response means success.
type MessageHook struct {
	// URL to which the event is posted.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^https?://`
	URL string `json:"url"`
	// Type of the CloudEvent.
	// +kubebuilder:default="dev.tripod.recovery"
	// +kubebuilder:validation:MaxLength=253
	Type string `json:"type,omitempty"`
	// HeaderSecret names a Secret in the tripod-system namespace. Each of its keys is sent as a header.
	// +kubebuilder:validation:MaxLength=253
	HeaderSecret string `json:"headerSecret,omitempty"`
	// CABundle holds the PEM certificates that verify the server, if it does not use a public CA.
	// +kubebuilder:validation:MaxLength=65536
	CABundle string `json:"caBundle,omitempty"`
}

// WaitHook waits until a condition is true.
type WaitHook struct {
	// Condition is a CEL expression. It can use the object run and the lists clusters, applications, datasets and
	// services, with the same fields as in the hub's API.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	Condition string `json:"condition"`
}

// ScaleHook sets the replicas of a workload in one cluster, and waits until all are available.
//
// +kubebuilder:validation:XValidation:rule="(self.__in__ == 'Named') == has(self.cluster)",message="cluster is required for in: Named, and not allowed otherwise"
type ScaleHook struct {
	// In selects the workload's cluster: Active (where the primary was when the run started), Target (where it moves)
	// or Named.
	In HookPlace `json:"in"`
	// Cluster names the cluster if in is Named.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster,omitempty"`
	// Namespace is the workload's namespace. The default is the application's namespace.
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
	// Replicas is the replica count to set. Without it, the hook only waits for the workload to be available.
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
}

// Resource of the workload, in the group apps.
func (h *ScaleHook) Resource() string { return strings.ToLower(cmp.Or(h.Kind, "Deployment")) + "s" }

// WeightsHook sets the weights of a GlobalService's endpoints. Endpoints in other clusters keep their weights.
//
// +kubebuilder:validation:XValidation:rule="has(self.active) || has(self.target) || has(self.clusters) && size(self.clusters) > 0",message="set a weight in active, target or clusters"
type WeightsHook struct {
	// Service is the name of the GlobalService.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Service string `json:"service"`
	// Namespace is the GlobalService's namespace. The default is the application's namespace.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// Active is the weight of the cluster that had the primary when the run started.
	Active *EndpointWeight `json:"active,omitempty"`
	// Target is the weight of the cluster to which the run moves the primary.
	Target *EndpointWeight `json:"target,omitempty"`
	// Clusters maps cluster names to weights.
	// +kubebuilder:validation:MaxProperties=64
	Clusters map[string]EndpointWeight `json:"clusters,omitempty"`
	// Steps divides the change into this many equal steps. Each step waits until the gateways serve it. The default is 1.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Steps int32 `json:"steps,omitempty"`
	// IntervalSeconds is the pause between two steps.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	IntervalSeconds int32 `json:"intervalSeconds,omitempty"`
}

// EndpointWeight is an endpoint's share of the clients.
// +kubebuilder:validation:Minimum=0
type EndpointWeight int32

// AskHook waits for approval under the plan's approval policy. A rejection fails the hook.
type AskHook struct {
	// Text is the question that approvers see.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Text string `json:"text"`
	// WithinSeconds fails the hook if it is not approved in this time. By default there is no limit.
	// +kubebuilder:validation:Minimum=1
	WithinSeconds int32 `json:"withinSeconds,omitempty"`
}

// CallHook runs another plan with the same request, and waits for that run to complete. It is only allowed before or
// after a plan or a wave, in a plan with use: Ordered.
type CallHook struct {
	// Name of the RecoveryPlan.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
}
