package admit

import (
	"context"
	"fmt"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/crds"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/internal/sizelimit"
)

// sizeCheck enforces package sizelimit. It runs in the mutating phase, so that it refuses an oversized object before
// the other plugins, the schema and the CEL rules read it. It runs again after webhooks have changed the object.
type sizeCheck struct {
	*admission.Handler
	// limits maps resources to their limits.
	limits func() (map[string]sizelimit.Limits, error)
}

func newSizeCheck() *sizeCheck {
	return &sizeCheck{Handler: admission.NewHandler(admission.Create, admission.Update), limits: sync.OnceValues(func() (map[string]sizelimit.Limits, error) {
		all, err := crds.All()
		limits := map[string]sizelimit.Limits{}
		for _, crd := range all {
			limits[crd.Spec.Names.Plural], _ = sizelimit.For(crd) // A test of that package fails if a field has no limit.
		}
		return limits, err
	})}
}

// Admit implements admission.MutationInterface, but changes nothing.
func (c *sizeCheck) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	return c.Validate(ctx, a, o)
}

// Validate implements admission.ValidationInterface.
func (c *sizeCheck) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	resource := a.GetResource()
	if !ok || resource.Group != v1alpha1.GroupVersion.Group || slices.Contains(sizelimit.Exempt, resource.Resource) {
		return nil
	}
	limits, err := c.limits()
	if err != nil {
		return apierrors.NewInternalError(fmt.Errorf("load the size limits: %w", err))
	}
	var stored map[string]any
	if old, ok := a.GetOldObject().(*unstructured.Unstructured); ok {
		stored = old.Object
	}
	if problem := limits[resource.Resource].Check(object.Object, stored); problem != nil {
		return invalid(a, problem)
	}
	return nil
}
