package v1alpha1

// Values that the hub adds to templates, so that tools can treat the hub like a cluster. They are not copied to
// clusters.
const (
	// DummyClusterIP is the cluster IP of a placed Service that names none. It leads nowhere (RFC 7600).
	DummyClusterIP = "192.0.0.8"
	// LabelTemplateOnly marks an APIService that names a Service, and so does not act in the hub.
	LabelTemplateOnly = "tripod.dev/template-only"
	// LabelHistory marks a ReplicaSet or ControllerRevision that is a revision of a workload in the
	// hub. Its value is the workload's UID.
	LabelHistory = "tripod.dev/history"
)

// AnnotationTemplateDigest on an object in a cluster names the content of its template. A
// template's resource version also changes with its status; this digest does not.
const AnnotationTemplateDigest = "tripod.dev/template-digest"

// ConditionNotice on a Placement lists objects that were applied but will not work as their author may expect.
const ConditionNotice = "Notice"
