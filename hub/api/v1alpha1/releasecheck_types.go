package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationQueryNamespaces on a Prometheus Service in a cluster lists, with commas, the other namespaces whose releases
// may query it. The value * allows all namespaces.
const AnnotationQueryNamespaces = "tripod.dev/query-namespaces"

// Decimal is a number in a string, such as "0.01".
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:Pattern=`^-?[0-9]+(\.[0-9]+)?$`
type Decimal string

// ReleaseCheck measures an application's updated pods in each cluster. A failed check rolls the release back, and a
// check without data pauses it.
//
// +kubebuilder:validation:XValidation:rule="[has(self.prometheus), has(self.http), has(self.job)].filter(x, x).size() == 1",message="a check must set exactly one of prometheus, http and job"
// +kubebuilder:validation:XValidation:rule="!has(self.prometheus) || has(self.limits)",message="a Prometheus check requires limits"
// +kubebuilder:validation:XValidation:rule="!has(self.job) || !has(self.limits)",message="a Job check has no value, so remove its limits"
type ReleaseCheck struct {
	// Name identifies the check.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Applications limits the check to these entries of spec.applications.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Applications []string `json:"applications,omitempty"`
	// Stages limits the check to the clusters that one of these stages has updated last.
	// +kubebuilder:validation:MaxItems=33
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Stages []string `json:"stages,omitempty"`
	// Prometheus measures the value of a query.
	Prometheus *PrometheusCheck `json:"prometheus,omitempty"`
	// HTTP measures the share of failed requests, from 0 to 1. Without limits, no request may fail.
	HTTP *HTTPCheck `json:"http,omitempty"`
	// Job runs once for each step and cluster, and passes if it completes. The thresholds do not apply to it.
	Job *ReleaseJob `json:"job,omitempty"`
	// Limits say which values pass.
	Limits *CheckLimits `json:"limits,omitempty"`
	// InitialDelaySeconds is the time between the update of the pods and their first measurement.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	InitialDelaySeconds int32 `json:"initialDelaySeconds,omitempty"`
	// PeriodSeconds is the time between two measurements.
	// +kubebuilder:default=10
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	PeriodSeconds int32 `json:"periodSeconds,omitempty"`
	// SuccessThreshold is the number of consecutive measurements that must pass before a step succeeds.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	SuccessThreshold int32 `json:"successThreshold,omitempty"`
	// FailureThreshold is the number of failed measurements, without a passed one between them, that fail the release.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	FailureThreshold int32 `json:"failureThreshold,omitempty"`
	// NoDataSeconds is how long a canary may receive ordinary requests while this check has no data. The order then
	// rolls back. The default is 300.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=604800
	NoDataSeconds int32 `json:"noDataSeconds,omitempty"`
}

// CheckLimits are inclusive limits for the value of the updated pods. The comparisons use the stable pods of the same
// cluster, or else those of another cluster. They are omitted when no stable pods remain.
// +kubebuilder:validation:MinProperties=1
type CheckLimits struct {
	// Min is the lowest value that passes.
	Min Decimal `json:"min,omitempty"`
	// Max is the highest value that passes.
	Max Decimal `json:"max,omitempty"`
	// MaxAboveStable is the amount by which the value may exceed that of the stable pods.
	MaxAboveStable Decimal `json:"maxAboveStable,omitempty"`
	// MaxRatioToStable is the highest multiple of the stable pods' value that passes, such as "1.2".
	MaxRatioToStable Decimal `json:"maxRatioToStable,omitempty"`
}

// PrometheusCheck queries a server with the Prometheus HTTP API in the measured cluster.
type PrometheusCheck struct {
	// Service is the name of the server's Service.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Service string `json:"service"`
	// Namespace is the Service's namespace. The default is the Placement's namespace. A Service in another namespace
	// must allow the query with the annotation tripod.dev/query-namespaces.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`
	// Port is the Service's HTTP port.
	// +kubebuilder:default=9090
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// Query is PromQL that returns one number. The hub replaces $(namespace), $(cluster) and $(pods), which is a regular
	// expression for the names of the measured pods. An empty result or NaN counts as missing data.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	Query string `json:"query"`
}

// HTTPCheck sends GET requests to the measured pods, through their cluster's API server. A 2xx response is a success.
type HTTPCheck struct {
	// Port is the pods' HTTP port.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// Path is the request's path, without a query.
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/[-A-Za-z0-9_.~/]*$`
	Path string `json:"path,omitempty"`
	// Requests is the number of requests in one measurement. They are spread over the pods.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Requests int32 `json:"requests,omitempty"`
	// TimeoutSeconds limits each request.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=30
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// ReleaseJob is a Job with one container in the Placement's namespace. It does not retry.
type ReleaseJob struct {
	// Image is the container's image.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Image string `json:"image"`
	// Command replaces the image's entrypoint.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	Command []string `json:"command,omitempty"`
	// Args are the command's arguments.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	Args []string `json:"args,omitempty"`
	// Env holds additional environment variables. Anyone who can read the order can see them.
	// +kubebuilder:validation:MaxProperties=64
	Env map[string]string `json:"env,omitempty"`
	// EnvFromSecret names a Secret in the cluster whose keys become environment variables.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	EnvFromSecret string `json:"envFromSecret,omitempty"`
	// ServiceAccountName is the service account of the Job's pod.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
	// Requests are the container's resource requests, which a ResourceQuota may require.
	// +kubebuilder:validation:MaxProperties=8
	Requests map[corev1.ResourceName]resource.Quantity `json:"requests,omitempty"`
	// Limits are the container's resource limits.
	// +kubebuilder:validation:MaxProperties=8
	Limits map[corev1.ResourceName]resource.Quantity `json:"limits,omitempty"`
	// TimeoutSeconds is the time after which the Job is stopped and has failed.
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// MeasurementResult is Passed, Failed or NoData.
type MeasurementResult string

// Values of MeasurementResult.
const (
	MeasurementPassed MeasurementResult = "Passed"
	MeasurementFailed MeasurementResult = "Failed"
	MeasurementNoData MeasurementResult = "NoData"
)

// Measurement is one result of a check.
type Measurement struct {
	// Result is Passed, Failed or NoData.
	Result MeasurementResult `json:"result"`
	// Value is the number that was measured for the updated pods.
	Value string `json:"value,omitempty"`
	// StableValue is the number that was measured for the stable pods, if the check compares them.
	StableValue string `json:"stableValue,omitempty"`
	// Message explains the result.
	Message string `json:"message,omitempty"`
	// At is when the measurement ended.
	At metav1.MicroTime `json:"at"`
}

// ReleaseCheckStatus is the state of one check for one application in one cluster.
type ReleaseCheckStatus struct {
	// Name is the check's name.
	Name string `json:"name"`
	// Application is the name of the measured application.
	Application string `json:"application"`
	// Cluster is the measured cluster.
	Cluster string `json:"cluster"`
	// Step is the step whose result is measured. The counts start again with each step.
	Step string `json:"step"`
	// Successes counts the consecutive passed measurements, up to successThreshold.
	Successes int32 `json:"successes,omitempty"`
	// Failures counts the failed measurements since the last passed one.
	Failures int32 `json:"failures,omitempty"`
	// Last is the latest recorded measurement.
	Last *Measurement `json:"last,omitempty"`
	// NoDataSince is the time of the first of the consecutive measurements without data.
	NoDataSince *metav1.MicroTime `json:"noDataSince,omitempty"`
	// WaivedBy is the user who resumed the release although this check had not passed.
	WaivedBy string `json:"waivedBy,omitempty"`
}
