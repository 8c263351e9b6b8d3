package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/filters"
	"tripod.dev/tripod/internal/release/freeze"
	"tripod.dev/tripod/internal/release/releaseorder"
)

var (
	releaseOrderResource = v1alpha1.GroupVersion.WithResource("releaseorders")
	freezeWindowResource = v1alpha1.GroupVersion.WithResource("freezewindows")
)

// releaseCheck records who creates and controls a ReleaseOrder, and validates ReleaseOrders and FreezeWindows. It also
// applies to the hub's own client, which the garbage collector uses. hub/access checks the permissions.
type releaseCheck struct {
	*admission.Handler
	hub kubernetes.Interface
}

var (
	_ admission.MutationInterface            = (*releaseCheck)(nil)
	_ admission.ValidationInterface          = (*releaseCheck)(nil)
	_ initializer.WantsExternalKubeClientSet = (*releaseCheck)(nil)
)

func newReleaseCheck() *releaseCheck {
	return &releaseCheck{Handler: admission.NewHandler(admission.Create, admission.Update, admission.Delete)}
}

func (c *releaseCheck) SetExternalKubeClientSet(hub kubernetes.Interface) { c.hub = hub }

func (c *releaseCheck) ValidateInitialization() error {
	if c.hub == nil {
		return errors.New("the plugin has no API client. Report this as a bug")
	}
	return nil
}

// Admit overwrites the user names that a client claims. On an update it restores omitted names, so that the original
// manifest can be applied again.
func (c *releaseCheck) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource() != releaseOrderResource {
		return nil
	}
	before, after, _ := versions[v1alpha1.ReleaseOrder](a)
	if after == nil {
		return nil // Validation rejects an undecodable object with a better message.
	}
	requester, impersonator := a.GetUserInfo().GetName(), filters.Impersonator(ctx)
	user := requester
	if impersonator != "" {
		user += " (impersonated by " + impersonator + ")"
	}
	var previous v1alpha1.ReleaseControl
	if before != nil {
		previous = before.Spec.Control
		requester, impersonator = cmp.Or(after.Spec.Requester, before.Spec.Requester), cmp.Or(after.Spec.Impersonator, before.Spec.Impersonator)
	}
	if after.Spec.Control.User = previous.User; after.Spec.Control == previous {
		user = previous.User
	}
	return errors.Join(setOrRemove(object, requester, "spec", "requester"), setOrRemove(object, impersonator, "spec", "impersonator"),
		setOrRemove(object, user, "spec", "control", "user"))
}

func setOrRemove(object *unstructured.Unstructured, value string, path ...string) error {
	if value == "" {
		unstructured.RemoveNestedField(object.Object, path...)
		return nil
	}
	return unstructured.SetNestedField(object.Object, value, path...)
}

// Validate implements admission.ValidationInterface.
func (c *releaseCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	switch {
	case a.GetResource() == freezeWindowResource:
		return validateFreezeWindow(a)
	case a.GetResource() != releaseOrderResource:
	case a.GetSubresource() == "":
		return c.validateOrder(ctx, a)
	case !filters.IsHub(a.GetUserInfo()):
		return admission.NewForbidden(a, errors.New("only the hub may write the status of a ReleaseOrder, because it assigns revisions to clusters. "+
			"Use spec.control to pause, resume or abort the order"))
	}
	return nil
}

func validateFreezeWindow(a admission.Attributes) error {
	_, window, err := versions[v1alpha1.FreezeWindow](a)
	if window == nil {
		return err
	}
	if err := freeze.Validate(window.Spec); err != nil {
		return invalid(a, field.Invalid(field.NewPath("spec", "recurring"), field.OmitValueType{}, err.Error()))
	}
	return nil
}

func (c *releaseCheck) validateOrder(ctx context.Context, a admission.Attributes) error {
	before, after, err := versions[v1alpha1.ReleaseOrder](a)
	switch {
	case err != nil || before == nil && after == nil:
		return err
	case before == nil:
		return invalid(a, releaseorder.Validate(after)...)
	case after != nil:
		return invalid(a, releaseorder.ValidateUpdate(before, after)...)
	}
	refusal := checkOrderDeletion(before)
	if refusal == nil || isTerminating(ctx, c.hub, a.GetNamespace()) {
		return nil
	}
	return apierrors.NewForbidden(releaseOrderResource.GroupResource(), before.Name, refusal)
}

// checkOrderDeletion protects an order from its start until its report has been archived.
func checkOrderDeletion(order *v1alpha1.ReleaseOrder) error {
	switch status := &order.Status; {
	case status.StartedAt != nil && !status.Finished():
		return fmt.Errorf("the order is still running. Wait until it has finished, or stop it with `tripodctl release abort %s/%s`", order.Namespace, order.Name)
	case status.Finished() && status.Evidence.Recent != "":
		return errors.New("the hub has not archived the order's report yet. Try again in a few seconds")
	}
	return nil
}

func isTerminating(ctx context.Context, hub kubernetes.Interface, name string) bool {
	namespace, err := hub.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	return err == nil && namespace.DeletionTimestamp != nil
}
