package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// transferInterval is the minimum interval between two attempts to transfer the leadership.
const transferInterval = 5 * time.Second

// addMaintenanceInputs marks the evacuated clusters in a snapshot. During a maintenance, and to assess the regions,
// it adds the hub's members and the placements that belong to no application. It returns all Clusters.
func (c *Controller) addMaintenanceInputs(ctx context.Context, s *failover.Snapshot) ([]*v1alpha1.Cluster, error) {
	var cl v1alpha1.ClusterList
	clusters, err := list(ctx, c.objects, &cl, pointers(&cl.Items))
	if err != nil {
		return nil, fmt.Errorf("cannot list clusters: %w", err)
	}
	for _, cluster := range clusters {
		if !v1alpha1.Evacuates(cluster.Spec.Taints) {
			continue
		}
		if i := slices.IndexFunc(s.Fleet.Clusters, func(c failover.Cluster) bool { return c.Name == cluster.Name }); i >= 0 {
			s.Fleet.Clusters[i].Maintenance = true
		}
	}
	assess := c.cfg.Membership != nil && c.regions.due(s)
	if !assess && !slices.ContainsFunc(s.Runs, func(r *v1alpha1.RecoveryRun) bool {
		return r.Spec.Action.Drains() && !r.Status.Phase.Finished()
	}) {
		return clusters, nil
	}
	if c.cfg.Raft != nil {
		s.Fleet.Voters = c.cfg.Raft.Voters()
	}
	if c.cfg.Membership != nil {
		s.Fleet.NonVoters = c.cfg.Membership.NonVoters()
	}
	var pl v1alpha1.PlacementList
	if s.Placements, err = list(ctx, c.objects, &pl, pointers(&pl.Items)); err != nil {
		return nil, fmt.Errorf("cannot list placements: %w", err)
	}
	byName(s.Placements)
	if assess {
		c.regions.assess(s, clusters, c.cfg.Membership.Operators())
	}
	return clusters, nil
}

// clusterConditions returns the Clusters whose conditions have to be written. Placement reads the condition Maintenance.
func (c *Controller) clusterConditions(clusters []*v1alpha1.Cluster, e failover.Effects) (changed []client.Object) {
	for _, cluster := range clusters {
		next := *cluster
		next.Status.Conditions = slices.Clone(cluster.Status.Conditions)
		maintenance := setOrRemove(&next, v1alpha1.ConditionMaintenance, e.Maintenance[cluster.Name])
		evacuated := setOrRemove(&next, v1alpha1.ConditionRegionEvacuated, e.Evacuated[cluster.Name])
		if c.regions.report(&next) || maintenance || evacuated {
			changed = append(changed, next.DeepCopy())
		}
	}
	return changed
}

// setOrRemove removes a condition if wanted is empty. It reports whether anything has changed.
func setOrRemove(cluster *v1alpha1.Cluster, conditionType string, wanted metav1.Condition) bool {
	if wanted.Status == "" {
		return meta.RemoveStatusCondition(&cluster.Status.Conditions, conditionType)
	}
	wanted.Type = conditionType
	return meta.SetStatusCondition(&cluster.Status.Conditions, wanted)
}

// transferLeadership runs in the background. A successful transfer ends ctx.
func (c *Controller) transferLeadership(ctx context.Context, member string) {
	if member == "" || c.uptime() < c.nextTransfer {
		return
	}
	c.nextTransfer = c.uptime() + transferInterval
	c.log.Info("transferring the hub's leadership to another hub member, because this member's data center is under maintenance", "peer", member)
	c.sender.running.Go(func() {
		if err := c.cfg.Raft.TransferLeadership(ctx, member); err != nil && ctx.Err() == nil {
			c.log.Warn("could not move the hub's leadership out of the data center under maintenance, and will retry", "peer", member, "error", err)
		}
	})
}
