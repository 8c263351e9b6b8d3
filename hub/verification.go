package hub

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	failovercontroller "tripod.dev/tripod/failover/controller"
	"tripod.dev/tripod/hub/internal/verification"
)

// verifyReplicas is the leader's work that compares replicas with their primaries.
func (m *Member) verifyReplicas(ctx context.Context) error {
	api, err := client.New(m.apiserver.Loopback(), client.Options{Scheme: failovercontroller.Scheme()})
	if err != nil {
		return fmt.Errorf("create the client for verifications: %w", err)
	}
	return verification.Config{Hub: api, Feed: m.apiserver.Feeds().Of, Direct: m.sessions.Direct,
		Incarnation: m.store.Incarnation, Term: m.currentTerm, Log: m.logger}.Run(ctx)
}
