package hub

import (
	"context"
	"fmt"
	"net/http"

	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/access"
	"tripod.dev/tripod/hub/internal/fleetquota"
)

// openRules makes the rules of docs/permissions.md. The API server asks them from its first request on.
func (m *Member) openRules(context.Context) error {
	api, err := dynamic.NewForConfig(m.apiserver.Loopback())
	if err != nil {
		return fmt.Errorf("cannot create the client for the access rules: %w", err)
	}
	m.rules, err = access.New(access.Config{
		Server: m.apiserver.Access(), Catalog: m.services.catalog, Places: m.services.catalog.Places, Client: api, NamespaceLabels: m.senses.view.NamespaceLabels,
		Reach: m.limits, EvidenceKey: evidence.KeyConfigMap, EvidenceOf: evidence.RunOf, Registerer: m.metrics,
		Placed: m.services.catalog.Placed, CanStage: m.canStage, SupportsOrders: m.supportsOrders, SupportsApprovals: m.supportsApprovals,
		Namespaces: m.services.catalog.Namespaces, SupportsArchiving: m.supportsArchiving,
	})
	return err
}

// rulesWithQuota checks FleetQuotas after the access rules, so that an unauthorized write reserves no quota.
type rulesWithQuota struct {
	*access.Rules
	member *Member
}

// Validate implements apiserver.Rules.
func (r rulesWithQuota) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if err := r.Rules.Validate(ctx, a, o); err != nil {
		return err
	}
	// The cache saves a quorum read in namespaces without a quota. As in Kubernetes, a new quota applies once it is cached.
	if !r.member.services.catalog.MayHaveFleetQuota(a.GetNamespace()) {
		return nil
	}
	return fleetquota.Validate(ctx, r.member.componentMember(), a, o)
}

// serveRules adds the routes below /access, and the console's reads.
func (m *Member) serveRules(next http.Handler) http.Handler {
	next = m.console.Reads(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !m.rules.Serve(w, r) && !m.explainPlacement(w, r) && !m.terminals.Serve(w, r) {
			next.ServeHTTP(w, r)
		}
	})
}
