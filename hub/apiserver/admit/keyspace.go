package admit

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/direct"
	"tripod.dev/tripod/hub/internal/cellrules"
	"tripod.dev/tripod/internal/cells/celltemplate/authors"
)

var keySpaceResource = v1alpha1.GroupVersion.WithResource("keyspaces")

// keySpaceCheck records the authors of a KeySpace's template, and enforces package cellrules. It also applies to the
// hub's own client, which the garbage collector uses.
type keySpaceCheck struct {
	*admission.Handler
	runs *direct.StoredRuns
	hub  kubernetes.Interface
}

var (
	_ admission.MutationInterface            = (*keySpaceCheck)(nil)
	_ admission.ValidationInterface          = (*keySpaceCheck)(nil)
	_ initializer.WantsExternalKubeClientSet = (*keySpaceCheck)(nil)
)

func newKeySpaceCheck(runs *direct.StoredRuns) *keySpaceCheck {
	return &keySpaceCheck{Handler: admission.NewHandler(admission.Create, admission.Update, admission.Delete), runs: runs}
}

func (c *keySpaceCheck) SetExternalKubeClientSet(hub kubernetes.Interface) { c.hub = hub }

func (c *keySpaceCheck) ValidateInitialization() error {
	if c.hub == nil {
		return errors.New("the plugin has no API client. Report this as a bug")
	}
	return nil
}

// Admit overwrites whatever the client has written into the record of authors.
func (c *keySpaceCheck) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	object, ok := a.GetObject().(*unstructured.Unstructured)
	if !ok || a.GetSubresource() != "" || a.GetResource() != keySpaceResource {
		return nil
	}
	before, after, _ := versions[v1alpha1.KeySpace](a) // The schema rejects an undecodable object with a better message.
	if after == nil || after.Spec.Template == nil {
		unstructured.RemoveNestedField(object.Object, "metadata", "annotations", authors.Annotation)
		return nil
	}
	if after.Name == "" {
		return invalid(a, field.Required(field.NewPath("metadata", "name"), "a KeySpace with a template cannot use generateName"))
	}
	key, err := authors.LoadKey(ctx, c.hub.CoreV1())
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	after.Namespace = a.GetNamespace()
	who := a.GetUserInfo()
	record := key.Record(before, after, authors.User{UserName: who.GetName(), UID: who.GetUID(), Groups: who.GetGroups(), Extra: who.GetExtra()})
	object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{authors.Annotation: record}))
	return nil
}

// Validate implements admission.ValidationInterface.
func (c *keySpaceCheck) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	old, exists := a.GetOldObject().(metav1.Object)
	switch resource := a.GetResource(); {
	case a.GetSubresource() != "":
	case resource == keySpaceResource:
		return c.validateKeySpace(ctx, a)
	case resource == runResource && a.GetOperation() == admission.Create:
		return c.validateRun(ctx, a)
	case resource.GroupResource() == applicationResource && exists:
		return c.validateApplication(ctx, a)
	case resource == datasetResource && exists && a.GetOperation() == admission.Delete:
		return c.protect(ctx, a, func(n cellrules.Namespace) string { return n.WhyDatasetIsRequired(old.GetName()) })
	}
	return nil
}

func (c *keySpaceCheck) validateKeySpace(ctx context.Context, a admission.Attributes) error {
	before, after, err := versions[v1alpha1.KeySpace](a)
	switch {
	case err != nil:
		return err
	case after == nil:
		return c.protect(ctx, a, func(n cellrules.Namespace) string { return n.WhyBusy(before) })
	case before != nil && reflect.DeepEqual(before.Spec, after.Spec):
		return nil
	}
	n, err := c.read(ctx, a, a.GetNamespace())
	if err != nil {
		return err
	}
	return invalid(a, n.ValidateKeySpace(before, after)...)
}

func (c *keySpaceCheck) validateRun(ctx context.Context, a admission.Attributes) error {
	_, run, err := versions[v1alpha1.RecoveryRun](a)
	if err != nil || run.Spec.Slots == nil {
		return err
	}
	n, err := c.read(ctx, a, run.Spec.Application.Namespace)
	if err != nil {
		return err
	}
	problem := n.ValidateRun(&run.Spec)
	if problem == nil {
		return nil
	}
	// The slots of a repeated request have already moved, and its client expects AlreadyExists.
	if namesake, _ := c.runs.Named(ctx, run.Name); namesake != nil {
		return apierrors.NewAlreadyExists(runResource.GroupResource(), run.Name)
	}
	return invalid(a, problem)
}

func (c *keySpaceCheck) validateApplication(ctx context.Context, a admission.Attributes) error {
	before, after, err := versions[v1alpha1.Application](a)
	if err != nil || after != nil && slices.Equal(before.Spec.Datasets, after.Spec.Datasets) {
		return err
	}
	return c.protect(ctx, a, func(n cellrules.Namespace) string {
		if dataset := n.DatasetOf(before.Name); after != nil && (dataset == nil || slices.Contains(after.Spec.Datasets, dataset.Name)) {
			return ""
		}
		return n.WhyApplicationIsRequired(before.Name)
	})
}

// protect rejects a request for the reason that objection returns, unless the whole namespace is being deleted.
// databaseCheck admits that deletion only after every Dataset was retired.
func (c *keySpaceCheck) protect(ctx context.Context, a admission.Attributes, objection func(cellrules.Namespace) string) error {
	n, err := c.read(ctx, a, a.GetNamespace())
	if err != nil {
		return err
	}
	why := objection(n)
	if why == "" || isTerminating(ctx, c.hub, a.GetNamespace()) {
		return nil
	}
	return apierrors.NewForbidden(a.GetResource().GroupResource(), a.GetOldObject().(metav1.Object).GetName(), errors.New(why))
}

// read reads from the store. A namespace without KeySpaces costs the other kinds one empty list.
func (c *keySpaceCheck) read(ctx context.Context, a admission.Attributes, namespace string) (n cellrules.Namespace, _ error) {
	if len(validation.IsDNS1123Label(namespace)) > 0 {
		return n, nil
	}
	keySpaces, err := c.runs.Feeds.List(ctx, &v1alpha1.KeySpace{}, namespace)
	if err != nil {
		return n, apierrors.NewInternalError(fmt.Errorf("list the KeySpaces of namespace %s: %w", namespace, err))
	}
	if n.KeySpaces = keySpaces.(*v1alpha1.KeySpaceList).Items; len(n.KeySpaces) == 0 && a.GetResource() != keySpaceResource {
		return n, nil
	}
	apps, appsErr := c.runs.Feeds.List(ctx, &v1alpha1.Application{}, namespace)
	datasets, datasetsErr := c.runs.Feeds.List(ctx, &v1alpha1.Dataset{}, namespace)
	n.Runs, err = c.runs.Unfinished(ctx)
	if err := errors.Join(appsErr, datasetsErr, err); err != nil {
		return n, apierrors.NewInternalError(fmt.Errorf("read the cells of namespace %s: %w", namespace, err))
	}
	n.Applications, n.Datasets = apps.(*v1alpha1.ApplicationList).Items, datasets.(*v1alpha1.DatasetList).Items
	return n, nil
}

func invalid(a admission.Attributes, errs ...*field.Error) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(a.GetKind().GroupKind(), a.GetName(), errs)
}
