package v1alpha1

// AnnotationSkipDrain with the value "true" on a Service keeps releases from changing its selector. The Service then
// includes canary pods, and pods that are being drained.
const AnnotationSkipDrain = "tripod.dev/skip-drain"

// AnnotationRepresentedHosts in a StatefulSet's pod template lists, with commas, the hosts that its pods represent, by ordinal.
const AnnotationRepresentedHosts = "tripod.dev/represented-hosts"

// AgentFeaturePodUpdates in a Cluster's status.agent.features means that the agent supports a Placement's spec.release.pods.
const AgentFeaturePodUpdates = "PodUpdates"

// PodUpdateMethod is Replace or InPlace.
// +kubebuilder:validation:Enum=Replace;InPlace
type PodUpdateMethod string

// Values of PodUpdateMethod.
const (
	PodUpdateReplace PodUpdateMethod = "Replace"
	PodUpdateInPlace PodUpdateMethod = "InPlace"
)

// PodUpdatePolicy says how a cluster's agent updates the pods of Deployments and StatefulSets.
//
// +kubebuilder:validation:XValidation:rule="self.method != 'InPlace' || !has(self.minAvailablePercent) || self.minAvailablePercent < 100",message="an in-place update adds no pods, so minAvailablePercent must be below 100"
type PodUpdatePolicy struct {
	// Method is Replace to create new pods, or InPlace to change the images of the running pods, which keep their UIDs
	// and IP addresses. InPlace refuses a revision that changes anything else in a pod or in its configuration.
	// +kubebuilder:default=Replace
	Method PodUpdateMethod `json:"method,omitempty"`
	// MinAvailablePercent is the share of each workload's replicas in a cluster that must keep serving, rounded up. The
	// default is all replicas. For StatefulSets and in-place updates it is all but one, and at least one.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	MinAvailablePercent *int32 `json:"minAvailablePercent,omitempty"`
	// MaxSurgePercent limits a Deployment's additional pods while its pods are replaced, rounded up. It does not limit canaries.
	// +kubebuilder:default=25
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MaxSurgePercent int32 `json:"maxSurgePercent,omitempty"`
	// DrainSeconds is how long a pod keeps running after it has left its Services and gateways. Set it above the duration
	// of the longest request.
	// +kubebuilder:default=10
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	DrainSeconds int32 `json:"drainSeconds,omitempty"`
}

// WorkloadUpdatePolicy replaces a setting of PodUpdatePolicy for one workload.
type WorkloadUpdatePolicy struct {
	// Kind is the workload's kind.
	// +kubebuilder:validation:Enum=Deployment;StatefulSet
	Kind string `json:"kind"`
	// Name is the workload's name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// MinAvailablePercent is the share of the workload's replicas in a cluster that must keep serving. Zero accepts downtime.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	MinAvailablePercent int32 `json:"minAvailablePercent"`
}

// ReleaseCanary describes the canary pods of each changed workload in a cluster. A Deployment gets additional pods,
// whereas StatefulSets and in-place updates use existing pods. Without trafficPercent and header, the pods join the
// workload's Services and receive as much traffic as any other pod.
type ReleaseCanary struct {
	// Pods is the minimum number of canary pods. A canary never has more pods than the workload has replicas.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	Pods int32 `json:"pods,omitempty"`
	// PodsPercent raises the number of pods to this share of the replicas. Use 100 for a blue-green release.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	PodsPercent int32 `json:"podsPercent,omitempty"`
	// TrafficPercent is the canary's share of the requests that gateways send to the cluster. The canary gets at least
	// the same share of pods. Values from 1 to 99 need a GlobalService with the driver Gateway or Istio. At 100 the
	// workload's Services switch to the canary too.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	TrafficPercent *int32 `json:"trafficPercent,omitempty"`
	// Header sends the matching requests that reach the cluster's gateway to the canary. Without trafficPercent, the
	// canary receives no other requests.
	Header *CanaryHeader `json:"header,omitempty"`
}

// CanaryHeader matches a request header. Clients can set any header, so it is not access control.
type CanaryHeader struct {
	// Name is the header's name, in any letter case.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.]+$`
	Name string `json:"name"`
	// Value is the header's exact value.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.:/@+=]+$`
	Value string `json:"value"`
}

// CandidateRevision is a second revision that some pods of a cluster run. It has either canary or groupPercent.
type CandidateRevision struct {
	// Revision is the number of the revision.
	Revision int64 `json:"revision"`
	// Canary describes the canary pods.
	Canary *ReleaseCanary `json:"canary,omitempty"`
	// GroupPercent is the share of each workload's pods that run the revision, from 1 to 99.
	GroupPercent int32 `json:"groupPercent,omitempty"`
}
