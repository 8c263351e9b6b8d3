package ordercontroller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/imagecontroller"
	"tripod.dev/tripod/placement/internal/release/order"
	"tripod.dev/tripod/placement/internal/release/staged"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/proto/agent/delta"
)

// addPlanningInput adds what an order needs only once, to plan its steps or to refuse them.
func (b *observer) addPlanningInput(ctx context.Context, o *v1alpha1.ReleaseOrder, spec v1alpha1.ReleaseApplication, app *order.Application) (err error) {
	p := app.Placement
	if releaseorder.CheckPlacement(o, spec, p) != nil {
		return nil // order.Advance refuses the order
	}
	if app.Cell, err = b.cellOf(ctx, p); err != nil {
		return err
	}
	var services v1alpha1.GlobalServiceList
	if err := b.config.Client.List(ctx, &services, client.InNamespace(p.Namespace)); err != nil {
		return fmt.Errorf("cannot list the GlobalServices in namespace %s: %w", p.Namespace, err)
	}
	unapproved := imagecontroller.CheckRelease(b.config.Catalog, p, spec.Revision, o)
	if errors.Is(unapproved, images.ErrPending) {
		return unapproved
	}
	for i := range app.Clusters {
		c := &app.Clusters[i]
		change, err := staged.LoadChange(b.config.Catalog, p, c.Site, c.Assigned.Revision, spec.Revision)
		if err != nil {
			return err
		}
		cluster := b.config.Catalog.Cluster(c.Name)
		if cluster == nil {
			return fmt.Errorf("Placement %s/%s still lists cluster %s, which does not exist", p.Namespace, p.Name, c.Name)
		}
		c.Refusal = cmp.Or(unapproved, releaseorder.CheckAgent(cluster), change.Check(*p.Spec.Release, services.Items))
		c.HasGateway = slices.ContainsFunc(services.Items, func(g v1alpha1.GlobalService) bool { return b.routesTo(&g, c.Name, change) })
	}
	return nil
}

// routesTo reports whether a GlobalService's gateway in a cluster sends requests to a changed workload.
func (b *observer) routesTo(g *v1alpha1.GlobalService, cluster string, change staged.Change) bool {
	if g.Spec.HTTP == nil || !g.HasDriver(v1alpha1.TrafficGateway) && !g.HasDriver(v1alpha1.TrafficIstio) ||
		!slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Cluster == cluster }) {
		return false
	}
	ref := v1alpha1.TemplateReference{APIVersion: "v1", Kind: "Service", Namespace: g.Namespace, Name: g.Spec.HTTP.Backend.Name}
	backend := cmp.Or(change.From.Manifest(catalog.IDOf(ref)), b.config.Catalog.Template(ref)) // Another Placement may deploy the Service.
	return backend != nil && slices.ContainsFunc(change.Workloads(), func(id delta.ID) bool {
		manifest := change.To.Manifest(id)
		return manifest != nil && workload.SelectedBy(manifest, backend)
	})
}

// cellOf returns a Placement's cell, or an empty string.
func (b *observer) cellOf(ctx context.Context, p *v1alpha1.Placement) (string, error) {
	if cell := p.Labels[v1alpha1.LabelCell]; cell != "" {
		return cell, nil
	}
	apps, err := b.applicationsOf(ctx, p)
	if len(apps) == 0 {
		return "", err
	}
	var spaces v1alpha1.KeySpaceList
	if err := b.config.Client.List(ctx, &spaces, client.InNamespace(p.Namespace)); err != nil {
		return "", fmt.Errorf("cannot list the KeySpaces in namespace %s: %w", p.Namespace, err)
	}
	for _, app := range apps {
		if slices.ContainsFunc(spaces.Items, func(k v1alpha1.KeySpace) bool { return k.Cell(app.Name) != nil }) {
			return app.Name, nil
		}
	}
	return "", nil
}

// keySpaceOf returns the KeySpace of an application's cell, or nil.
func (b *observer) keySpaceOf(ctx context.Context, o *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication) (*v1alpha1.KeySpace, error) {
	if !slices.ContainsFunc(o.Status.Applications, func(a v1alpha1.ReleaseApplicationStatus) bool { return a.Name == app.Name && a.Cell != "" }) {
		return nil, nil
	}
	var spaces v1alpha1.KeySpaceList
	namespace := releaseorder.PlacementOf(o, app).Namespace
	if err := b.config.Client.List(ctx, &spaces, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("cannot list the KeySpaces in namespace %s: %w", namespace, err)
	}
	for i := range spaces.Items {
		if releaseorder.IsCellOf(o, app.Name, &spaces.Items[i]) {
			return &spaces.Items[i], nil
		}
	}
	return nil, nil
}

func (b *observer) activeClusters(ctx context.Context, p *v1alpha1.Placement) ([]string, error) {
	apps, err := b.applicationsOf(ctx, p)
	if len(apps) == 0 {
		return nil, err
	}
	return apps[0].Status.Active, nil
}

// applicationsOf returns the Applications that list a Placement.
func (b *observer) applicationsOf(ctx context.Context, p *v1alpha1.Placement) ([]v1alpha1.Application, error) {
	var list v1alpha1.ApplicationList
	if err := b.config.Client.List(ctx, &list, client.InNamespace(p.Namespace)); err != nil {
		return nil, fmt.Errorf("cannot list the Applications in namespace %s: %w", p.Namespace, err)
	}
	return slices.DeleteFunc(list.Items, func(app v1alpha1.Application) bool { return !slices.Contains(app.Spec.Placements, p.Name) }), nil
}
