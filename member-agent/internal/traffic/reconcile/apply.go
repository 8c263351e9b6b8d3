package reconcile

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// lastWrite identifies a manifest and the object that it produced.
type lastWrite struct {
	manifest        [sha256.Size]byte
	uid             types.UID
	resourceVersion string
	generation      int64
}

// intact ignores changes of the status where the kind has a generation.
func (w lastWrite) intact(live client.Object) bool {
	return w.uid == live.GetUID() && (w.resourceVersion == live.GetResourceVersion() || w.generation != 0 && w.generation == live.GetGeneration())
}

// Apply writes an object into the GlobalService's namespace with server-side apply, and replaces the argument
// with the stored object. It skips the write if nothing has changed, and refuses to overwrite an object that
// this route did not create.
func (p *Pass) Apply(ctx context.Context, object client.Object) error {
	kind, err := p.Cluster.Client.GroupVersionKindFor(object)
	if err != nil {
		return err
	}
	object.GetObjectKind().SetGroupVersionKind(kind)
	object.SetNamespace(p.Service.Namespace)
	object.SetLabels(labels.Merge(object.GetLabels(),
		labels.Set{v1alpha1.LabelGlobalService: p.Service.Name, v1alpha1.LabelTrafficDriver: p.Service.ClusterDriver()}))
	manifest, err := json.Marshal(object)
	if err != nil {
		return err
	}
	id, digest, live := dependency{kind, object.GetNamespace(), object.GetName()}, sha256.Sum256(manifest), p.Cluster.empty(kind)
	p.kept[id] = true
	if err = p.Get(ctx, id.namespace, id.name, live); apierrors.IsNotFound(err) {
		err = p.Cluster.Client.Get(ctx, client.ObjectKeyFromObject(object), live)
	}
	switch last := p.written[id]; {
	case apierrors.IsNotFound(err):
	case err != nil:
		return err
	case !p.Created(live):
		return Failed("NameTaken", "%s %s/%s already exists and does not belong to this GlobalService. "+
			"Rename or delete that object", kind.Kind, id.namespace, id.name)
	case last.manifest == digest && last.intact(live):
		reflect.ValueOf(object).Elem().Set(reflect.ValueOf(live).Elem())
		return nil
	}
	delete(p.written, id) // A write that reports an error may still have happened.
	if err := p.Cluster.Client.Patch(ctx, object, client.RawPatch(types.ApplyPatchType, manifest), client.ForceOwnership); err != nil {
		return fmt.Errorf("cannot apply %s %s/%s: %w", kind.Kind, id.namespace, id.name, err)
	}
	p.written[id] = lastWrite{digest, object.GetUID(), object.GetResourceVersion(), object.GetGeneration()}
	return nil
}

// Created reports whether Apply has created an object for this route. Kubernetes copies a Service's labels to
// the EndpointSlices that it derives, so an object with an owner never counts.
func (p *Pass) Created(object client.Object) bool {
	has := object.GetLabels()
	return has[v1alpha1.LabelGlobalService] == p.Service.Name && has[v1alpha1.LabelTrafficDriver] != "" && len(object.GetOwnerReferences()) == 0
}

// Prune deletes the objects that the route's driver has created, but has not applied in this pass. It takes the
// kinds of the examples in order, and skips a kind that the cluster does not serve.
func (p *Pass) Prune(ctx context.Context, examples ...client.Object) error {
	for _, example := range examples {
		kind, err := p.Cluster.watch(ctx, example)
		if meta.IsNoMatchError(err) {
			continue
		}
		if err != nil {
			return err
		}
		existing, err := List(ctx, p, example, p.Service.Namespace, OfRoute(p.Service.Name))
		if err != nil {
			return err
		}
		created := map[dependency]types.UID{}
		for id, write := range p.written { // The cache may not have the latest writes yet.
			if id.kind == kind {
				created[id] = write.uid
			}
		}
		for _, object := range existing {
			if p.Created(object) && object.GetLabels()[v1alpha1.LabelTrafficDriver] == p.Service.ClusterDriver() {
				created[dependency{kind, object.GetNamespace(), object.GetName()}] = object.GetUID()
			}
		}
		for id, uid := range created {
			if err := p.deleteUnlessKept(ctx, id, uid); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Pass) deleteUnlessKept(ctx context.Context, id dependency, uid types.UID) error {
	if p.kept[id] {
		return nil
	}
	object := p.Cluster.empty(id.kind)
	err := p.Cluster.Client.Get(ctx, client.ObjectKey{Namespace: id.namespace, Name: id.name}, object)
	if err == nil && object.GetUID() == uid && p.Created(object) { // A person may have removed the labels to keep the object.
		err = p.Cluster.Client.Delete(ctx, object, client.Preconditions{UID: &uid})
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot delete %s %s/%s: %w", id.kind.Kind, id.namespace, id.name, err)
	}
	delete(p.written, id)
	return nil
}
