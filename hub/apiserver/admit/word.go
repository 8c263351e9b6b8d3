package admit

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// wordCheck refuses an Approval that would not count, with the reason and the words that would.
type wordCheck struct {
	*admission.Handler
	hub dynamic.Interface
}

var _ admission.ValidationInterface = (*wordCheck)(nil)

func newWordCheck() *wordCheck { return &wordCheck{Handler: admission.NewHandler(admission.Create)} }

func (c *wordCheck) SetDynamicClient(hub dynamic.Interface) { c.hub = hub }

func (c *wordCheck) ValidateInitialization() error {
	if c.hub == nil {
		return errors.New("the plugin has no API client. Report this as a bug")
	}
	return nil
}

// Validate implements admission.ValidationInterface.
func (c *wordCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if a.GetResource().GroupResource() != v1alpha1.Resource("approvals") || holdsSignature(a) {
		return nil
	}
	word, err := typedObject[v1alpha1.Approval](a.GetObject())
	if err != nil || word.Spec.RunUID == "" { // the discard of a copy has no run
		return err
	}
	if _, ok := releaseorder.ParseResourceName(word.Spec.Run); ok { // validateReleaseApproval has checked it.
		return nil
	}
	stored, err := c.hub.Resource(runResource).Get(ctx, word.Spec.Run, metav1.GetOptions{})
	if err != nil {
		return err
	}
	run, err := typedObject[v1alpha1.RecoveryRun](stored)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	why := run.Refuses(&word.Spec)
	if why == "" {
		return nil
	}
	if _, err := c.hub.Resource(a.GetResource()).Get(ctx, word.Name, metav1.GetOptions{}); err == nil {
		return apierrors.NewAlreadyExists(a.GetResource().GroupResource(), word.Name) // a repetition learns that the word was taken
	}
	return conflictWith(run, v1alpha1.CauseWordRefused, why)
}
