package ordercontroller

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/internal/release/order"
	"tripod.dev/tripod/placement/internal/release/staged"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// observer gathers the state of one order's applications.
type observer struct {
	config Config
	// placements holds the newest known versions.
	placements map[types.NamespacedName]*v1alpha1.Placement
	// changed caches the results of changedWorkloads.
	changed map[changeKey][]delta.ID
}

type changeKey struct {
	application, cluster, clusterLabels string
	from                                int64
}

func newObserver(config Config) *observer {
	return &observer{config: config, placements: map[types.NamespacedName]*v1alpha1.Placement{}, changed: map[changeKey][]delta.ID{}}
}

func (b *observer) observe(ctx context.Context, o *v1alpha1.ReleaseOrder) (_ []order.Application, err error) {
	apps := make([]order.Application, len(o.Spec.Applications))
	planning := len(o.Status.Applications) == 0 && o.Spec.Control.State != v1alpha1.ControlAborted
	for i, spec := range o.Spec.Applications {
		app := &apps[i]
		if app.Placement, err = b.readPlacement(ctx, releaseorder.PlacementOf(o, spec)); err != nil {
			return nil, err
		}
		app.RequiredApprovals = releaseorder.RequiredApprovals(b.config.Catalog.Namespace(releaseorder.PlacementOf(o, spec).Namespace))
		if !order.Controls(o, app.Placement) {
			planning = false
			continue
		}
		for _, assigned := range app.Placement.Status.Release.Clusters {
			app.Clusters = append(app.Clusters, b.observeCluster(o, app.Placement, assigned))
		}
		if len(spec.Migrations) > 0 && order.MigrationIsNext(o) {
			if app.Active, err = b.activeClusters(ctx, app.Placement); err != nil {
				return nil, err
			}
			if app.KeySpace, err = b.keySpaceOf(ctx, o, spec); err != nil {
				return nil, err
			}
		}
	}
	for i := 0; planning && i < len(apps); i++ {
		if err := b.addPlanningInput(ctx, o, o.Spec.Applications[i], &apps[i]); err != nil {
			return nil, err
		}
	}
	return apps, nil
}

// readPlacement returns nil for a missing Placement. The first read is uncached, because an earlier leader may have
// acted on a newer version than the catalog has.
func (b *observer) readPlacement(ctx context.Context, key types.NamespacedName) (p *v1alpha1.Placement, err error) {
	p = b.placements[key]
	if cached := b.config.Catalog.Placement(key); cached == nil || p == nil {
		p, err = get[v1alpha1.Placement](ctx, b.config.Client, key)
	} else if catalog.Revision(cached) > catalog.Revision(p) {
		p = cached
	}
	b.placements[key] = p
	return p, err
}

func (b *observer) observeCluster(o *v1alpha1.ReleaseOrder, p *v1alpha1.Placement, assigned v1alpha1.ClusterRevision) order.Cluster {
	site := placement.Cluster{Name: assigned.Cluster}
	if object := b.config.Catalog.Cluster(site.Name); object != nil {
		site = placement.ClusterFrom(object)
	}
	c := order.Cluster{Cluster: release.ClusterOf(site, p.Status.Decisions), Site: site, Assigned: assigned}
	changed, err := b.changedWorkloads(o, p, site)
	if err != nil { // An unreadable revision must not prevent the rollback of other applications.
		c.Unhealthy, c.Unreported = "The hub "+err.Error(), true
		return c
	}
	health := b.config.Observe(p, site)
	c.Unhealthy, c.UpdatedPods, c.ChangesPods = health.Unhealthy, health.UpdatedPods(), len(changed) > 0
	needsCandidate := c.ChangesPods && assigned.Candidate != nil && assigned.Candidate.Revision == p.Status.Release.TargetRevision
	for id, status := range health.Workloads {
		switch {
		case c.ChangesPods && !slices.Contains(changed, id):
		case status == nil || needsCandidate && status.GetCandidate() == nil:
			c.Unhealthy, c.Unreported = cmp.Or(c.Unhealthy, "The cluster has not reported the pods of the new revision"), true
		default:
			c.Replicas, c.Hosts = c.Replicas+status.GetReplicas(), slices.Sorted(slices.Values(append(c.Hosts, status.GetHosts()...)))
			addPods(&c.Base, status.GetBase())
			addPods(&c.Candidate, status.GetCandidate())
		}
	}
	return c
}

func addPods(pods *order.Pods, set *agentv1.PodSet) {
	if set.GetSelector() != "" {
		pods.Selectors, pods.Ready = append(pods.Selectors, set.GetSelector()), pods.Ready+set.GetReady()
		slices.Sort(pods.Selectors)
		pods.Hosts = slices.Sorted(slices.Values(append(pods.Hosts, set.GetHosts()...)))
	}
}

// changedWorkloads returns the managed workloads whose pods the order changes in a cluster. If there are any, it
// includes those that the promotion adds, so that checks measure them too.
func (b *observer) changedWorkloads(o *v1alpha1.ReleaseOrder, p *v1alpha1.Placement, site placement.Cluster) ([]delta.ID, error) {
	spec, planned := release.ApplicationOf(o, p)
	key := changeKey{spec.Name, site.Name, labels.Set(site.Labels).String(), p.Status.Release.AssignedTo(site.Name)}
	if planned != nil {
		initial := v1alpha1.ReleaseStatus{Clusters: planned.Initial}
		key.from = cmp.Or(initial.AssignedTo(site.Name), key.from)
	}
	if _, known := b.changed[key]; !known {
		change, err := staged.LoadChange(b.config.Catalog, p, site, key.from, spec.Revision)
		if err != nil {
			return nil, err
		}
		if b.changed[key] = change.Workloads(); len(b.changed[key]) > 0 {
			b.changed[key] = append(b.changed[key], change.Added()...)
		}
	}
	return b.changed[key], nil
}
