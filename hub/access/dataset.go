package access

import (
	"context"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// judgeDataset asks for what an agent does on a Dataset's word: it reads a Secret of the
// namespace in each member, logs in with it at the address that the Dataset names, and
// replaces the pod of the StatefulSet that the Dataset names.
func judgeDataset(ctx context.Context, j *judgement, before, after *v1alpha1.Dataset) error {
	for _, dataset := range present(before, after) {
		j.needClusters(ctx, dataset.Namespace, membersOf(dataset))
	}
	if after == nil {
		return nil
	}
	if after.MovesByRestore() {
		judgeRestored(ctx, j, after)
	}
	j.need(ctx, right{Verb: "get", Resource: "secrets", Namespace: after.Namespace}, "having agents use a database's passwords")
	j.need(ctx, right{Verb: "update", Group: "apps", Resource: "statefulsets", Namespace: after.Namespace}, "having agents restart a database's pod")
	namespace, err := j.rules.namespace(ctx, after.Namespace)
	for _, cluster := range membersOf(after) {
		j.refuse(j.rules.notLent(cluster, namespace))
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
