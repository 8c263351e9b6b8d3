package admit

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// validatePlan guards the hooks that make Jobs, scale and set weights. Agents and the hub do that
// with their own rights, so who may write plans could otherwise run anything anywhere.
func (c *rightsCheck) validatePlan(ctx context.Context, a admission.Attributes, object *unstructured.Unstructured) error {
	plan, err := typedObject[v1alpha1.RecoveryPlan](object)
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	jobs := false
	for _, h := range plan.Spec.Hooks {
		site := h.Site()
		if site.Field == "" {
			continue
		}
		jobs = true
		if v1alpha1.ReservedNamespace(site.Namespace) {
			return admission.NewForbidden(a, fmt.Errorf(
				"hook %s may not use a %s in namespace %s, because that namespace belongs to Kubernetes or to Tripod. Choose another namespace",
				h.Name, site.Object, site.Namespace))
		}
	}
	if !jobs {
		return nil
	}
	return c.allow(ctx, a, v1alpha1.VerbRunJobs, v1alpha1.GroupVersion.WithResource("recoveryplans"), a.GetName(),
		"write a plan whose hooks run Jobs in clusters, scale workloads or set traffic weights")
}
