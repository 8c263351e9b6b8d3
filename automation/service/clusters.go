package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func (f *fleet) ListClusters(ctx context.Context, asked *hubv1.ListClustersRequest) (*hubv1.ListClustersResponse, error) {
	if place := (v1alpha1.Place{Region: asked.GetRegion(), Center: asked.GetCenter()}); place.Name() != "" && asked.GetPageToken() == "" {
		var all v1alpha1.ClusterList
		if err := f.Objects.List(ctx, &all); err != nil {
			return nil, err
		}
		for field, named := range map[string]v1alpha1.Place{"region": {Region: place.Region}, "center": {Center: place.Center}} {
			if named.Name() != "" && len(within(all.Items, named)) == 0 {
				return nil, noClusterIn(field, named)
			}
		}
	}
	return page(asked.GetPageSize(), func(limit int64) (*hubv1.ListClustersResponse, error) {
		var list v1alpha1.ClusterList
		err := f.list(ctx, asked, limit, &list)
		there := within(list.Items, v1alpha1.Place{Region: asked.GetRegion(), Center: asked.GetCenter()})
		return &hubv1.ListClustersResponse{Clusters: each(there, asked.GetView(), showCluster), NextPageToken: list.Continue}, err
	})
}

func (f *fleet) GetCluster(ctx context.Context, asked *hubv1.GetClusterRequest) (*hubv1.Cluster, error) {
	cluster := &v1alpha1.Cluster{}
	err := f.get(ctx, clusters, "name", asked.GetName(), cluster)
	return showCluster(cluster, asked.GetView()), err
}

func (f *fleet) WatchClusters(asked *hubv1.WatchClustersRequest, stream hubv1.Fleet_WatchClustersServer) error {
	ctx := stream.Context()
	selector, err := labelled(asked.GetLabelSelector())
	if err != nil {
		return err
	}
	send := func(change hubv1.Change, object runtime.Object) error {
		event := &hubv1.WatchClustersResponse{Change: change}
		if cluster, ok := object.(*v1alpha1.Cluster); ok {
			event.Cluster = showCluster(cluster, asked.GetView())
		}
		return stream.Send(event)
	}
	return follow(ctx, func() (watch.Interface, error) {
		var list v1alpha1.ClusterList
		if err := f.Objects.List(ctx, &list, selector); err != nil {
			return nil, err
		}
		added := func(o runtime.Object) error { return send(hubv1.Change_ADDED, o) }
		if err := cmp.Or(send(hubv1.Change_RESET, nil), meta.EachListItem(&list, added), send(hubv1.Change_SYNCED, nil)); err != nil {
			return nil, err
		}
		return f.Objects.Watch(ctx, &list, selector, since(list.ResourceVersion))
	}, send)
}

// within are the clusters that fit every name of a place.
func within(all []v1alpha1.Cluster, p v1alpha1.Place) []v1alpha1.Cluster {
	return slices.DeleteFunc(slices.Clone(all), func(c v1alpha1.Cluster) bool {
		return p.Region != "" && p.Region != c.Spec.Region || p.Center != "" && p.Center != c.Spec.Center || p.Cluster != "" && p.Cluster != c.Name
	})
}

func noClusterIn(field string, p v1alpha1.Place) error {
	return invalid(field, "no cluster is in %s. Check the name of the data center or region with `tripodctl clusters`", p.Name())
}

func showCluster(c *v1alpha1.Cluster, view hubv1.View) *hubv1.Cluster {
	conditions := c.Status.Conditions
	shown := &hubv1.Cluster{Name: named(clusters, c.Name), Region: c.Spec.Region, Center: c.Spec.Center, Labels: c.Labels,
		Ready: meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionReady), Leased: meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionLeased),
		Held: c.Spec.Hold.Holds(time.Now()), Maintenance: c.MaintenanceStage() != "", Conditions: each(conditions, view, showCondition), Object: whole(c, view)}
	for _, v := range c.Status.Vantages {
		if v.Connected {
			shown.HeardBy = append(shown.HeardBy, v.Member)
		}
	}
	return shown
}
