package hubconn

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Watch reports future changes to the objects of list's kind, without initial events. It overwrites list. The caller must stop the watch,
// which also ends at the connection's request timeout.
func (c *Connection) Watch(ctx context.Context, list client.ObjectList, options ...client.ListOption) (watch.Interface, error) {
	api, err := c.Client()
	if err != nil {
		return nil, err
	}
	if err := api.List(ctx, list, (&client.ListOptions{Limit: 1}).ApplyOptions(options)); err != nil {
		return nil, fmt.Errorf("cannot start watching for changes: %w", err)
	}
	from := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: list.GetResourceVersion()}}
	return api.Watch(ctx, list, from.ApplyOptions(options))
}
