// Package record defines the ConfigMaps through which the hub and an agent exchange isolation policies and isolations.
// They are stored in the member cluster, so the agent can act and restart while the hub is unreachable.
package record

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// AgentFeature in a Cluster's status.agent.features means that the agent reads these ConfigMaps.
	AgentFeature = "Isolation"
	// LabelType marks the ConfigMaps. Its value is "policy" or "record".
	LabelType = "tripod.dev/isolation"
	// LabelIsolated marks an isolated pod or node, and such a pod's NetworkPolicy and Secret. Its value is the record's ID.
	LabelIsolated = "tripod.dev/isolated"
	// AnnotationWasCordoned is "true" on a node that somebody else had cordoned. That cordon outlasts the isolation.
	AnnotationWasCordoned = "tripod.dev/cordoned-before-isolation"
	// ReasonNoLongerWithheld ends an isolation in the phase Withheld.
	ReasonNoLongerWithheld = "NoLongerWithheld"
	// RequestTimeout keeps a user's request from being carried out long after the user has given up.
	RequestTimeout = 5 * time.Minute

	dataKey = "state.json"
)

// Supported reports whether a cluster's agent can isolate.
func Supported(cluster *v1alpha1.Cluster) bool {
	return cluster.Status.Agent != nil && slices.Contains(cluster.Status.Agent.Features, AgentFeature)
}

// StaysCordoned reports whether an isolated node keeps its cordon after its release.
func StaysCordoned(node *corev1.Node) bool {
	return node.Spec.Unschedulable && node.Annotations[AnnotationWasCordoned] == "true"
}

// Policy is an Application's policy for pods, or the Cluster's policy for nodes. Only the hub writes it.
type Policy struct {
	stored
	Namespace    string                        `json:"namespace"`
	NamespaceUID types.UID                     `json:"namespaceUID"`
	Application  string                        `json:"application,omitempty"`
	Pods         *v1alpha1.IsolationPolicy     `json:"pods,omitempty"`
	Nodes        *v1alpha1.NodeIsolationPolicy `json:"nodes,omitempty"`
}

// ConfigMapName identifies the policy within a cluster.
func (p *Policy) ConfigMapName() string {
	sum := sha256.Sum256([]byte(p.Namespace + "/" + p.Application))
	return fmt.Sprintf("tripod-isolation-policy-%x", sum[:16])
}

func (*Policy) label() string { return "policy" }

// Record is one isolation. The hub creates it for a user's request, and the agent for a decision of its own.
// Afterwards the hub writes only Spec.State and Reported.
type Record struct {
	stored
	ID           string                   `json:"id"`
	Namespace    string                   `json:"namespace"`
	NamespaceUID types.UID                `json:"namespaceUID"`
	CreatedAt    time.Time                `json:"createdAt"`
	Spec         v1alpha1.IsolationSpec   `json:"spec"`
	Status       v1alpha1.IsolationStatus `json:"status"`
	// DecidedAt is when the phase became Isolating.
	DecidedAt time.Time `json:"decidedAt,omitzero"`
	TargetUID types.UID `json:"targetUID,omitempty"`
	// Group is the UID of a pod's controller. It is empty for a node.
	Group types.UID                   `json:"group,omitempty"`
	Keep  v1alpha1.IsolationRetention `json:"keep,omitzero"`
	// Reported is true when the hub has stored the final status.
	Reported bool `json:"reported,omitempty"`
}

// ConfigMapName identifies the record within a cluster.
func (r *Record) ConfigMapName() string { return "tripod-isolation-" + r.ID }

func (*Record) label() string { return "record" }

// OutOfService is true from the decision to isolate until the end of the isolation.
func (r *Record) OutOfService() bool {
	return r.Status.Phase == v1alpha1.IsolationIsolating || r.Status.Phase == v1alpha1.IsolationIsolated
}

// Finish sets a final phase.
func Finish(status *v1alpha1.IsolationStatus, phase v1alpha1.IsolationPhase, reason, message string) {
	status.Phase, status.Reason, status.Message = phase, reason, message
	status.EndedAt, status.ExpiresAt, status.Evidence = new(metav1.NowMicro()), nil, ""
}

type stored struct {
	// Version is the ConfigMap's resource version. It is empty until the ConfigMap exists.
	Version string `json:"-"`
}

func (s *stored) version() *string { return &s.Version }

// Object is a *Policy or a *Record.
type Object interface {
	ConfigMapName() string
	label() string
	version() *string
}

// List is a consistent read of all policies or all records.
func List[T any, P interface {
	*T
	Object
}](ctx context.Context, client corev1client.ConfigMapInterface) ([]*T, error) {
	list, err := client.List(ctx, metav1.ListOptions{LabelSelector: LabelType + "=" + P(new(T)).label()})
	if err != nil {
		return nil, fmt.Errorf("cannot list the ConfigMaps with the label %s: %w", LabelType, err)
	}
	var all []*T
	for _, configMap := range list.Items {
		object := new(T)
		if err := json.Unmarshal([]byte(configMap.Data[dataKey]), object); err != nil {
			return nil, fmt.Errorf("cannot decode ConfigMap %s/%s; restore or delete it: %w", configMap.Namespace, configMap.Name, err)
		}
		*P(object).version() = configMap.ResourceVersion
		all = append(all, object)
	}
	return all, nil
}

// Save fails with a Conflict or AlreadyExists error if another writer has changed the object since it was read.
func Save(ctx context.Context, client corev1client.ConfigMapInterface, object Object) error {
	data, err := json.Marshal(object)
	if err != nil {
		return fmt.Errorf("cannot encode ConfigMap %s: %w", object.ConfigMapName(), err)
	}
	configMap := &corev1.ConfigMap{Data: map[string]string{dataKey: string(data)}, ObjectMeta: metav1.ObjectMeta{
		Name: object.ConfigMapName(), ResourceVersion: *object.version(), Labels: map[string]string{LabelType: object.label()},
	}}
	if configMap.ResourceVersion == "" {
		configMap, err = client.Create(ctx, configMap, metav1.CreateOptions{})
	} else {
		configMap, err = client.Update(ctx, configMap, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("cannot write ConfigMap %s: %w", object.ConfigMapName(), err)
	}
	*object.version() = configMap.ResourceVersion
	return nil
}
