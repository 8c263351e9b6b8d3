package access

import (
	"context"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkDataset requires the permissions for what an agent does for a Dataset. It reads a Secret of the
// namespace in each cluster, logs in with it at the Dataset's address, and replaces the pod of the
// Dataset's StatefulSet.
func checkDataset(ctx context.Context, c *check, before, after *v1alpha1.Dataset) error {
	for _, dataset := range present(before, after) {
		c.requireClusters(ctx, dataset.Namespace, membersOf(dataset))
	}
	if after == nil {
		return nil
	}
	if after.MovesByRestore() {
		checkRestored(ctx, c, after)
	}
	c.require(ctx, permission{Verb: "get", Resource: "secrets", Namespace: after.Namespace}, "letting agents use a database's passwords")
	c.require(ctx, permission{Verb: "update", Group: "apps", Resource: "statefulsets", Namespace: after.Namespace}, "letting agents restart a database's pod")
	namespace, err := c.rules.namespace(ctx, after.Namespace)
	for _, cluster := range membersOf(after) {
		c.refuse(c.rules.notLent(cluster, namespace))
	}
	return err
}

func membersOf(dataset *v1alpha1.Dataset) []string {
	var clusters []string
	for _, member := range dataset.Spec.Members {
		clusters = append(clusters, member.Cluster)
	}
	return clusters
}
