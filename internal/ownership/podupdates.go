package ownership

const (
	// PodUpdateManager is the field manager of the agent's temporary changes during a pod update.
	PodUpdateManager = "tripod-pod-update"
	// LabelTemporary marks an object that a pod update has created or scaled, and that restores skip. Its value is the workload's UID.
	LabelTemporary = "tripod.dev/temporary"
	// LabelServing is true on a pod that may receive requests. During a pod update, the workload's Services select this label.
	LabelServing = "tripod.dev/serving"
	// LabelIdle is true on a ready pod that a pod update keeps out of the Services. Disruption budgets do not count such a pod.
	LabelIdle = "tripod.dev/idle"
	// LabelPrefixPool is followed by the name of a pool to which a pod belongs during a pod update.
	LabelPrefixPool = "pool.tripod.dev/"
	// DrainingCost is the pod deletion cost that marks a draining pod.
	DrainingCost = "-2147483648"
	// PodUpdateComponent is the label app.kubernetes.io/component of the Secrets that store pod updates under PodUpdateKey.
	PodUpdateComponent = "pod-update"
	// PodUpdateKey is the key of a pod update's JSON in its Secret.
	PodUpdateKey = "update.json"
)
