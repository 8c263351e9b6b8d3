package admit

import (
	"context"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/direct"
	"tripod.dev/tripod/hub/apiserver/filters"
)

// orderCheck refuses a person's order while a rival is unfinished: there is one move at a
// time. Two orders of the same instant may both pass; the engine then ends the later run.
type orderCheck struct {
	*admission.Handler
	runs *direct.StoredRuns
}

var _ admission.ValidationInterface = (*orderCheck)(nil)

func newOrderCheck(runs *direct.StoredRuns) *orderCheck {
	return &orderCheck{admission.NewHandler(admission.Create), runs}
}

// Validate implements admission.ValidationInterface.
func (c *orderCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if a.GetResource().GroupResource() != runResource.GroupResource() || filters.IsHub(a.GetUserInfo()) {
		return nil
	}
	order, err := typedObject[v1alpha1.RecoveryRun](a.GetObject())
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	first, err := c.inTheWay(ctx, &order.Spec)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	if first == nil {
		return nil
	}
	switch namesake, err := c.runs.Named(ctx, order.Name); {
	case err != nil:
		return apierrors.NewInternalError(err)
	case namesake != nil:
		return nil // the storage answers AlreadyExists, on which scripts rely
	}
	reason, message := order.Spec.RefusedFor(first)
	return conflictWith(first, reason, message)
}

// inTheWay returns the run that the order repeats, else the oldest rival that does not
// give way to the order, else nil.
func (c *orderCheck) inTheWay(ctx context.Context, order *v1alpha1.RecoveryRunSpec) (*v1alpha1.RecoveryRun, error) {
	unfinished, err := c.runs.Unfinished(ctx)
	if err != nil {
		return nil, err
	}
	var rivals []*v1alpha1.RecoveryRun
	for _, run := range unfinished {
		switch {
		case !order.Rivals(&run.Spec) || order.InsteadOf == run.Name:
		case order.Repeats(&run.Spec):
			return run, nil
		default:
			rivals = append(rivals, run)
		}
	}
	for _, run := range rivals {
		if !order.Displaces(&run.Spec) {
			return run, nil
		}
		if changed, err := c.runs.Changed(ctx, run); err != nil || changed {
			return run, err
		}
	}
	return nil, nil
}

// conflictWith is a conflict whose details name a run. Its one cause has the reason, and that
// run's name as its message.
func conflictWith(run *v1alpha1.RecoveryRun, reason, message string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusConflict, Reason: metav1.StatusReasonConflict, Message: message,
		Details: &metav1.StatusDetails{Group: runResource.Group, Kind: runResource.Resource, Name: run.Name, UID: run.UID,
			Causes: []metav1.StatusCause{{Type: metav1.CauseType(reason), Message: run.Name}}},
	}}
}
