package v1alpha1

// RequestLimits bound the load on each ready pod of a backend. Each cluster multiplies them by its ready pods, and
// divides the result among its gateway pods.
//
// +kubebuilder:validation:MinProperties=1
type RequestLimits struct {
	// ConcurrentRequestsPerPod is the number of requests that one pod may be processing. An open stream counts as one.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100000
	ConcurrentRequestsPerPod int32 `json:"concurrentRequestsPerPod,omitempty"`
	// RequestsPerSecondPerPod is the average rate of requests for one pod. The driver Istio does not support it.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100000
	RequestsPerSecondPerPod int32 `json:"requestsPerSecondPerPod,omitempty"`
}

// CircuitBreaker refuses requests for a while after the backend has failed too many. Refusals do not count as failures.
type CircuitBreaker struct {
	// ErrorPercent is the share of responses with a 5xx status in 10 seconds above which Traefik opens the breaker.
	// Istio has a breaker for each pod, which opens after five consecutive errors.
	// +kubebuilder:default=50
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=99
	ErrorPercent int32 `json:"errorPercent,omitempty"`
	// OpenSeconds is how long the breaker stays open.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=300
	OpenSeconds int32 `json:"openSeconds,omitempty"`
}

// ShedPath selects requests that gateways refuse while a center is lost.
type ShedPath struct {
	// PathPrefix matches whole path segments: /statements matches /statements/2026, but not /statements-archive.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^(/[-A-Za-z0-9_~][-A-Za-z0-9_.~]*)+/?$`
	PathPrefix string `json:"pathPrefix"`
}

// AppliedLimits are the limits of one cluster's backend.
type AppliedLimits struct {
	// ReadyPods is the number of backend pods from which the limits were computed.
	ReadyPods int32 `json:"readyPods"`
	// ConcurrentRequests is the limit of each gateway pod.
	ConcurrentRequests int64 `json:"concurrentRequests,omitempty"`
	// RequestsPerSecond is the limit of each gateway pod.
	RequestsPerSecond int64 `json:"requestsPerSecond,omitempty"`
}

// ProtectsBackend is true if the backend has limits or a circuit breaker.
func (h *HTTPRouting) ProtectsBackend() bool {
	return h != nil && (h.Limits != nil || h.CircuitBreaker != nil)
}
