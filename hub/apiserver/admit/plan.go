package admit

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/condition"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// planCheck refuses a plan with a condition that could never be evaluated: who wrote
// it would learn that from preflight within a minute, or in the disaster. A condition
// that is there already is left alone, so that a plan which an older hub has taken can
// still be changed.
type planCheck struct {
	*admission.Handler
}

var _ admission.ValidationInterface = (*planCheck)(nil)

func newPlanCheck() *planCheck {
	return &planCheck{Handler: admission.NewHandler(admission.Create, admission.Update)}
}

// Validate implements admission.ValidationInterface.
func (c *planCheck) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource().GroupResource() != v1alpha1.Resource("recoveryplans") {
		return nil
	}
	plan, err := typedObject[v1alpha1.RecoveryPlan](object)
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	present := map[string]bool{}
	if old, ok := a.GetOldObject().(*unstructured.Unstructured); ok {
		before, err := typedObject[v1alpha1.RecoveryPlan](old)
		if err != nil {
			return apierrors.NewBadRequest(err.Error())
		}
		for _, h := range before.Spec.Hooks {
			if h.Wait != nil {
				present[h.Wait.Condition] = true
			}
		}
	}
	var faults field.ErrorList
	for i, h := range plan.Spec.Hooks {
		if h.Plan != nil && (!h.OfWholePlan() || plan.Spec.Use == v1alpha1.PlanAutomatic) {
			why := "a hook can call another plan only at BeforePlan, BeforeWave, AfterWave or AfterPlan"
			if h.OfWholePlan() {
				why = `a plan that runs automatically cannot call another plan. Set spec.use to "Ordered", so that this plan runs only on request`
			}
			faults = append(faults, field.Invalid(field.NewPath("spec", "hooks").Index(i).Child("plan"), h.Plan.Name, why))
		}
		faults = append(faults, validateShift(field.NewPath("spec", "hooks").Index(i), h)...)
		if h.Wait == nil || present[h.Wait.Condition] {
			continue
		}
		if _, err := condition.Compile(h.Wait.Condition); err != nil {
			faults = append(faults, field.Invalid(field.NewPath("spec", "hooks").Index(i).Child("wait", "condition"), h.Wait.Condition, err.Error()))
		}
	}
	if len(faults) == 0 {
		return nil
	}
	return apierrors.NewInvalid(a.GetKind().GroupKind(), a.GetName(), faults)
}

// validateShift rejects a gradual weights hook that cannot finish within its timeout.
func validateShift(path *field.Path, h v1alpha1.PlanHook) field.ErrorList {
	const proofSeconds = 2
	w := h.Weights
	if w == nil {
		return nil
	}
	if w.Steps <= 1 && w.IntervalSeconds > 0 {
		return field.ErrorList{field.Invalid(path.Child("weights", "intervalSeconds"), w.IntervalSeconds, "the interval between traffic shift steps has "+
			"no effect with a single step. Set weights.steps to 2 or more, or remove the interval")}
	}
	if needed := (w.Steps-1)*w.IntervalSeconds + w.Steps*proofSeconds; w.Steps > 1 && h.TimeoutSeconds < needed {
		return field.ErrorList{field.Invalid(path.Child("timeoutSeconds"), h.TimeoutSeconds, fmt.Sprintf(
			"the timeout is too short for this traffic shift, which needs at least %d seconds. "+
				"Raise timeoutSeconds (up to 3600), or lower weights.steps or weights.intervalSeconds",
			needed))}
	}
	return nil
}
