package reporter

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/pack"
	"tripod.dev/tripod/syncer/rawjson"
	"tripod.dev/tripod/syncer/view"
)

// item carries an object through a reflector. An item without a name is left out.
type item struct{ syncer.Object }

// GetObjectKind implements runtime.Object.
func (*item) GetObjectKind() schema.ObjectKind { return schema.EmptyObjectKind }

// DeepCopyObject implements runtime.Object; the body is never modified.
func (i *item) DeepCopyObject() runtime.Object { return &item{i.Object} }

// GetObjectMeta tells the reflector the version to resume a watch from.
func (i *item) GetObjectMeta() metav1.Object { return &metav1.ObjectMeta{ResourceVersion: i.Version} }

// cut makes an item of an API server's JSON, and keeps nothing of text's memory.
func cut(resource syncer.Resource, text []byte) (*item, error) {
	object, err := rawjson.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("cannot decode an object of %s: %w", resource.Resource, err)
	}
	// The items of a list have no kind, and Cut knows a Secret by its kind.
	object.Set("apiVersion", rawjson.Quote(resource.GroupVersion().String()))
	object.Set("kind", rawjson.Quote(resource.Kind))
	if !view.Cut(&object) {
		return &item{}, nil
	}
	metadata := object.Child("metadata")
	return &item{syncer.Object{
		Key:     syncer.Key{Namespace: metadata.Text("namespace"), Name: metadata.Text("name")},
		Version: metadata.Text("resourceVersion"),
		Body:    object.Encode(),
	}}, nil
}

// intake is the reflector's store: it hands items to the facts and to the ledger. The
// reflector makes one call at a time.
type intake struct {
	reporter *Reporter
	resource syncer.Resource
	packer   *pack.Packer
}

// countAndPack notes an object in the facts and returns it as the ledger holds it.
func (s *intake) countAndPack(object syncer.Object) syncer.Object {
	s.reporter.facts.note(s.resource, object.Key, object.Body)
	object.Size, object.Body = len(object.Body), s.packer.Pack(object.Body)
	return object
}

// Add implements cache.ReflectorStore.
func (s *intake) Add(obj any) error {
	object := obj.(*item).Object
	if object.Key.Name == "" {
		return nil
	}
	object = s.countAndPack(object)
	s.reporter.ledger.update(s.resource, func(j *syncer.Journal) bool { return j.Upsert(object) })
	s.announce()
	return nil
}

// Update implements cache.ReflectorStore.
func (s *intake) Update(obj any) error { return s.Add(obj) }

// Delete implements cache.ReflectorStore.
func (s *intake) Delete(obj any) error {
	key := obj.(*item).Key
	s.reporter.facts.forget(s.resource, key)
	s.reporter.ledger.update(s.resource, func(j *syncer.Journal) bool { return j.Delete(key) })
	s.announce()
	return nil
}

// Replace implements cache.ReflectorStore. The items were packed while they were read.
func (s *intake) Replace(list []any, _ string) error {
	objects := make([]syncer.Object, len(list))
	for i, obj := range list {
		objects[i] = obj.(*item).Object
	}
	s.reporter.facts.listed(s.resource, objects)
	s.reporter.ledger.replace(s.resource, objects)
	s.announce()
	return nil
}

// Resync implements cache.ReflectorStore.
func (s *intake) Resync() error { return nil }

var announcing = []schema.GroupResource{
	{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"},
	{Group: "apiregistration.k8s.io", Resource: "apiservices"},
}

func (s *intake) announce() {
	if !slices.Contains(announcing, s.resource.GroupVersionResource.GroupResource()) {
		return
	}
	select {
	case s.reporter.rediscover <- struct{}{}:
	default:
	}
}
