package admit

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// datasetCheck refuses a dataset that no agent could drive.
type datasetCheck struct {
	*admission.Handler
	drivers []string
}

var _ admission.ValidationInterface = (*datasetCheck)(nil)

func newDatasetCheck(drivers []string) *datasetCheck {
	return &datasetCheck{Handler: admission.NewHandler(admission.Create, admission.Update), drivers: drivers}
}

func (d *datasetCheck) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource().GroupResource() != v1alpha1.Resource("datasets") {
		return nil
	}
	driver, _, _ := unstructured.NestedString(object.Object, "spec", "driver") // the schema has checked the type
	for _, known := range d.drivers {
		if driver == known {
			return nil
		}
	}
	return admission.NewForbidden(a, fmt.Errorf("spec.driver %q is unknown: the drivers of this hub are %q; one that runs beside the agents is named under drivers in the configuration of every hub member", driver, d.drivers))
}
