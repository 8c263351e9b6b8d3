// Package loopback keeps released names compiling.
//
// Deprecated: the code is part of tripodctl's implementation. Run tripodctl instead.
package loopback

import (
	"context"

	"k8s.io/client-go/rest"

	moved "tripod.dev/tripod/cmd/tripodctl/internal/cli/loopback"
)

// These types are aliases.
type (
	Server = moved.Server
)

// Listen forwards to the implementation.
func Listen(ctx context.Context, config *rest.Config, addresses []string, port int) (*Server, error) {
	return moved.Listen(ctx, config, addresses, port)
}
