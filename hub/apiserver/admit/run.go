package admit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/direct"
)

// runCheck keeps a run that has begun, and its application, until the run has ended. The
// journal is what the next leader goes on from: without it the dataset stays fenced and is
// promoted nowhere, and nobody removes a drill's copy. The check holds for the hub's own
// client, too, which the garbage collector uses.
type runCheck struct {
	*admission.Handler
	runs       *direct.StoredRuns
	authorizer authorizer.Authorizer
}

var (
	_ admission.ValidationInterface = (*runCheck)(nil)
	_ initializer.WantsAuthorizer   = (*runCheck)(nil)

	applicationResource = v1alpha1.Resource("applications")
)

func newRunCheck(runs *direct.StoredRuns) *runCheck {
	return &runCheck{Handler: admission.NewHandler(admission.Create, admission.Update, admission.Delete), runs: runs}
}

func (c *runCheck) SetAuthorizer(a authorizer.Authorizer) { c.authorizer = a }

func (c *runCheck) ValidateInitialization() error {
	if c.authorizer == nil {
		return errors.New("the plugin has no authorizer. Report this as a bug")
	}
	return nil
}

// Validate implements admission.ValidationInterface.
func (c *runCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	resource := a.GetResource().GroupResource()
	old, _ := a.GetOldObject().(metav1.Object)
	next, _ := a.GetObject().(metav1.Object)
	if resource == runResource.GroupResource() && gainsOwner(old, next) {
		if err := c.mayDelete(ctx, a); err != nil {
			return err
		}
	}
	if !removes(old, next) {
		return nil
	}
	var why string
	var err error
	switch resource {
	case runResource.GroupResource():
		why, err = c.keepsRun(ctx, a.GetOldObject())
	case applicationResource:
		why, err = c.keepsApplication(ctx, v1alpha1.ApplicationReference{Namespace: old.GetNamespace(), Name: old.GetName()})
	case apiextensionsv1.Resource("customresourcedefinitions"):
		why, err = c.keepsKind(ctx, old.GetName())
	}
	switch {
	case err != nil:
		return apierrors.NewInternalError(err)
	case why != "":
		return apierrors.NewForbidden(resource, old.GetName(), errors.New(why))
	}
	return nil
}

// mayDelete refuses an owner from a person who may not delete the run: the garbage collector
// would delete it for that person.
func (c *runCheck) mayDelete(ctx context.Context, a admission.Attributes) error {
	decision, _, err := c.authorizer.Authorize(ctx, authorizer.AttributesRecord{
		User: a.GetUserInfo(), Verb: "delete", APIGroup: runResource.Group, APIVersion: runResource.Version,
		Resource: runResource.Resource, Name: a.GetName(), ResourceRequest: true,
	})
	switch {
	case decision == authorizer.DecisionAllow:
		return nil
	case err != nil:
		return apierrors.NewInternalError(fmt.Errorf("cannot check whether user %q may delete runs: %w", a.GetUserInfo().GetName(), err))
	}
	return admission.NewForbidden(a,
		errors.New("setting an owner on a run requires the RBAC verb \"delete\" on recoveryruns, which you do not have. Omit metadata.ownerReferences"))
}

// removes is true for a deletion, and for the update that takes the last finalizer off an
// object whose deletion was admitted earlier.
func removes(old, next metav1.Object) bool {
	return old != nil && (next == nil || old.GetDeletionTimestamp() != nil && len(next.GetFinalizers()) == 0)
}

// gainsOwner is true when next has an owner that old has not. Either may be nil.
func gainsOwner(old, next metav1.Object) bool {
	return next != nil && slices.ContainsFunc(next.GetOwnerReferences(), func(owner metav1.OwnerReference) bool {
		return old == nil || !slices.ContainsFunc(old.GetOwnerReferences(), func(had metav1.OwnerReference) bool {
			return had.UID == owner.UID && had.Name == owner.Name && had.Kind == owner.Kind && had.APIVersion == owner.APIVersion
		})
	})
}

// keepsRun says why a run is not deleted, or is empty.
func (c *runCheck) keepsRun(ctx context.Context, object runtime.Object) (string, error) {
	run, err := typedObject[v1alpha1.RecoveryRun](object)
	if err != nil {
		return "", err
	}
	if begun, err := c.begun(ctx, run); err != nil || begun {
		return leftHalfWay(run), err
	}
	if run.Spec.Parent == "" {
		return "", nil
	}
	parent, err := c.runs.Named(ctx, run.Spec.Parent)
	if err != nil || parent == nil || parent.Status.Phase.Finished() || run.Spec.ParentUID != "" && run.Spec.ParentUID != parent.UID {
		return "", err
	}
	return fmt.Sprintf("run %s cannot be deleted, because it is a part of run %s, which has not ended. To see the progress: tripodctl run %[2]s",
		run.Name, parent.Name), nil
}

// keepsApplication says why an application is not deleted, or is empty.
func (c *runCheck) keepsApplication(ctx context.Context, app v1alpha1.ApplicationReference) (string, error) {
	unfinished, err := c.runs.Unfinished(ctx)
	for _, run := range unfinished {
		if run.Spec.Application != app {
			continue
		}
		if changed, err := c.runs.Changed(ctx, run); err != nil || changed {
			return leftHalfWay(run), err
		}
	}
	return "", err
}

// keepsKind says why a CRD is not deleted, or is empty. Upstream deletes the objects of a
// deleted CRD below admission.
func (c *runCheck) keepsKind(ctx context.Context, crd string) (string, error) {
	if crd != runResource.GroupResource().String() && crd != applicationResource.String() && crd != keySpaceResource.GroupResource().String() {
		return "", nil
	}
	unfinished, err := c.runs.Unfinished(ctx)
	for _, run := range unfinished {
		if begun, err := c.begun(ctx, run); err != nil || begun {
			return leftHalfWay(run), err
		}
	}
	return "", err
}

// begun is true for a run that is under way by its journal, or by a Dataset.
func (c *runCheck) begun(ctx context.Context, run *v1alpha1.RecoveryRun) (bool, error) {
	if run.Status.Phase.Finished() || run.UnderWay() {
		return run.UnderWay(), nil
	}
	return c.runs.Changed(ctx, run)
}

func leftHalfWay(run *v1alpha1.RecoveryRun) string {
	return fmt.Sprintf(
		"run %s is in progress, and deleting it would leave its work unfinished. Wait for the run to end, or abort it. "+
			"To see its progress: tripodctl run %[1]s",
		run.Name)
}
