package isolation

// Reasons in the status of an Isolation.
const (
	// reasonIsolationRequested means that a user asked for an isolation.
	reasonIsolationRequested = "IsolationRequested"
	// reasonRequestExpired means that a request for an isolation was released, or reached the agent too late.
	reasonRequestExpired = "RequestExpired"
	// reasonNamespaceNotOptedIn means that the cluster's namespace is not opted in to the hub.
	reasonNamespaceNotOptedIn = "NamespaceNotOptedIn"
	// reasonTargetNotFound means that the pod or node to isolate does not exist, is not running, or is already isolated.
	reasonTargetNotFound = "TargetNotFound"
	// reasonRetentionExpired means that an isolated pod was deleted after keep.hours.
	reasonRetentionExpired = "RetentionExpired"
	// reasonRetentionExceeded means that an isolated pod was deleted because of the limit keep.pods.
	reasonRetentionExceeded = "RetentionExceeded"
	// reasonNodeRecovered means that an isolated node is reachable again.
	reasonNodeRecovered = "NodeRecovered"
	// reasonFailed means that the agent could not carry out an isolation in time.
	reasonFailed = "IsolationFailed"
	// reasonReleased means that a user ended an isolation.
	reasonReleased = "ReleasedByUser"
	// reasonDeleted means that an isolated pod or node was deleted.
	reasonDeleted = "TargetDeleted"
)
