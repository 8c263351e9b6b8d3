package v1alpha1

// Traffic drivers that program objects in the clusters.
const (
	TrafficService = "Service"
	TrafficGateway = "Gateway"
	TrafficIstio   = "Istio"
)

const (
	// LabelGlobalService names the GlobalService that routes an object in a cluster. Set it on an existing Service to
	// allow the agent to replace that Service's selector.
	LabelGlobalService = "tripod.dev/global-service"
	// LabelTrafficDriver names the traffic driver that created an object. The agent deletes the object with its route.
	LabelTrafficDriver = "tripod.dev/traffic-driver"
	// AnnotationOriginalSelector holds, as JSON, the selector that the agent removed from a Service. The agent restores
	// the selector when the Service leaves its GlobalService.
	AnnotationOriginalSelector = "tripod.dev/original-selector"
	// AnnotationExternalAddresses on the agent's namespace lists, with commas, the virtual IP addresses or CIDR ranges
	// that forward to the cluster's node ports. The traffic driver Service accepts them as endpoints.
	AnnotationExternalAddresses = "tripod.dev/external-addresses"
)

// ClusterServiceRole selects the replica that a Service connects to.
// +kubebuilder:validation:Enum=Primary;Read
type ClusterServiceRole string

// Roles of a Service.
const (
	ServicePrimary ClusterServiceRole = "Primary"
	ServiceRead    ClusterServiceRole = "Read"
)

// ClusterService is a Kubernetes Service whose endpoints follow the application across clusters.
type ClusterService struct {
	// Name is the Service's name in the GlobalService's namespace. The agent creates the Service if it is missing. An
	// existing Service needs the label tripod.dev/global-service.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Role is Primary to connect to the active cluster, or Read to connect to the nearest replica within maxLagSeconds.
	// The primary counts as a replica without lag.
	// +kubebuilder:default=Primary
	Role ClusterServiceRole `json:"role,omitempty"`
	// Port is the Service's TCP port that follows the application. The other ports of an existing Service keep
	// connecting to its local pods.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// Hostname makes the Service headless, and adds the DNS name HOSTNAME.NAME, as a StatefulSet's pod has.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Hostname string `json:"hostname,omitempty"`
}

// RouteProtocol is HTTP or GRPC.
// +kubebuilder:validation:Enum=HTTP;GRPC
type RouteProtocol string

// Protocols of a route.
const (
	RouteHTTP RouteProtocol = "HTTP"
	RouteGRPC RouteProtocol = "GRPC"
)

// HTTPRouting says how each cluster's gateway routes the requests for a host.
type HTTPRouting struct {
	// Protocol is HTTP, which includes HTTP/2 and WebSocket, or GRPC.
	// +kubebuilder:default=HTTP
	Protocol RouteProtocol `json:"protocol,omitempty"`
	// Gateway accepts the requests. It has the same namespace and name in every cluster.
	Gateway GatewayReference `json:"gateway"`
	// Backend is the Service that handles the requests, in the GlobalService's own namespace.
	Backend BackendReference `json:"backend"`
	// Rules send matching requests to specific clusters. The first matching rule applies. If none of a rule's clusters
	// may serve, its requests follow spec.mode.
	// +kubebuilder:validation:MaxItems=12
	// +listType=atomic
	Rules []RoutingRule `json:"rules,omitempty"`
	// Limits make the gateways refuse the requests that exceed the capacity of the backend's ready pods.
	Limits *RequestLimits `json:"limits,omitempty"`
	// CircuitBreaker makes the gateways refuse requests while the backend fails.
	CircuitBreaker *CircuitBreaker `json:"circuitBreaker,omitempty"`
	// ShedWhenCenterLost lists the paths that the gateways refuse while a center with endpoints is lost.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	ShedWhenCenterLost []ShedPath `json:"shedWhenCenterLost,omitempty"`
}

// GatewayReference names a Gateway of Gateway API or of Istio.
type GatewayReference struct {
	// Namespace is the Gateway's namespace.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace"`
	// Name is the Gateway's name.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Listener restricts the route to one listener. By default, it uses every listener for clients that accepts the host.
	// +kubebuilder:validation:MaxLength=253
	Listener string `json:"listener,omitempty"`
}

// BackendReference names a port of a Service.
type BackendReference struct {
	// Name is the Service's name.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Port is the Service's port number.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
}

// RoutingRule selects requests by one header or cookie.
//
// +kubebuilder:validation:XValidation:rule="has(self.header) != has(self.cookie)",message="set either header or cookie"
type RoutingRule struct {
	// Header is the name of a request header, in any letter case.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.]+$`
	Header string `json:"header,omitempty"`
	// Cookie is the name of a cookie.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.]+$`
	Cookie string `json:"cookie,omitempty"`
	// Value is the exact value of the header or cookie. It may contain letters, digits and the characters -_.:/@+=.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.:/@+=]+$`
	Value string `json:"value"`
	// Clusters lists destinations in order of preference. The first one that may serve receives the requests, even if
	// its weight is 0.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	Clusters []string `json:"clusters"`
}

// RouteSite is the hub's assessment of one cluster of a route.
type RouteSite struct {
	// Cluster is the cluster's name.
	Cluster string `json:"cluster"`
	// Region is the cluster's region.
	Region string `json:"region,omitempty"`
	// Center is the cluster's data center.
	Center string `json:"center,omitempty"`
	// Lost is true if the hub considers the cluster lost. Nothing waits for a lost cluster to apply a route.
	Lost bool `json:"lost,omitempty"`
	// Readable is true if the cluster has the primary, or a replica within maxLagSeconds.
	Readable bool `json:"readable,omitempty"`
}

// RouteState is Pending, Proven or Failed.
type RouteState string

// States of a route in one cluster.
const (
	RoutePending RouteState = "Pending"
	RouteProven  RouteState = "Proven"
	RouteFailed  RouteState = "Failed"
)

// ClusterRoute is an agent's report on a route.
type ClusterRoute struct {
	// Cluster is the reporting cluster.
	Cluster string `json:"cluster"`
	// Epoch is the status.epoch that this report is about.
	Epoch int64 `json:"epoch,omitempty"`
	// ObservedGeneration is the metadata.generation that this report is about.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// KeysVersion is the status.keys.version that this report is about.
	KeysVersion int64 `json:"keysVersion,omitempty"`
	// Suspended is the status.suspended that this report is about.
	Suspended bool `json:"suspended,omitempty"`
	// State is Proven when every gateway pod was seen to serve the route, or the Services have their endpoints. It is
	// Failed if the cluster lacks something that the route needs, and Pending otherwise.
	State RouteState `json:"state,omitempty"`
	// Reason is a CamelCase identifier that explains a state other than Proven.
	Reason string `json:"reason,omitempty"`
	// Message says what is wrong and how to fix it.
	Message string `json:"message,omitempty"`
	// GatewayPods is the number of gateway pods that receive requests.
	GatewayPods int32 `json:"gatewayPods,omitempty"`
	// ProvenPods is the number of those pods that were seen to serve the route.
	ProvenPods int32 `json:"provenPods,omitempty"`
	// Addresses are the IP:PORT pairs at which other clusters reach this cluster's backend.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Addresses []string `json:"addresses,omitempty"`
	// BackendReady is true if the cluster's backend has a ready pod.
	BackendReady bool `json:"backendReady,omitempty"`
	// Targets says where the traffic that enters this cluster goes now.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Targets []RouteTarget `json:"targets,omitempty"`
	// Proxy is the state of spec.proxy. An agent that does not support proxies omits it.
	Proxy *ProxyStatus `json:"proxy,omitempty"`
	// Limits shows what spec.http.limits amounts to in this cluster. An agent that does not support limits omits it.
	Limits *AppliedLimits `json:"limits,omitempty"`
}

// RouteTarget says where one class of traffic goes, and why.
type RouteTarget struct {
	// Match describes the traffic: "default", "read", or a rule such as "header x-beta=true".
	Match string `json:"match"`
	// Reason is Active, Weighted, Nearest, Rule, WithinLag, LagUnknown, Suspended, Shed or NoDestination.
	Reason TargetReason `json:"reason"`
	// Destinations share the traffic. If there are none, clients are refused.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Destinations []RouteDestination `json:"destinations,omitempty"`
}

// TargetReason says how destinations were chosen.
type TargetReason string

// Reasons of a target.
const (
	TargetActive        TargetReason = "Active"
	TargetWeighted      TargetReason = "Weighted"
	TargetNearest       TargetReason = "Nearest"
	TargetRule          TargetReason = "Rule"
	TargetWithinLag     TargetReason = "WithinLag"
	TargetLagUnknown    TargetReason = "LagUnknown"
	TargetSuspended     TargetReason = "Suspended"
	TargetShed          TargetReason = "Shed"
	TargetNoDestination TargetReason = "NoDestination"
)

// RouteDestination is a cluster that receives traffic.
type RouteDestination struct {
	// Cluster is the cluster's name.
	Cluster string `json:"cluster"`
	// Weight is the cluster's share, relative to the other destinations.
	Weight int32 `json:"weight"`
}
