package v1alpha1

// LabelProxy names the GlobalService of a database proxy's pod. A Service that uses the proxy may select this label.
const LabelProxy = "tripod.dev/proxy"

// AnnotationProxyTargets on a database proxy's pod lists the addresses to which the proxy forwards. The agent writes it.
const AnnotationProxyTargets = "tripod.dev/proxy-targets"

// DefaultProxyImage is the default of spec.proxy.image.
const DefaultProxyImage = "docker.io/library/haproxy:3.0"

// ProxyMode says where the pods of a database proxy run.
// +kubebuilder:validation:Enum=Shared;PerNode
type ProxyMode string

// Modes of a database proxy.
const (
	ProxyShared  ProxyMode = "Shared"
	ProxyPerNode ProxyMode = "PerNode"
)

// ServiceProxy is an HAProxy behind the Services in each cluster. It passes TCP through, and closes the connections to a
// former primary.
type ServiceProxy struct {
	// Mode is Shared for two pods in each cluster, or PerNode for one pod on each node. With PerNode and Kubernetes 1.34 or
	// later, clients use their own node's pod, so the loss of another node does not affect their connections.
	// +kubebuilder:default=Shared
	Mode ProxyMode `json:"mode,omitempty"`
	// Image has HAProxy 2.6 or later with Lua. Changing it replaces the pods, which closes their connections.
	// +kubebuilder:default="docker.io/library/haproxy:3.0"
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Image string `json:"image,omitempty"`
	// ImagePullSecrets names Secrets in the GlobalService's namespace in each cluster.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	ImagePullSecrets []string `json:"imagePullSecrets,omitempty"`
	// Port is where the pods accept connections to the primary. Use the port of the database's container. The pods also
	// use the next two ports, for reads and for health checks.
	// +kubebuilder:default=5432
	// +kubebuilder:validation:Minimum=1024
	// +kubebuilder:validation:Maximum=65533
	Port int32 `json:"port,omitempty"`
	// PortName is the name of that port in the database's container, if it has one.
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	PortName string `json:"portName,omitempty"`
}

// ProxyStatus is the state of a database proxy in one cluster.
type ProxyStatus struct {
	// Pods is the number of the proxy's pods.
	Pods int32 `json:"pods"`
	// ReadyPods is the number of pods that receive connections. While it is 0, the Services connect directly to the database.
	ReadyPods int32 `json:"readyPods"`
	// Message says what is wrong with the proxy, and is empty if nothing is.
	Message string `json:"message,omitempty"`
}
