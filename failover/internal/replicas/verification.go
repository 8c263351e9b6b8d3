package replicas

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// contentDifference returns the committed result of a replica that differs from its primary, or nil.
func contentDifference(d *v1alpha1.Dataset, cluster string) *v1alpha1.ReplicaVerification {
	if r := d.Status.Verification.Replica(cluster); r != nil && r.Result == v1alpha1.VerificationDifferent {
		return r
	}
	return nil
}

// Recloning is true from the approval of a replica's re-clone until the new copy is observed.
func Recloning(d *v1alpha1.Dataset, cluster string) bool {
	r := contentDifference(d, cluster)
	return r != nil && r.RecloneApprovedAt != nil
}

// WhyContentsDiffer says why a replica must not be promoted, or is empty. allowed is true if the dataset's
// owner has permitted the promotion anyway.
func WhyContentsDiffer(d *v1alpha1.Dataset, cluster string) (why string, allowed bool) {
	r := contentDifference(d, cluster)
	if r == nil {
		return "", false
	}
	return fmt.Sprintf("the replica in cluster %s differs from the primary of dataset %s (%s)",
		cluster, snapshot.Key(d), r.Summary()), d.Annotations[v1alpha1.AnnotationAllowDifferent] == cluster
}
