package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/proto/agent/delta"
)

// evacuationRetry is how often a postponed evacuation is checked again. Datasets are not watched,
// because only evacuations depend on them.
const evacuationRetry = 3 * time.Second

// requiredClusters says, by evacuated cluster, why a database still needs a placement's objects
// there. It reads the datasets from the store: a deletion must not rest on a cache.
func (n *namespace) requiredClusters(ctx context.Context, b *placementState, previous placement.Previous) (map[string]string, error) {
	required := map[string]string{}
	evacuated := slices.Clone(previous.Left)
	for _, share := range previous.Shares {
		evacuated = append(evacuated, share.Cluster)
	}
	evacuated = slices.DeleteFunc(evacuated, func(name string) bool { return !v1alpha1.Evacuates(n.cluster(name).Taints) })
	if len(evacuated) == 0 {
		return required, nil
	}
	var datasets v1alpha1.DatasetList
	if err := n.client.List(ctx, &datasets, client.InNamespace(n.name)); err != nil {
		return nil, fmt.Errorf("cannot list the datasets before placement %s is evacuated: %w", b.key(), err)
	}
	for _, d := range datasets.Items {
		for _, cluster := range evacuated {
			if why := d.WhyRequires(cluster); why != "" && b.runs(&d) {
				required[cluster] = why
			}
		}
	}
	if len(required) > 0 {
		n.queue.AddAfter(n.name, evacuationRetry)
	}
	return required, nil
}

// runs is true if the placement selects an object of a dataset's database.
func (b *placementState) runs(d *v1alpha1.Dataset) bool {
	for id := range b.selected {
		if partOfDatabase(d, id) {
			return true
		}
	}
	return false
}

// partOfDatabase is true for an object of a dataset's database. An operator's database is a custom resource that has
// the dataset's name, or is named in its parameters.
func partOfDatabase(d *v1alpha1.Dataset, id delta.ID) bool {
	names := []string{d.Name}
	for _, m := range d.Spec.Members {
		names = slices.AppendSeq(names, maps.Values(m.Parameters))
	}
	return operatedByDriver(d, id) || d.RunsOn(id.Kind, id.Name) || v1alpha1.IsCustomGroup(id.Group) && slices.Contains(names, id.Name)
}

// operatedByDriver is true for a dataset's StatefulSet, Service, credentials and PodDisruptionBudget.
func operatedByDriver(d *v1alpha1.Dataset, id delta.ID) bool {
	return !v1alpha1.IsCustomGroup(id.Group) && (d.RunsOn(id.Kind, id.Name) || id.Kind == "PodDisruptionBudget" && d.RunsOn("StatefulSet", id.Name))
}
