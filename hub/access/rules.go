// Package access implements the rules of docs/permissions.md that RBAC cannot express. The hub acts in clusters
// with its agents' permissions, so it admits an object that makes it act only if the author has the
// permissions for every consequence.
//
// Each rule is written once, and reports to a check. Admission checks a request for its user. The review
// checks each stored object for everybody who may change it.
package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/dynamic"
	rbacinformers "k8s.io/client-go/informers/rbac/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/reach"
	"tripod.dev/tripod/placement"
)

// Server is the member's API server.
type Server interface {
	// Enforced is false while the rules only warn.
	Enforced() bool
	// RBAC authorizes by roles and bindings alone. EnforcedRBAC authorizes as RBAC will once the rules are
	// enforced.
	RBAC() authorizer.Authorizer
	EnforcedRBAC() authorizer.Authorizer
	// Rights returns the roles and bindings.
	Rights() rbacinformers.Interface
	// ValidateByPolicies calls the validating policies and webhooks that users have installed.
	ValidateByPolicies(ctx context.Context, a admission.Attributes) error
}

// Catalog is the member's cache of placement's inputs.
type Catalog interface {
	WaitSynced(ctx context.Context) error
	Clusters() []*v1alpha1.Cluster
	Namespace(name string) *corev1.Namespace
	PlacementsIn(namespace string) []*v1alpha1.Placement
	Resource(kind schema.GroupVersionKind) (placement.Resource, bool, error)
}

// Config configures Rules. Every field except CanStage, SupportsOrders, SupportsApprovals, SupportsArchiving and Namespaces is required.
type Config struct {
	Server  Server
	Catalog Catalog
	// Places reports whether a placement's decision covers a template.
	Places func(*v1alpha1.Placement, v1alpha1.TemplateReference) bool
	// Placed returns a copy of the templates that a placement's decision covers.
	Placed func(*v1alpha1.Placement) []v1alpha1.PlacedTemplate
	// Client reads the hub's current state, and creates Events, with full permissions.
	Client dynamic.Interface
	// NamespaceLabels returns the labels of a cluster's namespace, and false if it is unknown.
	NamespaceLabels func(cluster, namespace string) (map[string]string, bool)
	// CanStage reports whether every hub member supports staged placements. The default is true.
	CanStage func() bool
	// SupportsOrders reports whether every hub member supports release orders. The default is true.
	SupportsOrders func() bool
	// SupportsApprovals reports whether every hub member enforces required approvals. The default is true.
	SupportsApprovals func() bool
	// SupportsArchiving reports whether every hub member supports continuous archiving. The default is true.
	SupportsArchiving func() bool
	// Namespaces lists the namespaces of the Catalog. Without it, the rules list them with the Client.
	Namespaces func() []*corev1.Namespace
	// Reach limits the addresses of steps.
	Reach reach.Limits
	// EvidenceKey is the ConfigMap of tripod-system that verifies evidence, and EvidenceOf names
	// the run whose evidence another one holds.
	EvidenceKey string
	EvidenceOf  func(configMap string) (run string, ok bool)
	Registerer  prometheus.Registerer
}

// Rules are safe for concurrent use.
type Rules struct {
	cfg      Config
	refusals *prometheus.CounterVec
	bypassed *prometheus.GaugeVec
}

// New returns Rules. It starts no goroutine.
func New(cfg Config) (*Rules, error) {
	r := &Rules{cfg: cfg, refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "tripod_access_refusals_total",
		Help: "Number of API writes that the hub's access rules rejected, or would have rejected if they were enforced.",
	}, []string{"resource", "enforced"})}
	r.bypassed = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "tripod_approvals_bypassed_timestamp_seconds",
		Help: "Unix time at which a user last used break-glass on this hub member to bypass the approvals that a namespace requires.",
	}, []string{"namespace", "user"})
	if err := errors.Join(cfg.Registerer.Register(r.refusals), cfg.Registerer.Register(r.bypassed)); err != nil {
		return nil, fmt.Errorf("cannot register the metrics of access: %w", err)
	}
	return r, nil
}

// Lent reports whether a cluster has lent its namespace to the hub's namespace of that name.
func (r *Rules) Lent(cluster, namespace string) bool {
	there, _ := r.cfg.NamespaceLabels(cluster, namespace)
	ours := r.cfg.Catalog.Namespace(namespace)
	return ours != nil && v1alpha1.HubNamespace{Name: namespace, UID: ours.UID}.Has(there)
}

// notLent returns why the hub may not use a cluster's namespace. It is empty if the hub may, or if the
// agent will create the namespace.
func (r *Rules) notLent(cluster string, namespace *corev1.Namespace) string {
	there, exists := r.cfg.NamespaceLabels(cluster, namespace.Name)
	if ours := (v1alpha1.HubNamespace{Name: namespace.Name, UID: namespace.UID}); exists && !ours.Has(there) {
		return fmt.Sprintf("in cluster %s, %s", cluster, ours.Refusal(there))
	}
	return ""
}
