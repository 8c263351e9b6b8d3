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
	api, err := c.Client()
	if err != nil {
		return nil, err
	}
	var all v1alpha1.GlobalServiceList
	var own accessreview.Own
	err = api.List(ctx, &all, client.InNamespace(namespace))
	if namespace != "" || !apierrors.IsForbidden(err) || c.GetJSON(ctx, accessreview.OwnPath, &own) != nil || len(own.Namespaces) == 0 {
		return all.Items, err
	}
	for _, namespace := range own.Namespaces {
		var some v1alpha1.GlobalServiceList
		if err := api.List(ctx, &some, client.InNamespace(namespace)); err != nil {
			return nil, err
		}
		all.Items = append(all.Items, some.Items...)
	}
	return all.Items, nil
}
