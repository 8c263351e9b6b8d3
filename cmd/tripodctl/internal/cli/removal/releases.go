package removal

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkReleases refuses to remove a connected cluster that runs the revision of an unfinished release, because nothing
// could roll it back afterwards. A disconnected cluster only gets a note, so that a release never keeps a lost cluster.
func (h *Hub) checkReleases(ctx context.Context, s *Steps, clusters ...v1alpha1.Cluster) error {
	var placements v1alpha1.PlacementList
	refusals := []error{h.api.List(ctx, &placements)}
	for _, cluster := range clusters {
		for _, p := range placements.Items {
			release := p.Status.Release
			assigned := release.AssignedTo(cluster.Name)
			unfinished := release.CandidateIn(cluster.Name) != nil || release.InProgress() && assigned != 0 && assigned != release.StableRevision
			switch {
			case !unfinished:
			case meta.IsStatusConditionTrue(cluster.Status.Conditions, v1alpha1.ConditionReady):
				refusals = append(refusals, fmt.Errorf("cluster %s cannot be removed, because it would keep running an unfinished release of placement %s/%s. %s",
					cluster.Name, p.Namespace, p.Name, howToEndRelease(&p)))
			default:
				s.Note("Cluster %s may keep running an unfinished release of placement %s/%s. Check its workloads before you use the cluster again.",
					cluster.Name, p.Namespace, p.Name)
			}
		}
	}
	return errors.Join(refusals...)
}

func howToEndRelease(p *v1alpha1.Placement) string {
	switch release := p.Status.Release; {
	case release.Order != nil:
		return fmt.Sprintf("Wait until the release ends, or run `tripodctl release abort %s/%s`", release.Order.Namespace, release.Order.Name)
	case release.Phase == v1alpha1.ReleaseHalted:
		return "Complete the release with another ReleaseOrder"
	case release.TargetRevision < release.StableRevision:
		return "Wait until the rollback ends"
	}
	return fmt.Sprintf("Wait until the release ends, or run `tripodctl release rollback %s/%s`", p.Namespace, p.Name)
}
