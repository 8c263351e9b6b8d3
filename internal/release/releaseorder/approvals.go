package releaseorder

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CheckNotRejected returns an error if an approver has rejected a revision. The stable revision is always allowed,
// because a failed release returns to it.
func CheckNotRejected(p *v1alpha1.Placement, number int64) error {
	if r := p.Status.Release.Revision(number); r != nil && r.RejectedBy != "" && number != p.Status.Release.StableRevision {
		return fmt.Errorf("user %q has rejected revision %d of Placement %s/%s. Correct the manifests, and release the new revision",
			r.RejectedBy, number, p.Namespace, p.Name)
	}
	return nil
}
