package catalog

import (
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
)

// Event says that something changed. The catalog has the change already, and may have later ones.
type Event struct {
	// Object is a template, a StoredRevision, an AdmittedRecord, a Namespace or an object of a watched Tripod kind as it is
	// now, or as it was last if Deleted; or the schema.GroupVersionKind of a kind of template that
	// is served now, or is not. Before is nil but for an update.
	Object, Before any
	Deleted        bool
	// Touched are the objects in clusters that Object names otherwise than Before.
	Touched []delta.ID

	// Deprecated: use the type of Object.
	Topic Topic
	// Deprecated: read Object.
	Kind, Namespace, Name string
}

func (c *Catalog) notify(informer cache.SharedIndexInformer) {
	_, _ = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { c.tell(Event{Object: obj}) },
		UpdateFunc: func(before, obj any) { c.tell(Event{Object: obj, Before: before}) },
		DeleteFunc: func(obj any) {
			if last, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = last.Obj
			}
			c.tell(Event{Object: obj, Deleted: true})
		},
	})
}

func (c *Catalog) tell(e Event) {
	if p, ok := e.Object.(*v1alpha1.Placement); ok {
		for _, selector := range p.Spec.Resources {
			c.want(schema.FromAPIVersionAndKind(selector.APIVersion, selector.Kind))
		}
	}
	if before, now := placedBy(e.Before), placedBy(e.Object); !slices.Equal(before, now) {
		for entry := range sets.New(before...).SymmetricDifference(sets.New(now...)) {
			c.want(entry.GroupVersionKind())
			e.Touched = append(e.Touched, IDOf(entry.TemplateReference))
		}
	}
	e.Touched = slices.Concat(e.Touched, namedBy(e.Object), namedBy(e.Before))
	c.emit(e)
}

func (c *Catalog) emit(event Event) {
	c.mu.Lock()
	handlers := make([]func(Event), 0, len(c.handlers))
	for _, h := range c.handlers {
		handlers = append(handlers, h)
	}
	c.mu.Unlock()
	event = event.withDeprecatedFields()
	for _, h := range handlers {
		h(event)
	}
}

// Subscribe calls handle for each change until stop is called. handle must not
// block. What is there already is not told: read it.
func (c *Catalog) Subscribe(handle func(Event)) (stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := c.next
	c.next++
	c.handlers[id] = handle
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.handlers, id)
	}
}
