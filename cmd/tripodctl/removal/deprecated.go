// Package removal keeps released names compiling.
//
// Deprecated: the code is part of tripodctl's implementation. Run tripodctl instead.
package removal

import (
	"context"

	"k8s.io/client-go/rest"

	moved "tripod.dev/tripod/cmd/tripodctl/internal/cli/removal"
)

// These types are aliases.
type (
	Hub   = moved.Hub
	Steps = moved.Steps
)

// Agent forwards to the implementation.
func Agent(ctx context.Context, config *rest.Config, namespace string) (*Steps, error) {
	return moved.Agent(ctx, config, namespace)
}

// NewHub forwards to the implementation.
func NewHub(config *rest.Config) (*Hub, error) {
	return moved.NewHub(config)
}
