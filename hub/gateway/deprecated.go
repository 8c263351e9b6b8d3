package gateway

import "tripod.dev/tripod/hub/reach"

// Standing was renamed.
//
// Deprecated: use ApplicationState.
type Standing = ApplicationState

// Reach has moved.
//
// Deprecated: use reach.Limits.
type Reach = reach.Limits
