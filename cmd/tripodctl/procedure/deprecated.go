// Package procedure keeps released names compiling.
//
// Deprecated: the code is part of tripodctl's implementation. Run tripodctl instead.
package procedure

import (
	"context"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	moved "tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
)

// These types are aliases.
type (
	Steps = moved.Steps
)

// Await forwards to the implementation.
func Await(ctx context.Context, what string, met func() (bool, error)) error {
	return moved.Await(ctx, what, met)
}

// AwaitObject forwards to the implementation.
func AwaitObject(ctx context.Context, api client.Client, object client.Object, what string, met func() bool) error {
	return moved.AwaitObject(ctx, api, object, what, met)
}

// DeleteAndAwait forwards to the implementation.
func DeleteAndAwait[T client.Object](ctx context.Context, api client.Client, objects ...T) error {
	return moved.DeleteAndAwait(ctx, api, objects...)
}

// Edit forwards to the implementation.
func Edit(ctx context.Context, api client.Client, object client.Object, change func() error) error {
	return moved.Edit(ctx, api, object, change)
}

// Exec forwards to the implementation.
func Exec(ctx context.Context, hub *rest.Config, cluster string, pod client.ObjectKey, container string, command []string) ([]byte, error) {
	return moved.Exec(ctx, hub, cluster, pod, container, command)
}

// Gateway forwards to the implementation.
func Gateway(hub *rest.Config, cluster string) *rest.Config {
	return moved.Gateway(hub, cluster)
}

// NewClient forwards to the implementation.
func NewClient(config *rest.Config) (client.Client, error) {
	return moved.NewClient(config)
}
