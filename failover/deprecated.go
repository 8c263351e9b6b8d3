package failover

// The engine no longer sets these reasons.
//
// Deprecated: a plan's Ready condition and its preflight checks report these problems.
const (
	ReasonCycle       = "DependencyCycle"
	ReasonNotRun      = "NotRunning"
	ReasonUnsupported = "Unsupported"
	ReasonWaveOrder   = "WaveOrder"
)
