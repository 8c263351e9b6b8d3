package releaseorder

import (
	"encoding/json"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// AnnotationUsableClusters holds the UsableClusters of an order as JSON. Admission sets it once, and users cannot change it.
const AnnotationUsableClusters = "tripod.dev/usable-clusters"

// UsableClusters lists, by namespace, the clusters that the requester could use when the order was created. A list may
// contain v1alpha1.AllClusters.
type UsableClusters map[string][]string

// MayUse reports whether an application's checks and migrations may run in a cluster. A Placement can gain clusters
// after admission has checked the order. Only an order that the hub itself has created lacks the annotation.
func MayUse(o *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication, cluster string) bool {
	text, limited := o.Annotations[AnnotationUsableClusters]
	var usable UsableClusters
	_ = json.Unmarshal([]byte(text), &usable) // An invalid value allows no cluster.
	names := usable[PlacementOf(o, app).Namespace]
	return !limited || slices.Contains(names, cluster) || slices.Contains(names, v1alpha1.AllClusters)
}
