package v1alpha1

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Cluster is a Kubernetes cluster that is registered with the hub. It belongs to one center (data center).
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=tcl
// +kubebuilder:printcolumn:name="Region",type=string,JSONPath=`.spec.region`
// +kubebuilder:printcolumn:name="Center",type=string,JSONPath=`.spec.center`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Leased",type=string,JSONPath=`.status.conditions[?(@.type=="Leased")].status`
// +kubebuilder:printcolumn:name="Hold",type=string,JSONPath=`.spec.hold.reason`,priority=1
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.status.kubernetes.version`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$') && size(self.metadata.name) <= 63",message="a cluster name must be a DNS label: at most 63 lower-case letters, digits and '-'"
// +kubebuilder:validation:XValidation:rule="!(self.metadata.name in ['hub','fleet'])",message="'hub' and 'fleet' are reserved for gateway routes: choose another cluster name"
type Cluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the desired state of the Cluster.
	Spec ClusterSpec `json:"spec"`
	// Status is the observed state of the Cluster.
	Status ClusterStatus `json:"status,omitempty"`
}

// ClusterList is a list of Clusters.
//
// +kubebuilder:object:root=true
type ClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Cluster `json:"items"`
}

func init() { register(&Cluster{}, &ClusterList{}) }

// ClusterSpec says where a cluster is and how it is reached.
type ClusterSpec struct {
	// Region is the region that contains the center.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Region string `json:"region"`
	// Center is the cluster's data center: a failure domain with its own power and network.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Center string `json:"center"`
	// Access says how the gateway reaches the cluster's API server.
	// +kubebuilder:default={mode: Tunnel}
	Access ClusterAccess `json:"access,omitempty"`
	// Admission is Pending until an operator accepts the cluster. A join token issued for this cluster name accepts it
	// automatically.
	// +kubebuilder:default=Pending
	// +kubebuilder:validation:Enum=Pending;Accepted
	Admission ClusterAdmission `json:"admission,omitempty"`
	// AgentAddress is the HOST:PORT at which the agents of other clusters reach this cluster's agent. Failsafe mode
	// uses these connections to keep primaries running while the hub is unreachable. The default is the discovered
	// addresses in status.agent.addresses.
	// +kubebuilder:validation:MaxLength=260
	// +kubebuilder:validation:Pattern=`^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]+):[0-9]{1,5}$`
	AgentAddress string `json:"agentAddress,omitempty"`
	// StorageClasses maps fleet-wide storage class names to this cluster's storage classes, for placements, standby
	// applications and restores. A class that is not mapped keeps its name.
	StorageClasses StorageClasses `json:"storageClasses,omitempty"`
	// Taints exclude the cluster from placements.
	// +kubebuilder:validation:MaxItems=32
	Taints []ClusterTaint `json:"taints,omitempty"`
	// Hold prevents the cluster from taking over primaries until the hold is removed or expires. The cluster is not a
	// target of automatic failovers or of failbacks, and any other move to it requires an approval.
	Hold *ClusterHold `json:"hold,omitempty"`
	// NodeIsolation lets the agent cordon faulty nodes and replace their stateless pods, in all namespaces.
	NodeIsolation *NodeIsolationPolicy `json:"nodeIsolation,omitempty"`
}

// ClusterHold temporarily prevents a cluster from taking over primaries.
type ClusterHold struct {
	// Until is when the hold expires. Without it, the hold lasts until it is removed.
	Until *metav1.Time `json:"until,omitempty"`
	// Reason explains the hold to other operators.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
}

// Holds says whether the hold is in force at a moment of wall time.
func (h *ClusterHold) Holds(now time.Time) bool {
	return h != nil && (h.Until == nil || now.Before(h.Until.Time))
}

// ClusterAdmission is Pending or Accepted.
type ClusterAdmission string

// Admissions of a cluster.
const (
	AdmissionPending  ClusterAdmission = "Pending"
	AdmissionAccepted ClusterAdmission = "Accepted"
)

// AccessMode is Tunnel or Direct.
// +kubebuilder:validation:Enum=Tunnel;Direct
type AccessMode string

// Access modes.
const (
	AccessTunnel AccessMode = "Tunnel"
	AccessDirect AccessMode = "Direct"
)

// ClusterAccess says how the gateway reaches the cluster's API server.
//
// +kubebuilder:validation:XValidation:rule="self.mode == 'Tunnel' || (has(self.server) && self.server.startsWith('https://'))",message="mode Direct requires server: https://HOST:PORT"
type ClusterAccess struct {
	// Mode is Tunnel to go through the agent's connection, or Direct for the hub to connect to the API server itself.
	// +kubebuilder:default=Tunnel
	Mode AccessMode `json:"mode,omitempty"`
	// Server is the API server's URL, for mode Direct.
	// +kubebuilder:validation:MaxLength=512
	Server string `json:"server,omitempty"`
	// CABundle holds the PEM certificates that verify the API server, for mode Direct.
	CABundle []byte `json:"caBundle,omitempty"`
}

// TaintEffect is what a taint does to placements.
// +kubebuilder:validation:Enum=NoPlacement;Evacuate
type TaintEffect string

// Taint effects.
const (
	TaintNoPlacement TaintEffect = "NoPlacement"
	TaintEvacuate    TaintEffect = "Evacuate"
)

// ClusterTaint excludes a cluster from placements.
type ClusterTaint struct {
	// Key identifies the taint in the status messages of Placements.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Key string `json:"key"`
	// Effect is NoPlacement to exclude the cluster from new placements, or Evacuate to also delete the objects already
	// placed there.
	Effect TaintEffect `json:"effect"`
}

// ClusterStatus is the observed state of a cluster.
type ClusterStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions are Ready, Leased, Observable, Connected, Maintenance, RegionEvacuated and SurvivesRegionLoss.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Vantages shows each hub member's connection to the cluster.
	Vantages []Vantage `json:"vantages,omitempty"`
	// Kubernetes summarizes the cluster's version, nodes and capacity.
	Kubernetes *KubernetesStatus `json:"kubernetes,omitempty"`
	// Capacity says whether the pods that an outage elsewhere would bring fit on the nodes. It is absent if no outage would bring any.
	Capacity *CapacityStatus `json:"capacity,omitempty"`
	// Agent describes the network between this cluster's agent and the agents of
	// other clusters. It is absent while the agent is too old to report it.
	Agent *AgentStatus `json:"agent,omitempty"`
	// RegionRisks lists up to 50 reasons why the condition SurvivesRegionLoss is False.
	RegionRisks []RegionRisk `json:"regionRisks,omitempty"`
	// BuriedRevision is the revision of the latest tombstone that the cluster has applied. The hub never sends the
	// cluster a desired state that is older.
	BuriedRevision int64 `json:"buriedRevision,omitempty"`
}

// AgentStatus describes the network between agents, on which primaries depend while the hub is down.
type AgentStatus struct {
	// Addresses are the HOST:PORT candidates that the agent found for itself, from its
	// Service and the cluster's nodes. spec.agentAddress overrides them.
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=260
	// +listType=atomic
	Addresses []string `json:"addresses,omitempty"`
	// Peers are the results of this agent's probes of the clusters that share a Dataset with it.
	// +kubebuilder:validation:MaxItems=1024
	// +listType=map
	// +listMapKey=cluster
	Peers []AgentPeer `json:"peers,omitempty"`
	// Features lists the optional capabilities of the agent's version, such as PodUpdates.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Features []string `json:"features,omitempty"`
}

// AgentPeer is the result of a mutually authenticated probe of another cluster's agent.
type AgentPeer struct {
	// Cluster is the cluster whose agent was probed.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Error says why the probe fails. It is empty while the probe succeeds.
	// +kubebuilder:validation:MaxLength=256
	Error string `json:"error,omitempty"`
}

// ConditionSurvivesHubOutage is True if an Application's primaries would keep accepting
// writes while all hub members are down. It is absent if no guard runs a primary of the Application.
const ConditionSurvivesHubOutage = "SurvivesHubOutage"

// AgentAddresses returns the addresses at which other agents try to reach the cluster's agent.
func (c *Cluster) AgentAddresses() []string {
	switch {
	case c.Spec.AgentAddress != "":
		return []string{c.Spec.AgentAddress}
	case c.Status.Agent != nil:
		return c.Status.Agent.Addresses
	}
	return nil
}

// Vantage is one hub member's view of a cluster's liveness.
type Vantage struct {
	// Member is the hub member's name.
	Member string `json:"member"`
	// Center is where the hub member runs.
	Center string `json:"center"`
	// LastHeard is the time of the last heartbeat. It is informational, because the hub decides by monotonic time.
	LastHeard metav1.MicroTime `json:"lastHeard,omitempty"`
	// Connected is true while the hub member receives heartbeats from the cluster's agent.
	Connected bool `json:"connected,omitempty"`
}

// KubernetesStatus summarizes a cluster's version, nodes and capacity.
type KubernetesStatus struct {
	// Version is the Kubernetes version of the cluster's API server.
	Version string `json:"version,omitempty"`
	// Nodes counts the cluster's nodes.
	Nodes int32 `json:"nodes"`
	// ReadyNodes counts the nodes that are Ready.
	ReadyNodes int32 `json:"readyNodes"`
	// Allocatable is the total CPU and memory that the nodes offer to pods.
	Allocatable Resources `json:"allocatable,omitempty"`
	// Requested is the total CPU and memory that pods request.
	Requested Resources `json:"requested,omitempty"`
	// StorageClasses lists the cluster's storage classes.
	StorageClasses []string `json:"storageClasses,omitempty"`
	// CustomKinds lists the custom resource kinds that the cluster serves, as KIND.GROUP.
	CustomKinds []string `json:"customKinds,omitempty"`
	// MissingImages lists the images that pods fail to pull.
	MissingImages []string `json:"missingImages,omitempty"`
	// Crowded lists the namespaces with pods that cannot be scheduled for lack of capacity.
	Crowded []string `json:"crowded,omitempty"`
}

// IsCustomGroup is false for the API groups of Kubernetes itself.
func IsCustomGroup(group string) bool {
	return strings.Contains(group, ".") && !strings.HasSuffix(group, ".k8s.io")
}

// Resources is an amount of cpu and memory.
type Resources struct {
	// CPU is a number of processors, such as 500m.
	CPU resource.Quantity `json:"cpu,omitempty"`
	// Memory is a number of bytes, such as 2Gi.
	Memory resource.Quantity `json:"memory,omitempty"`
}

// HasJoined is false for a registered cluster that has never connected to a hub member. Such a cluster is never
// considered lost.
func (c *Cluster) HasJoined() bool {
	return c.Status.Kubernetes != nil || slices.ContainsFunc(c.Status.Vantages, func(v Vantage) bool { return !v.LastHeard.IsZero() })
}
