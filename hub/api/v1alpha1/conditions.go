package v1alpha1

// Condition types. Each has status True, False or Unknown, a reason in
// CamelCase and a message that names the object and the remedy.
const (
	// Cluster.
	ConditionReady      = "Ready"      // its API server and nodes serve
	ConditionLeased     = "Leased"     // it holds a lease now, by the leader's clock
	ConditionObservable = "Observable" // its agent can observe what it reports
	ConditionConnected  = "Connected"  // every member of the hub hears it

	// Placement.
	ConditionScheduled = "Scheduled"
	ConditionApplied   = "Applied"
	ConditionHealthy   = "Healthy"
	ConditionConflict  = "Conflict" // an older placement selects some of its templates
	// NamesTaken: clusters have objects of these names that are not Tripod's.
	ConditionNamesTaken = "NamesTaken"
	// LeftBehind: objects that are no longer placed stayed in clusters.
	ConditionLeftBehind = "LeftBehind"

	// Dataset and Application. A Placement is Available while each of its workloads has a ready pod.
	ConditionAvailable = "Available" // clients can use it
	ConditionProtected = "Protected" // the sync set or the replicas are as declared
	// ConditionWritesWait, of a Dataset: no write is acknowledged before the sync set has it.
	ConditionWritesWait = "WritesWait"
	// ConditionUpToDate is False while a copy is made, catches up or awaits a planned
	// restart. It is absent otherwise.
	ConditionUpToDate = "UpToDate"
	// ConditionObjectivesMet compares an Application's objectives with its copies and its last
	// move. It is absent without objectives.
	ConditionObjectivesMet = "ObjectivesMet"
)

// Labels and annotations.
const (
	// AnnotationCluster names the cluster an object of the view came from.
	AnnotationCluster = "tripod.dev/cluster"
	// LabelManagedBy marks an object in a cluster that is Tripod's: ManagedByTripod or
	// ManagedByAdopted.
	LabelManagedBy = "tripod.dev/managed-by"
	// AnnotationRevision is the hub revision an applied object was rendered from.
	AnnotationRevision = "tripod.dev/revision"
	// AnnotationTemplateUID and AnnotationTemplateVersion name the template that an applied
	// object was rendered from, and its resource version in the hub.
	AnnotationTemplateUID     = "tripod.dev/template-uid"
	AnnotationTemplateVersion = "tripod.dev/template-version"
	// AnnotationRunsOnce, set to "true" on a template of a custom kind, has its object made once in
	// each cluster, as a Job's is, and not again when it has gone.
	AnnotationRunsOnce = "tripod.dev/runs-once"
	// AnnotationIncarnation is the hub incarnation an applied object came from.
	AnnotationIncarnation = "tripod.dev/incarnation"
	// AnnotationRetire, set to "true" on a Dataset, allows deletions that stop its database.
	AnnotationRetire = "tripod.dev/retire"
	// FieldManager is the server-side-apply manager of every applier.
	FieldManager = "tripod"
	// NamespaceSystem holds what Tripod makes for itself: tombstones, in the hub;
	// the agent, in a cluster.
	NamespaceSystem = "tripod-system"
	// FinalizerPlaced holds a Placement until its tombstones are committed.
	FinalizerPlaced = "tripod.dev/placed"
)
