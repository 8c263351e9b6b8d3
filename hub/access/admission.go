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

// annotationRefused tells the audit log of a write that passed because the rules only warn.
const annotationRefused = "access.tripod.dev/would-refuse"

// marks are the annotations by which the hub says, by resource, that the rules have judged an object.
var marks = map[schema.GroupResource]string{
	v1alpha1.Resource("placements"):    v1alpha1.AnnotationClusters,
	v1alpha1.Resource("recoveryplans"): v1alpha1.AnnotationJudged,
}

// Admit is mutating admission for everybody but the hub itself. It marks a Placement or a
// RecoveryPlan that Validate is about to judge, whatever the client has written there.
func (r *Rules) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	mark := marks[a.GetResource().GroupResource()]
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if mark == "" || !ok || a.GetSubresource() != "" || !changes(a) {
		return nil
	}
	if mark == v1alpha1.AnnotationClusters {
		if err := markClusterWide(ctx, r.judge(a.GetUserInfo()), object); err != nil {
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
			return nil // the schema refuses it, in better words
		}
		if err := r.cfg.Catalog.WaitSynced(ctx); err != nil {
			return apierrors.NewInternalError(err)
		}
		value = usableClusters(ctx, r.judge(a.GetUserInfo()), before, after)
	}
	object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{mark: value}))
	return nil
}

// Validate is validating admission for everybody but the hub itself.
func (r *Rules) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	j := r.judge(a.GetUserInfo())
	if err := judgeRequest(ctx, j, a, o); err != nil {
		return apierrors.NewInternalError(err)
	}
	verdict, enforced := j.verdict(), r.cfg.Server.Enforced() || j.strict
	for _, text := range slices.Concat(j.obstacles, j.warnings) {
		warning.AddWarning(ctx, "", text)
	}
	if verdict == "" {
		return nil
	}
	r.refusals.WithLabelValues(a.GetResource().GroupResource().String(), strconv.FormatBool(enforced)).Inc()
	if enforced {
		return admission.NewForbidden(a, errors.New(verdict))
	}
	warning.AddWarning(ctx, "", "this will be refused after `tripodctl access enforce`: "+verdict)
	audit.AddAuditAnnotation(ctx, annotationRefused, verdict)
	return nil
}

func (r *Rules) judge(u user.Info) *judgement {
	return &judgement{person: person{u, r.cfg.Server.RBAC()}, rules: r, hosts: &hostOwners{}}
}

// judgeRequest finds the rule of a request.
func judgeRequest(ctx context.Context, j *judgement, a admission.Attributes, o admission.ObjectInterfaces) error {
	resource := a.GetResource()
	if resource == namespaces {
		judgeNamespace(ctx, j, a)
		return nil
	}
	if a.GetNamespace() != "" || !v1alpha1.NeverPlaced(a.GetKind().GroupKind()) {
		if err := j.rules.cfg.Catalog.WaitSynced(ctx); err != nil {
			return err
		}
	}
	switch {
	case resource.Group != v1alpha1.GroupVersion.Group:
		return judgeTemplate(ctx, j, a, o)
	case a.GetSubresource() != "" || resource.Resource == "tombstones" || resource.Resource == "placementslices":
		judgeDecision(ctx, j, a)
	case kindRules[resource.Resource] != nil && changes(a):
		return kindRules[resource.Resource](ctx, j, a.GetOldObject(), a.GetObject())
	}
	return nil
}

// kindRules has the rule of each of Tripod's resources that people write and that reaches further
// than itself.
var kindRules = map[string]func(ctx context.Context, j *judgement, before, after runtime.Object) error{
	"placements":     decoded(judgePlacement),
	"datasets":       decoded(judgeDataset),
	"applications":   decoded(judgeApplication),
	"globalservices": decoded(judgeService),
	"backuppolicies": decoded(judgeBackupPolicy),
	"clusters":       decoded(judgeCluster),
	"recoveryplans":  decoded(judgePlan),
	"recoveryruns":   decoded(judgeOrder),
	"approvals":      decoded(judgeApproval),
}

func decoded[T any](judge rule[T]) func(context.Context, *judgement, runtime.Object, runtime.Object) error {
	return func(ctx context.Context, j *judgement, old, next runtime.Object) error {
		before, err1 := decode[T](old)
		after, err2 := decode[T](next)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		return judge(ctx, j, before, after)
	}
}

// changes is false for an update of a custom resource that leaves its spec, its mark and its
// owners, with whom the garbage collector would delete it.
func changes(a admission.Attributes) bool {
	before, existed := a.GetOldObject().(*unstructured.Unstructured)
	after, exists := a.GetObject().(*unstructured.Unstructured)
	if !existed || !exists {
		return true
	}
	mark := marks[a.GetResource().GroupResource()]
	judged := [][]string{{"spec"}, {"metadata", "annotations", mark}, {"metadata", "annotations", v1alpha1.AnnotationClusterWide}, {"metadata", "ownerReferences"}}
	return slices.ContainsFunc(judged, func(field []string) bool {
		old, _, _ := unstructured.NestedFieldNoCopy(before.Object, field...)
		next, _, _ := unstructured.NestedFieldNoCopy(after.Object, field...)
		return !reflect.DeepEqual(old, next)
	})
}
