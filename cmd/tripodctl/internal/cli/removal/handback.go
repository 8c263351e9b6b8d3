package removal

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
)

// handBack returns a StatefulSet that was taken over to the team's own pipeline. The hub keeps its objects while a
// cluster is unreachable, because that cluster's standby still needs the override that stops it.
func (h *Hub) handBack(s *Steps, key client.ObjectKey) {
	s.Add(func(ctx context.Context) error {
		placement, err := takeover.LeftoverPlacement(ctx, h.api, key)
		if placement == nil {
			return err
		}
		for _, decision := range placement.Status.Decisions {
			if err := h.releaseStatefulSet(ctx, decision.Cluster, key); err != nil {
				s.Note("WARNING: The hub keeps Placement %s until the StatefulSet in cluster %s is released. "+
					"Run this command again when the following problem is solved:\n  %v", key, decision.Cluster, err)
				return nil
			}
		}
		return takeover.DeleteLeftovers(ctx, h.api, placement)
	}, "stop managing StatefulSet %s from the hub, and delete the Placements and the copies of Secrets that `tripodctl protect` created there", key)
}

func (h *Hub) releaseStatefulSet(ctx context.Context, cluster string, key client.ObjectKey) error {
	api, err := h.cluster(cluster)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, otherClusterTimeout)
	defer cancel()
	return procedure.Await(ctx, "the cluster has released the StatefulSet", func() (bool, error) { return true, takeover.ReleaseStatefulSet(ctx, api, key) })
}
