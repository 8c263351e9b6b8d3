package inspection

const (
	// reasonPassed means that all inspection probes in a cluster pass.
	reasonPassed = "InspectionPassed"
	// reasonProblem means that an inspection probe in a cluster has failed, has a warning, or could not run.
	reasonProblem = "InspectionProblem"
	// reasonDisabled means that the hub has no InspectionPolicy, or cannot inspect the Application's namespace.
	reasonDisabled = "InspectionDisabled"
	// reasonProberUnavailable means that the hub cannot create or reach a prober pod.
	reasonProberUnavailable = "ProberUnavailable"
	// reasonProberPending means that a prober pod is not running yet.
	reasonProberPending = "ProberPending"
	// reasonClockSkew means that a node's clock differs from the hub leader's by more than the InspectionPolicy allows.
	reasonClockSkew = "NodeClockSkew"
)
