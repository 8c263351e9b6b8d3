// Package split is the contract between pod updates and the router. A pod update publishes a Split on an
// application's Service, and the router reports whether the gateways have applied it.
//
// A pool is a set of pods with a common label. The router creates a Service for each pool that a Split names.
package split

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
)

const (
	// LabelServing is true on a pod that may receive requests. During a pod update, the workload's Services select this label.
	LabelServing = ownership.LabelServing
	// LabelPodUpdate on a Service identifies the pod update that has changed the Service's selector.
	LabelPodUpdate = "tripod.dev/pod-update"
	// LabelPool on a temporary Service names the pool of pods that the Service selects during a pod update.
	LabelPool = "tripod.dev/pool"
	// LabelPrefixPool is followed by the name of a pool to which a pod belongs during a pod update.
	LabelPrefixPool = ownership.LabelPrefixPool
	// AnnotationSplit on a Service lists the pools of pods to which gateways send its requests during a pod update.
	AnnotationSplit = "tripod.dev/traffic-split"
	// AnnotationCopyOf on a Service of the traffic drivers Gateway and Istio names the application's Service whose selector it copies.
	AnnotationCopyOf = "tripod.dev/copy-of-service"
)

// The name of a pool starts with its role. Names are never reused.
const (
	MainPrefix   = "main-"
	CanaryPrefix = "canary-"
)

// Split says where gateways send the requests for a Service. The zero value sends all of them to that Service.
type Split struct {
	// Main is the pool that replaces the Service, if any.
	Main string `json:"main,omitempty"`
	// Canary is the pool that receives the requests with Header, and Percent of the others.
	Canary  string                `json:"canary,omitempty"`
	Percent int                   `json:"percent,omitempty"`
	Header  v1alpha1.CanaryHeader `json:"header,omitzero"`
	// Preload is a pool that gateways load before it receives requests.
	Preload string `json:"preload,omitempty"`
}

// Pools returns the pools that the Split names.
func (s Split) Pools() []string {
	return slices.DeleteFunc([]string{s.Main, s.Canary, s.Preload}, func(pool string) bool { return pool == "" })
}

// Published is the value of AnnotationSplit. Every change has a new ID, so an earlier proof never counts for it.
type Published struct {
	ID string `json:"id"`
	Split
	// Resync changes to make Kubernetes update the Service's EndpointSlices. It does not affect routes.
	Resync int `json:"resync,omitempty"`
}

// Encode returns the annotation's value.
func (p Published) Encode() string {
	data, _ := json.Marshal(p) // The type has no field that can fail.
	return string(data)
}

// Status describes the routes to one Service, for one published Split.
type Status struct {
	// Routed is false if no gateway pod sends requests to the Service.
	Routed bool
	// Proven means that every gateway pod has applied the Split, and Preloaded that its Preload may receive requests.
	Proven, Preloaded bool
	// Message may explain a delay.
	Message string
}

// And combines the statuses of two routes.
func (s Status) And(other Status) Status {
	switch {
	case !s.Routed:
		return other
	case !other.Routed:
		return s
	}
	return Status{Routed: true, Proven: s.Proven && other.Proven, Preloaded: s.Preloaded && other.Preloaded, Message: max(s.Message, other.Message)}
}

var (
	poolName = regexp.MustCompile(`^(main|canary)-[-a-z0-9]{0,40}[a-z0-9]$`)
	// These are the limits of v1alpha1.CanaryHeader. Some gateways insert both strings into expressions.
	headerName  = regexp.MustCompile(`^[-A-Za-z0-9_.]{1,128}$`)
	headerValue = regexp.MustCompile(`^[-A-Za-z0-9_.:/@+=]{1,256}$`)
)

// Read returns the Split of a Service. It returns the zero value with an error, and outside of a pod update.
func Read(service *corev1.Service) (p Published, _ error) {
	text := service.Annotations[AnnotationSplit]
	if text == "" || service.Spec.Selector[LabelServing] == "" {
		return p, nil
	}
	if json.Unmarshal([]byte(text), &p) != nil || !p.valid() {
		return Published{}, fmt.Errorf("the annotation %s of Service %s/%s is invalid. Remove it", AnnotationSplit, service.Namespace, service.Name)
	}
	return p, nil
}

func (s Split) valid() bool {
	hasHeader := s.Header != v1alpha1.CanaryHeader{}
	switch {
	case s.Percent < 0, s.Percent > 100, s.Canary == "" && (s.Percent > 0 || hasHeader):
		return false
	case hasHeader && (!headerName.MatchString(s.Header.Name) || !headerValue.MatchString(s.Header.Value)):
		return false
	}
	return !slices.ContainsFunc(s.Pools(), func(pool string) bool { return !poolName.MatchString(pool) })
}

// IsCanary reports whether a pool holds canary pods.
func IsCanary(pool string) bool { return strings.HasPrefix(pool, CanaryPrefix) }

// Selector narrows the selector of an application's Service to a pool. Canary pods do not need LabelServing.
func Selector(service *corev1.Service, pool string) map[string]string {
	selector := maps.Clone(service.Spec.Selector)
	if IsCanary(pool) {
		delete(selector, LabelServing)
	}
	selector[LabelPrefixPool+pool] = "true"
	return selector
}
