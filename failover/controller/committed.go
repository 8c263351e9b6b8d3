package controller

import (
	"context"
	"errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Applications returns the committed applications, which the caller must not change.
func (c *Controller) Applications(ctx context.Context) ([]*v1alpha1.Application, error) {
	if !c.cache.WaitForCacheSync(ctx) {
		return nil, errors.New("the hub has not loaded the applications yet: try again shortly")
	}
	var applications v1alpha1.ApplicationList
	return cachedList(ctx, c.objects, &applications, pointers(&applications.Items))
}

// Placements returns the committed placements, which the caller must not change. It may be called
// concurrently with Run.
func (c *Controller) Placements(ctx context.Context) ([]*v1alpha1.Placement, error) {
	if !c.cache.WaitForCacheSync(ctx) {
		return nil, errors.New("the hub has not loaded the placements yet: try again shortly")
	}
	var placements v1alpha1.PlacementList
	return cachedList(ctx, c.objects, &placements, pointers(&placements.Items))
}
