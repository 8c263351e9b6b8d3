package removal

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// refuseCell returns an error if a dataset belongs to a cell of a KeySpace. Without its guard, the database would no longer
// receive the slot map. The hub would also refuse to delete the Dataset, but only after the standbys were removed.
func (h *Hub) refuseCell(ctx context.Context, dataset client.ObjectKey) error {
	var spaces v1alpha1.KeySpaceList
	// An older hub has no KeySpaces.
	if err := h.api.List(ctx, &spaces, client.InNamespace(dataset.Namespace)); client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err) {
		return fmt.Errorf("cannot check whether dataset %s belongs to a cell of a KeySpace: %w", dataset, err)
	}
	var apps v1alpha1.ApplicationList
	if err := h.api.List(ctx, &apps, client.InNamespace(dataset.Namespace)); err != nil {
		return fmt.Errorf("cannot check whether dataset %s belongs to a cell of a KeySpace: %w", dataset, err)
	}
	for _, app := range apps.Items {
		for i := range spaces.Items {
			k := &spaces.Items[i]
			switch name := client.ObjectKeyFromObject(k); {
			case k.Cell(app.Name) == nil || !slices.Contains(app.DatasetNames(), dataset.Name):
			case len(keyspaces.Map(k).OwnedBy(app.Name)) > 0:
				return fmt.Errorf("dataset %s cannot be removed, because its cell %s still stores data of KeySpace %s. "+
					"First move the data with `tripodctl cells drain %[3]s %[2]s`. If you are removing all cells, delete the KeySpace instead", dataset, app.Name, name)
			default:
				return fmt.Errorf("dataset %s cannot be removed, because it belongs to cell %s of KeySpace %s. "+
					"First remove the cell from the KeySpace's spec.cells", dataset, app.Name, name)
			}
		}
	}
	return nil
}
