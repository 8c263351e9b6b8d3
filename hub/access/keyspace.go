package access

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/celltemplate/render"
)

// checkKeySpace requires the permissions for what the hub does to the cells. It installs triggers in their databases,
// copies and deletes their rows, and changes their routes.
func checkKeySpace(ctx context.Context, c *check, before, after *v1alpha1.KeySpace) error {
	c.strict = true
	for _, k := range present(before, after) {
		c.require(ctx, permission{Verb: "get", Resource: "secrets", Namespace: k.Namespace}, "letting the hub read and change the databases of a KeySpace's shards")
		// A cell's objects may be created later, so the permissions cannot be limited to names.
		c.require(ctx, onTripod("patch", "datasets", k.Namespace, ""), "letting the hub read and change the databases of a KeySpace's shards")
		if k.Spec.Routing != nil {
			c.require(ctx, onTripod("patch", "globalservices", k.Namespace, ""), "routing requests to a KeySpace's shards")
		}
		if err := requireCellClusters(ctx, c, k); err != nil {
			return err
		}
	}
	if after == nil {
		return nil
	}
	return checkCellTemplate(ctx, c, after)
}

// requireCellClusters requires the clusters of the cells' existing Datasets and routes.
func requireCellClusters(ctx context.Context, c *check, k *v1alpha1.KeySpace) error {
	if c.may(ctx, toUse("", k.Namespace)) {
		return nil
	}
	var services []string
	for _, cell := range k.Spec.Cells {
		app, err := get[v1alpha1.Application](ctx, c.rules, tripod("applications"), k.Namespace, cell.Name)
		if app != nil {
			services, err = append(services, app.Spec.Services...), requireDatasetClusters(ctx, c, app)
		}
		if err != nil {
			return err
		}
	}
	if k.Spec.Routing == nil {
		return nil
	}
	for _, name := range append(services, k.Spec.Routing.Service) {
		service, err := get[v1alpha1.GlobalService](ctx, c.rules, tripod("globalservices"), k.Namespace, name)
		if service != nil {
			err = checkService(ctx, c, service, service)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkCellTemplate reports missing permissions early. The full checks run when the hub applies each object as its author.
func checkCellTemplate(ctx context.Context, c *check, k *v1alpha1.KeySpace) error {
	cells, _, _ := render.Cells(k, render.Fleet{}) // The admission of KeySpaces rejects a template that does not render.
	checked := map[schema.GroupVersionKind]bool{}
	for _, cell := range cells {
		c.requireClusters(ctx, k.Namespace, membersOf(cell.Dataset))
		for i, object := range cell.Objects {
			kind := object.GroupVersionKind()
			if checked[kind] {
				continue
			}
			checked[kind] = true
			resource, served, err := c.rules.resourceOf(kind)
			if err != nil {
				return err
			}
			if served && resource.ClusterWide {
				c.refuse(fmt.Sprintf("spec.template.objects[%d] has the cluster-scoped kind %s: create that object outside the template", i, object.GetKind()))
				continue
			}
			for _, verb := range []string{"create", "patch"} {
				c.require(ctx, permission{Verb: verb, Group: resource.Group, Resource: resource.Resource, Namespace: k.Namespace},
					fmt.Sprintf("applying spec.template.objects[%d]", i))
			}
		}
	}
	return nil
}

// checkSlotMoves requires a team's permissions for every cell that gives or receives slots.
func checkSlotMoves(ctx context.Context, c *check, run *v1alpha1.RecoveryRun) error {
	c.strict = true
	var cells []string
	for _, move := range run.Spec.Slots.Moves {
		cells = append(cells, move.From, move.To)
	}
	slices.Sort(cells)
	namespace := run.Spec.Application.Namespace
	for _, cell := range slices.Compact(cells) {
		c.require(ctx, onTripod(v1alpha1.VerbMove, "applications", namespace, cell), "moving data from or to cell "+cell)
		app, err := get[v1alpha1.Application](ctx, c.rules, tripod("applications"), namespace, cell)
		if app != nil {
			err = requireDatasetClusters(ctx, c, app)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
