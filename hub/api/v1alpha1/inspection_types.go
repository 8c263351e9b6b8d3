package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// InspectionPolicyName is the name of the only InspectionPolicy.
const InspectionPolicyName = "default"

// InspectionPolicy enables scheduled network probes in every cluster, and limits what Applications may probe. Without
// it, nothing is probed.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Interval",type=integer,JSONPath=`.spec.intervalSeconds`
// +kubebuilder:printcolumn:name="Inspected",type=date,JSONPath=`.status.inspectedAt`
// +kubebuilder:validation:XValidation:rule="self.metadata.name == 'default'",message="a hub has one InspectionPolicy: name it default"
type InspectionPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec sets the schedule, the thresholds and the allowed destinations.
	// +kubebuilder:default={}
	// +optional
	Spec InspectionPolicySpec `json:"spec"`
	// Status has the results of the probes that run on the clusters' nodes.
	Status *InspectionStatus `json:"status,omitempty"`
}

// InspectionPolicyList is a list of InspectionPolicies.
//
// +kubebuilder:object:root=true
type InspectionPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []InspectionPolicy `json:"items"`
}

func init() { register(&InspectionPolicy{}, &InspectionPolicyList{}) }

// InspectionPolicySpec sets the schedule, the thresholds and the allowed destinations.
type InspectionPolicySpec struct {
	// IntervalSeconds is the pause between two rounds of probes.
	// +kubebuilder:default=15
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=86400
	IntervalSeconds int32 `json:"intervalSeconds,omitempty"`
	// Allow lists the destinations that Applications may probe. Every other destination is denied.
	// +kubebuilder:validation:MaxItems=128
	// +listType=atomic
	Allow []InspectionRule `json:"allow,omitempty"`
	// Thresholds say when a successful probe is a warning.
	// +kubebuilder:default={}
	Thresholds InspectionThresholds `json:"thresholds,omitempty"`
	// Dependencies makes the hub observe what each Application calls.
	Dependencies *DependencyObservation `json:"dependencies,omitempty"`
}

// InspectionRule allows the probes that match all of its fields.
type InspectionRule struct {
	// Networks are CIDR ranges. They are compared with the address of each connection, after DNS resolution and after
	// each redirect. A loopback or link-local address matches only a range that contains no other kind of address.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=43
	// +kubebuilder:validation:items:Format=cidr
	// +listType=set
	Networks []string `json:"networks"`
	// Ports limits the rule to these TCP ports.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	// +listType=set
	Ports []int32 `json:"ports,omitempty"`
	// Namespaces limits the rule to the Applications in these namespaces.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Namespaces []string `json:"namespaces,omitempty"`
}

// InspectionThresholds say when a successful probe is a warning.
type InspectionThresholds struct {
	// LatencyMillis is the longest acceptable time for a TCP handshake or a DNS lookup.
	// +kubebuilder:default=250
	// +kubebuilder:validation:Minimum=1
	LatencyMillis int32 `json:"latencyMillis,omitempty"`
	// LossPercent is the share of lost TCP handshakes at which the warning begins.
	// +kubebuilder:default=20
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	LossPercent int32 `json:"lossPercent,omitempty"`
	// ClockSkewMillis is the largest acceptable difference between the clocks of a node and the hub's leader.
	// +kubebuilder:default=500
	// +kubebuilder:validation:Minimum=1
	ClockSkewMillis int32 `json:"clockSkewMillis,omitempty"`
	// CertificateDays is how long before a certificate's expiry the warning begins. It never begins before the last
	// quarter of the certificate's lifetime.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3650
	CertificateDays int32 `json:"certificateDays,omitempty"`
}

// ApplicationInspection configures the prober pod that runs in the application's namespace in each of its clusters.
type ApplicationInspection struct {
	// Dependencies are the external services that the application needs.
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=name
	Dependencies []ExternalDependency `json:"dependencies,omitempty"`
	// SignIns are database accounts of the application. The prober in each cluster signs in to every replica with them.
	// +kubebuilder:validation:MaxItems=8
	// +listType=map
	// +listMapKey=name
	SignIns []DatabaseSignIn `json:"signIns,omitempty"`
	// Nodes is All to probe from every schedulable node, because egress rules and routes can differ between nodes.
	// With One, the default, a single prober runs in each cluster.
	Nodes InspectedNodes `json:"nodes,omitempty"`
	// PodLabels are added to the prober pod, so that the application's NetworkPolicies and egress gateway apply to it.
	// A pod with such labels never becomes ready, which keeps it out of the application's Services.
	// +kubebuilder:validation:MaxProperties=16
	PodLabels map[string]string `json:"podLabels,omitempty"`
	// ServiceAccountName is the prober pod's service account, which provides its image pull secrets. Its token is not
	// mounted.
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
}

// InspectedNodes is One or All.
// +kubebuilder:validation:Enum=One;All
type InspectedNodes string

// Values of InspectedNodes.
const (
	InspectOneNode  InspectedNodes = "One"
	InspectAllNodes InspectedNodes = "All"
)

// DatabaseSignIn is an account with which an application signs in to PostgreSQL, MySQL or MariaDB.
type DatabaseSignIn struct {
	// Name identifies the sign-in in results and metrics.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Dataset is one of spec.datasets.
	// +kubebuilder:validation:MaxLength=253
	Dataset string `json:"dataset"`
	// Database is the name of the database on that server.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Database string `json:"database"`
	// User is the name of the account.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	User string `json:"user"`
	// PasswordSecret names the Secret that the application's pods use. Each cluster's prober mounts that cluster's copy.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	PasswordSecret string `json:"passwordSecret"`
	// PasswordKey is the key of the password in that Secret.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	PasswordKey string `json:"passwordKey"`
}

// ExternalDependency is a service that an application must reach from every cluster.
type ExternalDependency struct {
	// Name identifies the dependency in results and metrics.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// URL is tcp://HOST:PORT, tls://HOST:PORT, or an http or https URL whose GET must return a status below 400.
	// +kubebuilder:validation:MaxLength=256
	URL string `json:"url"`
	// CABundle holds the PEM certificates that must verify the server. Without it, only the host name and the validity
	// period of the server's certificate are checked.
	// +kubebuilder:validation:MaxLength=8192
	CABundle string `json:"caBundle,omitempty"`
	// Egress checks the source address that the dependency's firewall sees.
	Egress *EgressIdentity `json:"egress,omitempty"`
}

// EgressIdentity checks the source address of connections after NAT.
type EgressIdentity struct {
	// EchoURL is an http or https URL that returns the client's IP address as plain text. It must be reached by the same
	// route as the dependency.
	// +kubebuilder:validation:MaxLength=256
	EchoURL string `json:"echoURL"`
	// Expected lists the CIDR ranges that the dependency's firewall accepts. Without it, the address is only reported.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=43
	// +kubebuilder:validation:items:Format=cidr
	// +listType=set
	Expected []string `json:"expected,omitempty"`
}

// InspectionStatus has the results of one round of probes. The hub stores a round if a result has changed, and otherwise
// every two minutes.
type InspectionStatus struct {
	// SpecDigest identifies the settings with which the probes ran.
	SpecDigest string `json:"specDigest,omitempty"`
	// InspectedAt is when the round ended.
	InspectedAt metav1.Time `json:"inspectedAt"`
	// ExpiresAt is when the results become stale. Stale results count as Unknown.
	ExpiresAt metav1.Time `json:"expiresAt"`
	// Results has an entry for each probe in each cluster.
	// +listType=atomic
	Results []InspectionResult `json:"results,omitempty"`
}

// InspectionProbe is a type of probe.
type InspectionProbe string

// Types of probes.
const (
	InspectProber      InspectionProbe = "Prober"
	InspectPod         InspectionProbe = "Pod"
	InspectService     InspectionProbe = "Service"
	InspectDNS         InspectionProbe = "DNS"
	InspectAPIServer   InspectionProbe = "APIServer"
	InspectClock       InspectionProbe = "Clock"
	InspectLink        InspectionProbe = "Link"
	InspectNodes       InspectionProbe = "Nodes"
	InspectGateway     InspectionProbe = "Gateway"
	InspectReplication InspectionProbe = "Replication"
	InspectDependency  InspectionProbe = "Dependency"
	InspectEgress      InspectionProbe = "Egress"
	InspectSignIn      InspectionProbe = "SignIn"
)

// InspectionState is Passed, Warning, Unknown or Failed.
type InspectionState string

// States of a result, from best to worst.
const (
	InspectionPassed  InspectionState = "Passed"
	InspectionWarning InspectionState = "Warning"
	InspectionUnknown InspectionState = "Unknown"
	InspectionFailed  InspectionState = "Failed"
)

// InspectionResult is the result of one probe in one cluster. For a probe that runs on every node, it is the worst one.
type InspectionResult struct {
	// Cluster is where the probe ran.
	Cluster string `json:"cluster"`
	// Probe is Prober, Pod, Service, DNS, APIServer, Clock, Link, Nodes, Gateway, Replication, Dependency, Egress or SignIn.
	Probe InspectionProbe `json:"probe"`
	// Name distinguishes the probes of one type.
	Name string `json:"name,omitempty"`
	// State is Passed, Warning, Failed, or Unknown if the probe could not run.
	State InspectionState `json:"state"`
	// Reason is a CamelCase identifier that explains a state other than Passed.
	Reason string `json:"reason,omitempty"`
	// Message says what is wrong and how to fix it.
	Message string `json:"message,omitempty"`
	// LatencyMicros is the median duration of the TCP handshakes, or the duration of the DNS lookup.
	LatencyMicros int64 `json:"latencyMicros,omitempty"`
	// LossPercent is the share of TCP handshakes that were lost. Only Pod, Service and Link measure it.
	LossPercent *int32 `json:"lossPercent,omitempty"`
	// ClockSkewMillis is the least amount by which the node's clock is ahead of the hub leader's, or behind if negative.
	ClockSkewMillis *int64 `json:"clockSkewMillis,omitempty"`
	// CertificateExpiresAt is when the server's certificate expires.
	CertificateExpiresAt *metav1.Time `json:"certificateExpiresAt,omitempty"`
	// SourceAddress is the IP address that the echo service saw.
	SourceAddress string `json:"sourceAddress,omitempty"`
}
