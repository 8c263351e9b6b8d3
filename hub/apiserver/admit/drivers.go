package admit

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DriverCheck finds what a dataset's driver could not carry out.
type DriverCheck func(*v1alpha1.Dataset) field.ErrorList

// datasetCheck refuses a dataset that no agent could drive.
type datasetCheck struct {
	*admission.Handler
	drivers []string
	check   DriverCheck
}

var _ admission.ValidationInterface = (*datasetCheck)(nil)

func newDatasetCheck(drivers []string, check DriverCheck) *datasetCheck {
	return &datasetCheck{Handler: admission.NewHandler(admission.Create, admission.Update), drivers: drivers, check: check}
}

func (d *datasetCheck) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource().GroupResource() != v1alpha1.Resource("datasets") {
		return nil
	}
	driver, _, _ := unstructured.NestedString(object.Object, "spec", "driver") // the schema has checked the type
	if slices.Contains(d.drivers, driver) {
		return d.askDriver(a)
	}
	return admission.NewForbidden(a,
		fmt.Errorf("spec.driver %q is unknown; the drivers of this hub are %q. To use an external driver, "+
			"add it to \"drivers\" in every hub member's configuration file", driver, d.drivers))
}

// askDriver lets through what was wrong in the stored object already: a dataset from before a
// check was made must stay editable and deletable.
func (d *datasetCheck) askDriver(a admission.Attributes) error {
	if d.check == nil {
		return nil
	}
	dataset, err := typedObject[v1alpha1.Dataset](a.GetObject())
	if err != nil {
		return err
	}
	errs := d.check(dataset)
	if stored, err := typedObject[v1alpha1.Dataset](a.GetOldObject()); err == nil && len(errs) > 0 {
		for _, old := range d.check(stored) {
			errs = slices.DeleteFunc(errs, func(e *field.Error) bool { return e.Error() == old.Error() })
		}
	}
	if len(errs) > 0 {
		return apierrors.NewInvalid(a.GetKind().GroupKind(), a.GetName(), errs)
	}
	return nil
}
