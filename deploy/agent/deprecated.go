package agent

// DefaultImage was the agent's image before images had versions.
//
// Deprecated: use DefaultRegistry and Params.Version.
const DefaultImage = "tripod.dev/agent:dev"
