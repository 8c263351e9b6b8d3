package v1alpha1

// LabelProxy names the GlobalService of a database proxy's pod. A Service that uses the proxy may select this label.
const LabelProxy = "tripod.dev/proxy"

// AnnotationProxyTargets on a database proxy's pod lists the addresses to which the proxy forwards. The agent writes it.
const AnnotationProxyTargets = "tripod.dev/proxy-targets"

// AnnotationProxyTargetsChangedAt is on a database proxy's pod for half a second after its targets have changed.
// Its removal makes the kubelet update the pod's files again.
const AnnotationProxyTargetsChangedAt = "tripod.dev/proxy-targets-changed-at"

// DefaultProxyImage is the default of spec.proxy.image.
const DefaultProxyImage = "docker.io/library/haproxy:3.0"

// DefaultPoolerImage is the default of spec.proxy.pooler.image.
const DefaultPoolerImage = "ghcr.io/cloudnative-pg/pgbouncer:1.24.1"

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
// +kubebuilder:validation:XValidation:rule="!has(self.pooler) || self.port <= 65532",message="a pooler also uses the third port after port, so port must be at most 65532"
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
	// Pooler puts a PgBouncer in front of the primary of a PostgreSQL. Planned moves then delay transactions instead of
	// failing them. Adding, changing or removing it replaces the pods, which closes their connections.
	Pooler *ProxyPooler `json:"pooler,omitempty"`
}

// PoolerServerTLS says how a pooler checks the database's certificate.
// +kubebuilder:validation:Enum=VerifyCA;Require
type PoolerServerTLS string

// The values of PoolerServerTLS.
const (
	PoolerVerifiesCA  PoolerServerTLS = "VerifyCA"
	PoolerRequiresTLS PoolerServerTLS = "Require"
)

// DrainTimeoutAction says what a planned move does if transactions outlast a pooler's drain.
// +kubebuilder:validation:Enum=Abort;Continue
type DrainTimeoutAction string

// The values of DrainTimeoutAction.
const (
	AbortAfterDrainTimeout    DrainTimeoutAction = "Abort"
	ContinueAfterDrainTimeout DrainTimeoutAction = "Continue"
)

// ProxyPooler is a PgBouncer in transaction mode in each pod of a proxy.
type ProxyPooler struct {
	// SecretName names a Secret in the GlobalService's namespace in each cluster. Its key userlist.txt is PgBouncer's auth_file,
	// tls.crt and tls.key are the certificate that clients see, and database-ca.crt is the CA of the database.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	SecretName string `json:"secretName"`
	// Image has pgbouncer 1.21 or later on its PATH.
	// +kubebuilder:default="ghcr.io/cloudnative-pg/pgbouncer:1.24.1"
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Image string `json:"image,omitempty"`
	// PoolSize limits each pod's connections to the primary, for each pair of user and database.
	// +kubebuilder:default=20
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	PoolSize int32 `json:"poolSize,omitempty"`
	// ServerTLS is VerifyCA, or Require to encrypt without checking the database's certificate. Require needs no database-ca.crt.
	// +kubebuilder:default=VerifyCA
	ServerTLS PoolerServerTLS `json:"serverTLS,omitempty"`
	// DrainSeconds is how long a planned move waits until all poolers have paused and their open transactions have ended.
	// That time counts towards the move's pause limit.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=30
	DrainSeconds int32 `json:"drainSeconds,omitempty"`
	// OnDrainTimeout is Abort to cancel the move after drainSeconds, or Continue to let the remaining transactions fail.
	// +kubebuilder:default=Abort
	OnDrainTimeout DrainTimeoutAction `json:"onDrainTimeout,omitempty"`
}

// Pooler returns spec.proxy.pooler, or nil.
func (g *GlobalService) Pooler() *ProxyPooler {
	if g.Spec.Proxy == nil {
		return nil
	}
	return g.Spec.Proxy.Pooler
}

// ProxyStatus is the state of a database proxy in one cluster.
type ProxyStatus struct {
	// Pods is the number of the proxy's pods.
	Pods int32 `json:"pods"`
	// ReadyPods is the number of pods that receive connections. While it is 0, the Services connect directly to the database.
	ReadyPods int32 `json:"readyPods"`
	// Message says what is wrong with the proxy, and is empty if nothing is.
	Message string `json:"message,omitempty"`
	// Pooler is the state of spec.proxy.pooler. An agent that does not support poolers omits it.
	Pooler *PoolerStatus `json:"pooler,omitempty"`
}

// PoolerStatus is the state of a proxy's poolers in one cluster.
type PoolerStatus struct {
	// PausedFor repeats status.poolerPause once every ready pod has paused, and has no open transaction.
	PausedFor string `json:"pausedFor,omitempty"`
	// Message says why a pod has not paused yet.
	Message string `json:"message,omitempty"`
}
