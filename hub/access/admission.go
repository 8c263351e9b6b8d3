package access

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/warning"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// annotationRefused marks in the audit log a write that passed only because the rules are not enforced.
const annotationRefused = "access.tripod.dev/would-refuse"

// marks are the annotations, by resource, with which the hub records that the rules have checked an
// object.
var marks = map[schema.GroupResource]string{
	v1alpha1.Resource("placements"):    v1alpha1.AnnotationClusters,
	v1alpha1.Resource("recoveryplans"): v1alpha1.AnnotationJudged,
}

// Admit is mutating admission for every user except the hub itself. It marks a Placement or a RecoveryPlan
// that Validate is about to check, and overwrites any mark from the client. It also completes a ReleaseOrder.
func (r *Rules) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	mark := marks[a.GetResource().GroupResource()]
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if ok && a.GetResource() == tripod("releaseorders") && a.GetSubresource() == "" {
		return admitOrder(ctx, r.newCheck(a.GetUserInfo()), a.GetOldObject(), object)
	}
	if mark == "" || !ok || a.GetSubresource() != "" || !changes(a) {
		return nil
	}
	if mark == v1alpha1.AnnotationClusters {
		if err := markClusterWide(ctx, r.newCheck(a.GetUserInfo()), object); err != nil {
			return apierrors.NewInternalError(err)
		}
	}
	if !r.cfg.Server.Enforced() {
		unstructured.RemoveNestedField(object.Object, "metadata", "annotations", mark)
		return nil
	}
	value := "true"
	if mark == v1alpha1.AnnotationClusters {
		before, _ := decode[v1alpha1.Placement](a.GetOldObject())
		after, _ := decode[v1alpha1.Placement](object)
		if after == nil {
			return nil // the schema rejects it with a better message
		}
		if err := r.cfg.Catalog.WaitSynced(ctx); err != nil {
			return apierrors.NewInternalError(err)
		}
		value = usableClusters(ctx, r.newCheck(a.GetUserInfo()), before, after)
	}
	object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{mark: value}))
	return nil
}

// Validate is validating admission for every user except the hub itself.
func (r *Rules) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	c := r.newCheck(a.GetUserInfo())
	if err := checkRequest(ctx, c, a, o); err != nil {
		return apierrors.NewInternalError(err)
	}
	if err := checkRequiredApprovals(ctx, c, a, o); err != nil {
		return apierrors.NewInternalError(err)
	}
	verdict, enforced := c.summary(), r.cfg.Server.Enforced() || c.strict
	for _, text := range slices.Concat(c.obstacles, c.warnings) {
		warning.AddWarning(ctx, "", text)
	}
	if verdict == "" || !enforced {
		c.recordBypasses(ctx, a.IsDryRun())
	}
	if verdict == "" {
		return nil
	}
	r.refusals.WithLabelValues(a.GetResource().GroupResource().String(), strconv.FormatBool(enforced)).Inc()
	if enforced {
		return admission.NewForbidden(a, errors.New(verdict))
	}
	warning.AddWarning(ctx, "",
		verdict+". This request is allowed for now, but will be refused after an administrator runs `tripodctl access enforce`")
	audit.AddAuditAnnotation(ctx, annotationRefused, verdict)
	return nil
}

func (r *Rules) newCheck(u user.Info) *check {
	return &check{principal: principal{u, r.cfg.Server.RBAC()}, rules: r, hosts: &hostOwners{}}
}

// checkRequest applies the rule for a request.
func checkRequest(ctx context.Context, c *check, a admission.Attributes, o admission.ObjectInterfaces) error {
	resource := a.GetResource()
	if resource == namespaces {
		checkNamespace(ctx, c, a)
		return nil
	}
	if a.GetNamespace() != "" || !v1alpha1.NeverPlaced(a.GetKind().GroupKind()) {
		if err := c.rules.cfg.Catalog.WaitSynced(ctx); err != nil {
			return err
		}
	}
	switch {
	case resource.Group != v1alpha1.GroupVersion.Group:
		if err := checkRevisionSecret(c, a, o); err != nil {
			return err
		}
		return checkTemplate(ctx, c, a, o)
	case a.GetSubresource() != "" || slices.Contains([]string{"tombstones", "placementslices", "cronjobhistories", "applicationhistories"}, resource.Resource):
		checkDecision(ctx, c, a)
	case resource.Resource == "placements" && !changes(a):
		return decoded(checkReleaseRequest)(ctx, c, a.GetOldObject(), a.GetObject())
	case resource.Resource == "imagepolicies" && changes(a):
		return decoded(checkImagePolicy)(ctx, c, a.GetOldObject(), a.GetObject())
	case resource.Resource == "fleetquotas" && a.GetOperation() == admission.Create:
		requireOrderSupport(c, "a FleetQuota")
	case resource.Resource == "freezewindows" && a.GetOperation() == admission.Create:
		requireOrderSupport(c, "a FreezeWindow")
	case kindRules[resource.Resource] != nil && changes(a):
		return kindRules[resource.Resource](ctx, c, a.GetOldObject(), a.GetObject())
	}
	return nil
}

// kindRules has a rule for each of Tripod's resources that users write and that affects more than itself.
var kindRules = map[string]func(ctx context.Context, c *check, before, after runtime.Object) error{
	"placements":     decoded(checkPlacement),
	"datasets":       decoded(checkDataset),
	"applications":   decoded(checkApplication),
	"globalservices": decoded(checkService),
	"isolations":     decoded(checkIsolation),
	"keyspaces":      decoded(checkKeySpace),
	"backuppolicies": decoded(checkBackupPolicy),
	"clusters":       decoded(checkCluster),
	"recoveryplans":  decoded(checkPlan),
	"recoveryruns":   decoded(checkRun),
	"releaseorders":  decoded(checkReleaseOrder),
	"approvals":      decoded(checkApproval),
}

func decoded[T any](apply rule[T]) func(context.Context, *check, runtime.Object, runtime.Object) error {
	return func(ctx context.Context, c *check, old, next runtime.Object) error {
		before, err1 := decode[T](old)
		after, err2 := decode[T](next)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		return apply(ctx, c, before, after)
	}
}

// changes is false for an update of a custom resource that changes neither its spec, its mark nor its
// owners. Owners matter because the garbage collector deletes an object with them.
func changes(a admission.Attributes) bool {
	before, existed := a.GetOldObject().(*unstructured.Unstructured)
	after, exists := a.GetObject().(*unstructured.Unstructured)
	if !existed || !exists {
		return true
	}
	mark := marks[a.GetResource().GroupResource()]
	checked := [][]string{{"spec"}, {"metadata", "annotations", mark}, {"metadata", "annotations", v1alpha1.AnnotationClusterWide},
		{"metadata", "ownerReferences"}}
	return slices.ContainsFunc(checked, func(field []string) bool {
		old, _, _ := unstructured.NestedFieldNoCopy(before.Object, field...)
		next, _, _ := unstructured.NestedFieldNoCopy(after.Object, field...)
		return !reflect.DeepEqual(old, next)
	})
}
