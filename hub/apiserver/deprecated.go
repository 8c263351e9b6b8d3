package apiserver

import (
	"context"

	"tripod.dev/tripod/hub/apiserver/direct"
	"tripod.dev/tripod/hub/apiserver/filters"
)

// These types have moved.
//
// Deprecated: use the names on the right.
type (
	Feeds    = direct.Feeds
	Statuses = direct.Statuses
	Again    = filters.Again
)

// AgainOf has moved.
//
// Deprecated: use filters.AgainOf.
func AgainOf(ctx context.Context) *Again {
	return filters.AgainOf(ctx)
}
