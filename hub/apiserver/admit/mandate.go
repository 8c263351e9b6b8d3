package admit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/filters"
)

const (
	// annotationBreakGlass carries the reason of a break-glass request into the audit log.
	annotationBreakGlass = "tripod.dev/break-glass"
	maxRecordedEdits     = 16
)

var planResource = v1alpha1.GroupVersion.WithResource("recoveryplans")

// mandateCheck records who edits a plan, and closes the ways around a mandatory one. The engine
// checks each run again, which also covers the runs of whole centers.
type mandateCheck struct {
	*admission.Handler
	hub        dynamic.Interface
	authorizer authorizer.Authorizer
}

var (
	_ admission.MutationInterface   = (*mandateCheck)(nil)
	_ admission.ValidationInterface = (*mandateCheck)(nil)
)

func newMandateCheck() *mandateCheck {
	return &mandateCheck{Handler: admission.NewHandler(admission.Create, admission.Update, admission.Delete)}
}

func (c *mandateCheck) SetDynamicClient(hub dynamic.Interface) { c.hub = hub }

func (c *mandateCheck) SetAuthorizer(a authorizer.Authorizer) { c.authorizer = a }

func (c *mandateCheck) ValidateInitialization() error {
	if c.hub == nil || c.authorizer == nil {
		return errors.New("the plugin needs an API client and an authorizer. Report this as a bug")
	}
	return nil
}

// Admit overwrites whatever the client has written into a plan's list of edits.
func (c *mandateCheck) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource().GroupResource() != planResource.GroupResource() {
		return nil
	}
	var edits []v1alpha1.PlanEdit
	generation, changed := int64(1), true
	if old, ok := a.GetOldObject().(*unstructured.Unstructured); ok {
		edits = (&v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Annotations: old.GetAnnotations()}}).Edits()
		generation, changed = old.GetGeneration()+1, !reflect.DeepEqual(old.Object["spec"], object.Object["spec"])
	}
	if changed {
		user := a.GetUserInfo().GetName()
		if impersonator := filters.Impersonator(ctx); impersonator != "" {
			user = impersonator + " as " + user
		}
		edits = append(edits, v1alpha1.PlanEdit{Generation: generation, User: user})
	}
	if len(edits) == 0 {
		unstructured.RemoveNestedField(object.Object, "metadata", "annotations", v1alpha1.AnnotationEdits)
		return nil
	}
	text, err := json.Marshal(edits[max(0, len(edits)-maxRecordedEdits):])
	object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{v1alpha1.AnnotationEdits: string(text)}))
	return err
}

// Validate implements admission.ValidationInterface.
func (c *mandateCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if a.GetSubresource() != "" || filters.IsHub(a.GetUserInfo()) {
		return nil
	}
	switch resource := a.GetResource().GroupResource(); {
	case resource == planResource.GroupResource():
		return c.validatePlan(ctx, a)
	case resource == applicationResource && a.GetOperation() != admission.Create:
		return c.validateApplication(ctx, a)
	case resource == keySpaceResource.GroupResource():
		return c.validateKeySpace(ctx, a)
	case resource == runResource.GroupResource() && a.GetOperation() == admission.Create:
		return c.validateRun(ctx, a)
	}
	return nil
}

func (c *mandateCheck) validatePlan(ctx context.Context, a admission.Attributes) error {
	old, next, err := versions[v1alpha1.RecoveryPlan](a)
	mandatory := func(p *v1alpha1.RecoveryPlan) bool { return p != nil && p.Spec.Enforcement == v1alpha1.PlanMandatory }
	if err != nil || !mandatory(old) && !mandatory(next) {
		return err
	}
	// The garbage collector would delete a plan together with a new owner.
	if old != nil && next != nil && reflect.DeepEqual(old.Spec, next.Spec) && !gainsOwner(old, next) {
		return nil
	}
	name := a.GetName()
	if old != nil { // the deletion of a collection names no object
		name = old.Name
	}
	return c.require(ctx, a, v1alpha1.VerbMandate, planResource, name, "create, change or delete the mandatory plan "+name, "tripod:plan-owner")
}

// validateKeySpace keeps a requester from weakening spec.approvals, or from re-creating the KeySpace without it.
func (c *mandateCheck) validateKeySpace(ctx context.Context, a admission.Attributes) error {
	old, next, err := versions[v1alpha1.KeySpace](a)
	if old == nil || old.Spec.Approvals == nil || next != nil && reflect.DeepEqual(old.Spec.Approvals, next.Spec.Approvals) && !gainsOwner(old, next) {
		return err
	}
	what := fmt.Sprintf("change spec.approvals of KeySpace %s/%s, or delete it while it requires approvals", old.Namespace, old.Name)
	return c.require(ctx, a, v1alpha1.VerbMandate, keySpaceResource, old.Name, what, "tripod:plan-owner")
}

// validateApplication keeps an application and its datasets under their mandatory plans.
func (c *mandateCheck) validateApplication(ctx context.Context, a admission.Attributes) error {
	old, next, err := versions[v1alpha1.Application](a)
	if err != nil || old == nil {
		return err
	}
	releases := next == nil || gainsOwner(old, next) ||
		slices.ContainsFunc(old.DatasetNames(), func(name string) bool { return !slices.Contains(next.DatasetNames(), name) })
	if !releases && labels.Equals(old.Labels, next.Labels) {
		return nil
	}
	plans, err := c.plans(ctx)
	for _, plan := range plans {
		if plan.Governs(old) && (releases || !plan.Governs(next)) {
			what := fmt.Sprintf("take application %s/%s or one of its datasets out of the mandatory plan %s", old.Namespace, old.Name, plan.Name)
			if err := c.require(ctx, a, v1alpha1.VerbMandate, planResource, plan.Name, what, "tripod:plan-owner"); err != nil {
				return err
			}
		}
	}
	return err
}

func (c *mandateCheck) validateRun(ctx context.Context, a admission.Attributes) error {
	_, run, err := versions[v1alpha1.RecoveryRun](a)
	switch {
	case err != nil:
		return err
	case run.Spec.Override == v1alpha1.OverrideBreakGlass:
		audit.AddAuditAnnotation(ctx, annotationBreakGlass, run.Spec.Reason)
		return c.require(ctx, a, v1alpha1.VerbBreakGlass, runResource, run.Name, "bypass mandatory plans", "tripod:break-glass")
	case run.Spec.ForPlan(), run.Spec.Action == v1alpha1.ActionMoveSlots: // A move of slots changes no primary.
		return nil
	}
	ref := run.Spec.Application
	stored, err := c.hub.Resource(v1alpha1.GroupVersion.WithResource("applications")).Namespace(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	if err != nil {
		return nil // The engine decides, so that a failed read does not refuse a failover.
	}
	app, err := typedObject[v1alpha1.Application](stored)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	plans, _ := c.plans(ctx)
	if why := run.Spec.BypassedPlan(app, plans); why != "" {
		return admission.NewForbidden(a, errors.New(why))
	}
	return nil
}

func (c *mandateCheck) plans(ctx context.Context) ([]*v1alpha1.RecoveryPlan, error) {
	list, err := c.hub.Resource(planResource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, apierrors.NewInternalError(fmt.Errorf("cannot list the recovery plans: %w", err))
	}
	plans := make([]*v1alpha1.RecoveryPlan, len(list.Items))
	for i := range list.Items {
		if plans[i], err = typedObject[v1alpha1.RecoveryPlan](&list.Items[i]); err != nil {
			return nil, apierrors.NewInternalError(err)
		}
	}
	return plans, nil
}

// require refuses a user who lacks a verb. role names the built-in role that has it.
func (c *mandateCheck) require(ctx context.Context, a admission.Attributes, verb string, resource schema.GroupVersionResource, name, what, role string) error {
	decision, _, err := c.authorizer.Authorize(ctx, authorizer.AttributesRecord{User: a.GetUserInfo(), Verb: verb,
		APIGroup: resource.Group, APIVersion: resource.Version, Resource: resource.Resource, Name: name, ResourceRequest: true})
	switch {
	case decision == authorizer.DecisionAllow:
		return nil
	case err != nil:
		return apierrors.NewInternalError(fmt.Errorf("cannot check whether %q may %s: %w", a.GetUserInfo().GetName(), what, err))
	}
	return admission.NewForbidden(a,
		fmt.Errorf("user %q may not %s. That requires the RBAC verb %q on %s, which the role %s grants",
			a.GetUserInfo().GetName(), what, verb, resource.Resource, role))
}

// versions decodes the object before and after a request. Each is nil where there is none.
func versions[T any](a admission.Attributes) (old, next *T, err error) {
	decode := func(object runtime.Object) (*T, error) {
		if object == nil {
			return nil, nil
		}
		return typedObject[T](object)
	}
	old, errOld := decode(a.GetOldObject())
	next, errNext := decode(a.GetObject())
	if err := errors.Join(errOld, errNext); err != nil {
		return nil, nil, apierrors.NewBadRequest(err.Error())
	}
	return old, next, nil
}
