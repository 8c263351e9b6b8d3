package view

import (
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/syncer"
)

// NamespaceLabels are those of a cluster's namespace, as last heard; false if the view has no
// such namespace.
func (v *View) NamespaceLabels(cluster, name string) (map[string]string, bool) {
	c := v.namespaces()
	if c == nil {
		return nil, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.shards[cluster]; s != nil {
		if o, ok := s.tree.Get(&object{key: syncer.Key{Name: name}}); ok {
			return maps.Collect(o.labels().all()), true
		}
	}
	return nil, false
}

// namespaces is nil until a cluster has shown its own.
func (v *View) namespaces() *collection {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.collections[schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}]
}

// namespacesOf names the namespaces that a cluster has now.
func (v *View) namespacesOf(cluster string) (names []string) {
	if c := v.namespaces(); c != nil {
		c.snapshot(func(name string) bool { return name == cluster }).walk(place{}, "", func(o *object) bool {
			names = append(names, o.key.Name)
			return true
		})
	}
	return names
}

// sameNamespaceSince reports whether a cluster's namespace is known to have been the same object,
// lent to the same namespace of the hub, from a moment on.
func (v *View) sameNamespaceSince(cluster, name string, moment time.Time) bool {
	c := v.namespaces()
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.shards[cluster]
	if s == nil || s.horizon > moment.UnixNano() {
		return false
	}
	return !relent(s.past[upTo(s.past, moment.UnixNano()):], cluster, name)
}

// sameNamespaceAfter is sameNamespaceSince for a resourceVersion.
func (v *View) sameNamespaceAfter(cluster, name string, version uint64) bool {
	c := v.namespaces()
	if c == nil {
		return false
	}
	events, _, _, known := c.since(version)
	return known && !relent(events, cluster, name)
}

// relent reports whether some events of namespaces have made, deleted or lent one anew.
func relent(events []event, cluster, name string) bool {
	lending := func(o *object) string {
		uid, _ := o.sourceParts()
		to, _ := o.labels().lookup(v1alpha1.LabelHubNamespace)
		return uid + " " + to
	}
	return slices.ContainsFunc(events, func(e event) bool {
		o := e.object()
		return o.key.Name == name && o.cluster == cluster && (e.before == nil || e.after == nil || lending(e.before) != lending(e.after))
	})
}
