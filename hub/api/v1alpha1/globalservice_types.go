package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// GlobalService routes the clients of a host name to the clusters that serve an application, through DNS, Kubernetes
// Services, Gateway API or Istio.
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
// +kubebuilder:validation:Enum=ActiveOnly;AllHealthy;Nearest
type ServiceMode string

// Service modes.
const (
	ActiveOnly ServiceMode = "ActiveOnly"
	AllHealthy ServiceMode = "AllHealthy"
	Nearest    ServiceMode = "Nearest"
)

// ServesEverywhere is true if every healthy cluster may serve, and false if only the active cluster may.
func (m ServiceMode) ServesEverywhere() bool { return m == AllHealthy || m == Nearest }

// GlobalServiceSpec declares a DNS name and its endpoints.
type GlobalServiceSpec struct {
	// Host is a fully qualified DNS name without the trailing dot.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Host string `json:"host"`
	// Mode is ActiveOnly to route to the active cluster, AllHealthy to divide traffic by weight among the clusters that
	// are not lost, or Nearest to prefer the client's own cluster, then its center, then its region. DNS treats Nearest
	// like AllHealthy.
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
	// Drivers are the traffic drivers that apply the route: DNS, and at most one of Service, Gateway and Istio.
	// +kubebuilder:default={DNS}
	// +kubebuilder:validation:MaxItems=8
	Drivers []string `json:"drivers,omitempty"`
	// ClusterServices are the Kubernetes Services that the driver Service maintains in each cluster.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=name
	ClusterServices []ClusterService `json:"clusterServices,omitempty"`
	// Proxy puts a TCP proxy behind the clusterServices, so that connections to a former primary end at once. The
	// database then sees the proxy's address instead of the client's.
	Proxy *ServiceProxy `json:"proxy,omitempty"`
	// ChangeFeed makes the clusterServices the address of a database's change data capture. It requires the driver Service
	// and a proxy. Do not list such a GlobalService in an Application.
	ChangeFeed *ChangeFeed `json:"changeFeed,omitempty"`
	// MaxLagSeconds is the highest replication lag at which a replica receives new connections from a Service with the
	// role Read. The default is 10.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	MaxLagSeconds int32 `json:"maxLagSeconds,omitempty"`
	// HTTP configures the drivers Gateway and Istio.
	HTTP *HTTPRouting `json:"http,omitempty"`
	// ClientClusters have no endpoint, but also receive the Services or routes, for the clients that run there.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	ClientClusters []string `json:"clientClusters,omitempty"`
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
	// SRV records. Gateways divide requests by the sum of each cluster's weights.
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
	// CutOff lists the endpoints that accept connections from the hub, but not from the client probers of hub.yaml.
	// Those of active clusters are also listed in silent.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	CutOff []CutOffEndpoint `json:"cutOff,omitempty"`
	// Epoch is the version of the route. A route with an older epoch is rejected.
	Epoch int64 `json:"epoch,omitempty"`
	// Suspended is true from the moment that the active cluster loses the primary role until the route points to the new
	// primary. Services and gateways refuse new clients meanwhile, so that none stays connected to a standby.
	Suspended bool `json:"suspended,omitempty"`
	// PoolerPause is the UID of the planned move for which the poolers hold new transactions, or is empty.
	// +kubebuilder:validation:MaxLength=64
	PoolerPause string `json:"poolerPause,omitempty"`
	// FormerSources is set from a change of a binlog feed's source until the new source has all that the consumers have
	// read. A failover in that time stops the feed, unless it keeps what those replicas have.
	FormerSources *FormerSources `json:"formerSources,omitempty"`
	// Keys is set for the GlobalService of a cell. It selects the requests that the cell receives from its KeySpace's host.
	Keys *KeyRoute `json:"keys,omitempty"`
	// Sites holds the hub's assessment of each cluster that receives Services or routes.
	// +kubebuilder:validation:MaxItems=128
	// +listType=map
	// +listMapKey=cluster
	Sites []RouteSite `json:"sites,omitempty"`
	// Clusters holds the last report of each cluster that receives Services or routes.
	// +kubebuilder:validation:MaxItems=128
	// +listType=map
	// +listMapKey=cluster
	Clusters []ClusterRoute `json:"clusters,omitempty"`
	// Conditions are Ready (the name has an address, and every driver is up to date), Switched and Answering.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// CutOffEndpoint is a working endpoint that clients cannot reach.
type CutOffEndpoint struct {
	// Endpoint is its ADDRESS:PORT.
	// +kubebuilder:validation:MaxLength=53
	Endpoint string `json:"endpoint"`
	// Since is when the first of the failed probes began.
	Since metav1.Time `json:"since"`
}
