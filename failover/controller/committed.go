package controller

import (
	"context"
	"errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Applications returns the committed applications, which nobody may change.
func (c *Controller) Applications(ctx context.Context) ([]*v1alpha1.Application, error) {
	if !c.cache.WaitForCacheSync(ctx) {
		return nil, errors.New("the applications have not been read yet")
	}
	var applications v1alpha1.ApplicationList
	return cachedList(ctx, c.objects, &applications, pointers(&applications.Items))
}
