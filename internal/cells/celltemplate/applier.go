package celltemplate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/celltemplate/authors"
	"tripod.dev/tripod/internal/cells/celltemplate/render"
)

const (
	fieldManager = "tripod-cell-template"
	// annotationHash identifies the manifest that was last applied. An object is not written again until its manifest
	// changes, so the hub does not revert an edit that an operator has made during an incident.
	annotationHash = "tripod.dev/cell-template-hash"
	// absentVersion is a resource version that no object has. An apply with it can create an object, but not update one.
	absentVersion = "1"
)

// appliedLast follow all other kinds, so that the admission of a Placement sees the workloads that it selects. A Dataset
// precedes its Placement, so that an edit that drops the primary's cluster is rejected before it stops the database.
var appliedLast = []string{"Dataset", "Placement", "GlobalService", "Application", "BackupPolicy"}

// applier writes the objects of one KeySpace during one reconciliation.
type applier struct {
	keySpace *v1alpha1.KeySpace
	reader   client.Client
	authors  []author
	stored   map[schema.GroupVersionKind][]metav1.PartialObjectMetadata
}

type author struct {
	name   string
	client client.Client
}

func (c *controller) newApplier(ctx context.Context, k *v1alpha1.KeySpace) (*applier, error) {
	key, err := authors.LoadKey(ctx, c.core)
	if err != nil {
		return nil, err
	}
	a := &applier{keySpace: k, reader: c.reader, stored: map[schema.GroupVersionKind][]metav1.PartialObjectMetadata{}}
	config := rest.CopyConfig(c.RESTConfig)
	config.WarningHandler = rest.NoWarnings{}
	for _, user := range key.Authors(k) {
		impersonating := &http.Client{Transport: transport.NewImpersonatingRoundTripper(transport.ImpersonationConfig(user), c.httpClient.Transport)}
		api, err := client.New(config, client.Options{HTTPClient: impersonating, Mapper: c.reader.RESTMapper()})
		if err != nil {
			return nil, fmt.Errorf("cannot create a client for user %q: %w", user.UserName, err)
		}
		a.authors = append(a.authors, author{user.UserName, api})
	}
	if len(a.authors) == 0 {
		return nil, &templateError{reasonForbidden, "spec.template is not applied. The hub applies a template with its author's permissions, " +
			"and cannot verify who wrote this template. " + a.takeOverHint()}
	}
	return a, nil
}

func (a *applier) takeOverHint() string {
	return fmt.Sprintf("To apply the template with your own permissions, review it and run: kubectl -n %s annotate --overwrite keyspace %s %s=%s",
		a.keySpace.Namespace, a.keySpace.Name, authors.Annotation, authors.TakeOver)
}

// applyCell writes nothing if one of the cell's names is taken.
func (a *applier) applyCell(ctx context.Context, cell render.Cell) (changed bool, _ error) {
	var outdated []*unstructured.Unstructured
	for _, object := range cell.Objects {
		stored, findErr := a.find(ctx, object)
		manifest, encodeErr := object.MarshalJSON()
		if err := errors.Join(findErr, encodeErr); err != nil {
			return false, applyError(object, err)
		}
		hash := fmt.Sprintf("%.16x", sha256.Sum256(manifest))
		switch {
		case stored == nil:
			object.SetResourceVersion(absentVersion)
		case stored.Labels[v1alpha1.LabelKeySpace] != a.keySpace.Name || stored.Labels[v1alpha1.LabelCell] != cell.Name:
			return false, &templateError{reasonNameConflict, fmt.Sprintf("the template is not applied to cell %s, "+
				"because %s already exists and was not created for that cell. Rename the object in the template, "+
				"or set `origin: Existing` in spec.cells to manage the cell's objects yourself",
				cell.Name, render.IDOf(object))}
		case stored.Annotations[annotationHash] == hash:
			continue
		default:
			object.SetUID(stored.UID)
		}
		object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{annotationHash: hash}))
		outdated = append(outdated, object)
	}
	slices.SortStableFunc(outdated, func(x, y *unstructured.Unstructured) int {
		return slices.Index(appliedLast, x.GetKind()) - slices.Index(appliedLast, y.GetKind())
	})
	for _, object := range outdated {
		if err := a.apply(ctx, object); err != nil {
			return false, err
		}
	}
	return len(outdated) > 0, nil
}

// find returns the stored object's metadata, or nil. It lists each kind once.
func (a *applier) find(ctx context.Context, object *unstructured.Unstructured) (*metav1.PartialObjectMetadata, error) {
	kind := object.GroupVersionKind()
	if _, listed := a.stored[kind]; !listed {
		switch namespaced, err := a.reader.IsObjectNamespaced(object); {
		case err != nil:
			return nil, err
		case !namespaced:
			return nil, errors.New("the kind is cluster-scoped, and spec.template may contain only namespaced objects. Create the object separately")
		}
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if err := a.reader.List(ctx, list, client.InNamespace(a.keySpace.Namespace)); err != nil {
			return nil, err
		}
		a.stored[kind] = list.Items
	}
	if i := slices.IndexFunc(a.stored[kind], func(o metav1.PartialObjectMetadata) bool { return o.Name == object.GetName() }); i >= 0 {
		return &a.stored[kind][i], nil
	}
	return nil, nil
}

// apply writes an object as the latest author, after a dry run as each earlier one.
func (a *applier) apply(ctx context.Context, object *unstructured.Unstructured) error {
	for i, author := range a.authors {
		options := []client.ApplyOption{client.FieldOwner(fieldManager), client.ForceOwnership}
		if i < len(a.authors)-1 {
			options = append(options, client.DryRunAll)
		}
		switch err := author.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(object.DeepCopy()), options...); {
		case apierrors.IsForbidden(err):
			return &templateError{reasonForbidden, fmt.Sprintf("%s cannot be applied with the permissions of the template's "+
				"author %q (%v). %s",
				render.IDOf(object), author.name, err, a.takeOverHint())}
		case err != nil:
			return applyError(object, err)
		}
	}
	return nil
}

func applyError(object *unstructured.Unstructured, err error) error {
	return &templateError{reasonApplyFailed, fmt.Sprintf("%s of cell %s cannot be applied: %v",
		render.IDOf(object), object.GetLabels()[v1alpha1.LabelCell], err)}
}
