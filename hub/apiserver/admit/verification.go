package admit

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// verificationDefaults schedules the verification of a new Dataset. A default in the schema would also start
// reading the databases of stored Datasets after an upgrade.
type verificationDefaults struct{ *admission.Handler }

func newVerificationDefaults() verificationDefaults {
	return verificationDefaults{admission.NewHandler(admission.Create, admission.Update)}
}

// Admit implements admission.MutationInterface. An update that omits the field keeps the default schedule.
func (verificationDefaults) Admit(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetResource().GroupResource() != v1alpha1.Resource("datasets") || a.GetSubresource() != "" {
		return nil
	}
	standard := v1alpha1.VerificationPolicy{Schedule: v1alpha1.DefaultVerificationSchedule}
	if a.GetOperation() == admission.Update {
		if stored, err := typedObject[v1alpha1.Dataset](a.GetOldObject()); err != nil || !ptr.Equal(stored.Spec.Verification, &standard) {
			return err
		}
	}
	if d, err := typedObject[v1alpha1.Dataset](object); err != nil || d.Spec.Verification != nil || !d.Verifiable() {
		return nil //nolint:nilerr // Schema validation names the field that cannot be decoded.
	}
	return unstructured.SetNestedField(object.Object, standard.Schedule, "spec", "verification", "schedule")
}
