package v1alpha1

import (
	"net/url"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DependencyObservation makes the hub find out what each Application calls. The sessions of protected databases need
// no further settings.
type DependencyObservation struct {
	// Prometheus lists the servers that have telemetry about calls. Each must hold only the data of its own cluster.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Prometheus []DependencySource `json:"prometheus,omitempty"`
}

// DependencyFormat says which program has produced telemetry.
// +kubebuilder:validation:Enum=OpenTelemetry;Istio;Hubble
type DependencyFormat string

// Formats of telemetry.
const (
	FormatOpenTelemetry DependencyFormat = "OpenTelemetry"
	FormatIstio         DependencyFormat = "Istio"
	FormatHubble        DependencyFormat = "Hubble"
)

// DependencySource is the Service of a Prometheus server.
type DependencySource struct {
	// Format is OpenTelemetry, Istio or Hubble.
	Format DependencyFormat `json:"format"`
	// Clusters lists the clusters that have the Service. By default, all do.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Clusters []string `json:"clusters,omitempty"`
	// Namespace is the Service's namespace.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace"`
	// Service is the Service's name.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Service string `json:"service"`
	// Port is the Service's HTTP port.
	// +kubebuilder:default=9090
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
}

// ObservedDependencies says what an application calls, as far as the hub can see.
type ObservedDependencies struct {
	// Calls lists what the application has called within the last 35 days, which include the jobs at the end of a month.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Calls []ObservedCall `json:"calls,omitempty"`
	// Unknown says where the application may make calls that the hub cannot see.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Unknown []string `json:"unknown,omitempty"`
}

// CalleeKind is Application, Unmanaged or External.
type CalleeKind string

// Kinds of callees.
const (
	CalleeApplication CalleeKind = "Application"
	// CalleeUnmanaged is a Service or workload that belongs to no Application.
	CalleeUnmanaged CalleeKind = "Unmanaged"
	CalleeExternal  CalleeKind = "External"
)

// ObservedCall is one dependency.
type ObservedCall struct {
	// Kind is Application, Unmanaged for a Service or workload that belongs to no Application, or External.
	Kind CalleeKind `json:"kind"`
	// Name is NAMESPACE/NAME, or the host name or IP address of an external service.
	Name string `json:"name"`
	// Centers lists the data centers in which an unmanaged callee exists.
	// +listType=set
	Centers []string `json:"centers,omitempty"`
	// LastSeen is the start of the day, in UTC, on which the call was last observed.
	LastSeen metav1.Time `json:"lastSeen"`
}

// Host returns the name under which an ObservedCall lists the dependency. It is empty if the URL is invalid.
func (d ExternalDependency) Host() string {
	u, err := url.Parse(d.URL)
	if err != nil {
		return ""
	}
	return strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
}
