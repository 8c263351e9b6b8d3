package hubconn

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// GlobalServices returns the GlobalServices of a namespace or, if it is empty, all that the user may see.
func (c *Connection) GlobalServices(ctx context.Context, namespace string) ([]v1alpha1.GlobalService, error) {
	return listVisible(ctx, c, namespace, func(api client.Client, in client.InNamespace) ([]v1alpha1.GlobalService, error) {
		var list v1alpha1.GlobalServiceList
		err := api.List(ctx, &list, in)
		return list.Items, err
	})
}

// KeySpaces returns the KeySpaces of a namespace or, if it is empty, all that the user may see.
func (c *Connection) KeySpaces(ctx context.Context, namespace string) ([]v1alpha1.KeySpace, error) {
	return listVisible(ctx, c, namespace, func(api client.Client, in client.InNamespace) ([]v1alpha1.KeySpace, error) {
		var list v1alpha1.KeySpaceList
		err := api.List(ctx, &list, in)
		return list.Items, err
	})
}

// Placements lists the Placements of a namespace, or of all namespaces that the user may read.
func (c *Connection) Placements(ctx context.Context, namespace string) ([]v1alpha1.Placement, error) {
	return listVisible(ctx, c, namespace, func(api client.Client, in client.InNamespace) ([]v1alpha1.Placement, error) {
		var list v1alpha1.PlacementList
		err := api.List(ctx, &list, in)
		return list.Items, err
	})
}

// Isolations returns the Isolations of a namespace or, if it is empty, all that the user may see.
func (c *Connection) Isolations(ctx context.Context, namespace string) ([]v1alpha1.Isolation, error) {
	return listVisible(ctx, c, namespace, func(api client.Client, in client.InNamespace) ([]v1alpha1.Isolation, error) {
		var list v1alpha1.IsolationList
		err := api.List(ctx, &list, in)
		return list.Items, err
	})
}

// listVisible is InOwnNamespaces for the kinds that only the Kubernetes API serves.
func listVisible[Object any](ctx context.Context, c *Connection, namespace string,
	list func(client.Client, client.InNamespace) ([]Object, error)) ([]Object, error) {
	api, err := c.Client()
	if err != nil {
		return nil, err
	}
	var own accessreview.Own
	all, err := list(api, client.InNamespace(namespace))
	if namespace != "" || !apierrors.IsForbidden(err) || c.GetJSON(ctx, accessreview.OwnPath, &own) != nil || len(own.Namespaces) == 0 {
		return all, err
	}
	all = []Object{}
	for _, namespace := range own.Namespaces {
		some, err := list(api, client.InNamespace(namespace))
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}
