package gateway

// Standing was renamed.
//
// Deprecated: use ApplicationState.
type Standing = ApplicationState
