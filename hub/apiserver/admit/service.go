package admit

import (
	"context"
	"errors"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ServiceRefusals are the reasons against a write of a GlobalService; before is nil for a new one.
type ServiceRefusals func(before, after *v1alpha1.GlobalService) []string

// serviceCheck refuses a GlobalService that its traffic drivers could not serve.
type serviceCheck struct {
	*admission.Handler
	refusals ServiceRefusals
}

var _ admission.ValidationInterface = (*serviceCheck)(nil)

func newServiceCheck(refusals ServiceRefusals) *serviceCheck {
	return &serviceCheck{admission.NewHandler(admission.Create, admission.Update), refusals}
}

// Validate implements admission.ValidationInterface.
func (c *serviceCheck) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if c.refusals == nil || a.GetSubresource() != "" || a.GetResource().GroupResource() != v1alpha1.Resource("globalservices") {
		return nil
	}
	var before *v1alpha1.GlobalService
	after, err := typedObject[v1alpha1.GlobalService](a.GetObject())
	if err == nil && a.GetOperation() == admission.Update {
		before, err = typedObject[v1alpha1.GlobalService](a.GetOldObject())
	}
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	if reasons := c.refusals(before, after); len(reasons) > 0 {
		return admission.NewForbidden(a, errors.New(strings.Join(reasons, "; ")))
	}
	return nil
}
