package admit

import (
	"context"

	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
)

// imagePolicyCheck validates an ImagePolicy's keys and hosts, which the schema cannot do.
type imagePolicyCheck struct{ *admission.Handler }

var _ admission.ValidationInterface = imagePolicyCheck{}

func newImagePolicyCheck() imagePolicyCheck {
	return imagePolicyCheck{admission.NewHandler(admission.Create, admission.Update)}
}

// Validate implements admission.ValidationInterface.
func (imagePolicyCheck) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if a.GetResource().GroupResource() != v1alpha1.Resource("imagepolicies") {
		return nil
	}
	_, policy, err := versions[v1alpha1.ImagePolicy](a)
	if policy == nil {
		return err
	}
	if problem := images.Validate(policy.Spec); problem != nil {
		return invalid(a, problem)
	}
	return nil
}
