package ownership

// Annotations of a StatefulSet that `tripodctl protect` has taken over. The agent's admission policies also use the first one.
const (
	// AnnotationFormerContainer holds, on a StatefulSet that was taken over, what the guard has replaced in the database's container.
	AnnotationFormerContainer = "tripod.dev/former-container"
	// AnnotationOriginalStatefulSet holds the whole original of a StatefulSet that was taken over, for rollbacks and redeployments.
	AnnotationOriginalStatefulSet = "tripod.dev/original-statefulset"
)
