// Package podupdate moves the pods of a Deployment or StatefulSet to another pod template without losing requests.
// The applier hands a workload over with Submit. Until the update has finished, only this package writes that
// workload, and it needs no hub. member-agent/DESIGN.md describes the steps.
package podupdate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/portcheck"
	"tripod.dev/tripod/member-agent/internal/release/split"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// labelVersion is a hash of the pod template that a pod ran during its last pod update.
	labelVersion = "tripod.dev/version"
	// annotationReplaced lists the containers of a pod that an in-place update replaces.
	annotationReplaced = "tripod.dev/replaced-containers"
)

const (
	kindDeployment  = "Deployment"
	kindStatefulSet = "StatefulSet"
)

// Key identifies a workload of the API group apps.
type Key struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

func (k Key) String() string { return k.Kind + " " + k.Namespace + "/" + k.Name }

// Config of a Controller. All fields are required. The Controller holds no lock when it calls the functions.
type Config struct {
	Client kubernetes.Interface
	// Namespace is the agent's own.
	Namespace string
	// Apply writes a manifest in the same way as the applier.
	Apply func(ctx context.Context, manifest *unstructured.Unstructured, dryRun bool) (*unstructured.Unstructured, error)
	// Routes returns the status of the Split with an ID on a Service. Call Recheck when the answer may have changed.
	Routes func(namespace, service, id string) split.Status
	// Withdrawn reports that the hub is known not to place a workload. Call Recheck when the answer may have changed.
	Withdrawn func(Key) bool
	// Changed is called when Submit would return another Result.
	Changed func(Key)
	Log     *slog.Logger
}

// Request is the desired state of a workload. The caller must not modify it after Submit.
type Request struct {
	Manifest *unstructured.Unstructured
	// Update may be nil. An update in progress then drops its candidate and keeps its policy.
	Update *agentv1.PodUpdate
	// MissingDependency names an object that must be applied before pods start.
	MissingDependency string
	// Ports are those on which a new pod must accept connections before it receives requests.
	Ports []portcheck.Port
}

// Result is the progress toward a Request.
type Result struct {
	// Message is empty if the workload is healthy. Stuck means that its cause needs a user's action.
	Message string
	Stuck   bool
	Status  *agentv1.PodUpdateStatus
	// UnreadyPods means that the pods' own status may explain the delay.
	UnreadyPods bool
}

// desired is the stored form of a Request.
type desired struct {
	Manifest  *unstructured.Unstructured `json:"manifest"`
	Policy    v1alpha1.PodUpdatePolicy   `json:"policy"`
	Share     v1alpha1.CandidateRevision `json:"share"`
	Candidate map[string]any             `json:"candidate,omitempty"`
	Ports     []portcheck.Port           `json:"ports,omitempty"`
}

func (r *Request) decode(policy v1alpha1.PodUpdatePolicy) (desired, error) {
	if r.Update == nil {
		return desired{Manifest: r.Manifest, Policy: policy}, nil
	}
	d := desired{Manifest: r.Manifest, Ports: r.Ports}
	err := json.Unmarshal(r.Update.GetPolicy(), &d.Policy)
	if len(r.Update.GetCandidate()) > 0 {
		err = errors.Join(err, json.Unmarshal(r.Update.GetCandidate(), &d.Share), json.Unmarshal(r.Update.GetCandidateTemplate(), &d.Candidate))
	}
	if err != nil {
		return d, fmt.Errorf("cannot decode the pod update from the hub: %w", err)
	}
	return d, nil
}

// template is a pod template with the cluster's defaults. The zero value means that there is none.
type template struct {
	// Source is a hash of the template in the manifest.
	Source  string                 `json:"source"`
	Version string                 `json:"version"`
	Spec    corev1.PodTemplateSpec `json:"spec"`
}
