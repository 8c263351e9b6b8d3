package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// releaseOrderOf returns the ReleaseOrder that an Approval names, and false if it names a run or a discard.
func releaseOrderOf(approval *unstructured.Unstructured) (types.NamespacedName, bool) {
	name, _, _ := unstructured.NestedString(approval.Object, "spec", "run")
	return releaseorder.ParseResourceName(name)
}

// readReleaseOrder returns an order without a UID if there is none.
func (s *stamp) readReleaseOrder(ctx context.Context, key types.NamespacedName) (*v1alpha1.ReleaseOrder, error) {
	object, err := s.hub.Resource(releaseOrderResource).Namespace(key.Namespace).Get(ctx, key.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return &v1alpha1.ReleaseOrder{}, nil
	}
	if err != nil {
		return nil, apierrors.NewInternalError(fmt.Errorf("cannot read ReleaseOrder %s: %w", key, err))
	}
	return typedObject[v1alpha1.ReleaseOrder](object)
}

// stampReleaseApproval records the approver, and binds the Approval to the order's UID unless the client has done so.
func (s *stamp) stampReleaseApproval(ctx context.Context, approval *unstructured.Unstructured, key types.NamespacedName, who user.Info) error {
	order, err := s.readReleaseOrder(ctx, key)
	if err != nil {
		return err
	}
	required := sets.New[string]()
	if _, policy := releaseorder.PendingApproval(order); policy != nil {
		required.Insert(policy.Groups...)
	}
	uid, _, _ := unstructured.NestedString(approval.Object, "spec", "runUID")
	return setSpec(approval, map[string]any{
		"runUID": cmp.Or(uid, string(order.UID)), "approver": who.GetName(), "approverGroups": anys(limitGroups(who.GetGroups(), required)),
	})
}

// validateReleaseApproval refuses an Approval that its user may not give, or that would not count.
func (s *stamp) validateReleaseApproval(ctx context.Context, a admission.Attributes, key types.NamespacedName) error {
	approval, err := typedObject[v1alpha1.Approval](a.GetObject())
	if err != nil {
		return err
	}
	order, err := s.readReleaseOrder(ctx, key)
	if err != nil {
		return err
	}
	name := a.GetUserInfo().GetName()
	requester := name == order.Spec.Requester || name == order.Spec.Impersonator
	switch denied := s.namespaceWithoutApprove(ctx, a.GetUserInfo(), key, order); {
	case requester && approval.Spec.Decision == v1alpha1.DecisionApprove:
		return admission.NewForbidden(a, fmt.Errorf("user %q requested ReleaseOrder %s and therefore cannot approve it. A different user must approve it", name, key))
	case !requester && denied != "":
		return admission.NewForbidden(a, fmt.Errorf("user %q may not approve or reject ReleaseOrder %s. "+
			`That requires the RBAC verb "approve" on releaseorders in namespace %s, which the role tripod:approver grants`, name, key, denied))
	case order.UID == "":
		return admission.NewForbidden(a, fmt.Errorf("ReleaseOrder %s does not exist. `tripodctl release list` lists the orders", key))
	}
	mismatch := checkReleaseApproval(order, &approval.Spec, requester)
	if mismatch == nil {
		return nil
	}
	// A client that repeats its request after the stage has started learns that the first request succeeded.
	if _, err := s.hub.Resource(a.GetResource()).Get(ctx, approval.Name, metav1.GetOptions{}); err == nil {
		return apierrors.NewAlreadyExists(a.GetResource().GroupResource(), approval.Name)
	}
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusConflict, Reason: metav1.StatusReasonConflict,
		Message: fmt.Sprintf("ReleaseOrder %s %v. See `tripodctl release show %[1]s`", key, mismatch),
		Details: &metav1.StatusDetails{Group: releaseOrderResource.Group, Kind: releaseOrderResource.Resource, Name: order.Name, UID: order.UID,
			Causes: []metav1.StatusCause{{Type: v1alpha1.CauseWordRefused}}},
	}}
}

// namespaceWithoutApprove returns a namespace of the order or of its Placements in which a user lacks the verb approve,
// or an empty string.
func (s *stamp) namespaceWithoutApprove(ctx context.Context, who user.Info, key types.NamespacedName, order *v1alpha1.ReleaseOrder) string {
	for _, namespace := range append([]string{key.Namespace}, releaseorder.Namespaces(order)...) {
		request := authorizer.AttributesRecord{
			User: who, Verb: "approve", APIGroup: releaseOrderResource.Group, APIVersion: releaseOrderResource.Version,
			Resource: releaseOrderResource.Resource, Namespace: namespace, ResourceRequest: true,
		}
		if namespace == key.Namespace { // In another namespace, the same name means another order.
			request.Name = key.Name
		}
		if decision, _, _ := s.authorizer.Authorize(ctx, request); decision != authorizer.DecisionAllow {
			return namespace
		}
	}
	return ""
}

// checkReleaseApproval returns why an Approval would not count. The error continues a sentence whose subject is the order.
func checkReleaseApproval(order *v1alpha1.ReleaseOrder, approval *v1alpha1.ApprovalSpec, requester bool) error {
	switch step, policy := releaseorder.PendingApproval(order); {
	case approval.RunUID != order.UID:
		return fmt.Errorf("does not have the UID %q. It may have been re-created since your review", approval.RunUID)
	case step == nil || order.Status.Finished():
		return errors.New("is not waiting for an approval")
	case approval.Step != step.Stage:
		return fmt.Errorf("is waiting for an approval of stage %s, not of %q", step.Stage, approval.Step)
	case approval.Digest != order.Status.Digest:
		return fmt.Errorf("does not have the digest %q. An approval must repeat the digest of the order that you have reviewed", approval.Digest)
	case !requester && len(policy.Groups) > 0 && !slices.ContainsFunc(approval.ApproverGroups, sets.New(policy.Groups...).Has):
		return fmt.Errorf("requires an approver from one of the groups %s, and user %q is in none of them", strings.Join(policy.Groups, ", "), approval.Approver)
	}
	return nil
}
