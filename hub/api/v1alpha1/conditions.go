package v1alpha1

// Condition types. Each has the status True, False or Unknown, a CamelCase reason, and a message that names the object
// and how to fix it.
const (
	// ConditionReady is True on a Cluster whose API server and nodes work. Applications, GlobalServices and
	// RecoveryPlans use it too.
	ConditionReady = "Ready"
	// ConditionLeased is True while a Cluster holds a lease, according to the hub leader's clock.
	ConditionLeased = "Leased"
	// ConditionObservable is True while a Cluster's agent can observe the state that it reports.
	ConditionObservable = "Observable"
	// ConditionConnected is True while every hub member receives heartbeats from a Cluster.
	ConditionConnected = "Connected"

	// ConditionScheduled is True when clusters have been selected for a Placement.
	ConditionScheduled = "Scheduled"
	// ConditionApplied is True when a Placement's objects are applied in the selected clusters.
	ConditionApplied = "Applied"
	// ConditionHealthy is True when a Placement's objects are healthy in the selected clusters.
	ConditionHealthy = "Healthy"
	// ConditionConflict is True when an older Placement selects some of the same templates.
	ConditionConflict = "Conflict"
	// ConditionNamesTaken is True when clusters already have objects of the same names that Tripod does not manage.
	ConditionNamesTaken = "NamesTaken"
	// ConditionLeftBehind is True when objects that are no longer placed remain in clusters.
	ConditionLeftBehind = "LeftBehind"

	// ConditionAvailable is True while clients can use a Dataset or an Application. A Placement is Available while each
	// of its workloads has a ready pod. The condition is Unknown if it depends on a cluster that the hub cannot observe.
	ConditionAvailable = "Available"
	// ConditionProtected is True while the sync set or the replicas of a Dataset or an Application match the spec.
	ConditionProtected = "Protected"
	// ConditionWritesWait is True on a Dataset if no write is acknowledged before the sync set has received it.
	ConditionWritesWait = "WritesWait"
	// ConditionUpToDate is False while a replica is being cloned, is catching up or is waiting for a planned restart.
	// It is absent otherwise.
	ConditionUpToDate = "UpToDate"
	// ConditionObjectivesMet compares an Application's objectives with its replicas and its last recovery run. It is
	// absent without objectives.
	ConditionObjectivesMet = "ObjectivesMet"
)

// Labels and annotations.
const (
	// AnnotationCluster names the cluster that an object in the fleet view comes from.
	AnnotationCluster = "tripod.dev/cluster"
	// LabelManagedBy marks an object in a cluster that Tripod manages. Its value is ManagedByTripod or
	// ManagedByAdopted.
	LabelManagedBy = "tripod.dev/managed-by"
	// AnnotationRevision is the hub revision an applied object was rendered from.
	AnnotationRevision = "tripod.dev/revision"
	// AnnotationTemplateUID and AnnotationTemplateVersion name the template that an applied
	// object was rendered from, and its resource version in the hub.
	AnnotationTemplateUID     = "tripod.dev/template-uid"
	AnnotationTemplateVersion = "tripod.dev/template-version"
	// AnnotationRunsOnce with the value "true" on a template of a custom kind makes Tripod create the object once in
	// each cluster, like a Job. The object is not re-created after it is deleted.
	AnnotationRunsOnce = "tripod.dev/runs-once"
	// AnnotationIncarnation is the hub incarnation an applied object came from.
	AnnotationIncarnation = "tripod.dev/incarnation"
	// AnnotationRetire, set to "true" on a Dataset, allows deletions that stop its database.
	AnnotationRetire = "tripod.dev/retire"
	// FieldManager is the server-side-apply manager of every applier.
	FieldManager = "tripod"
	// NamespaceSystem holds Tripod's own objects: tombstones in the hub, and the agent in a cluster.
	NamespaceSystem = "tripod-system"
	// FinalizerPlaced holds a Placement until its tombstones are committed.
	FinalizerPlaced = "tripod.dev/placed"
)
