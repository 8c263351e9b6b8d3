package controller

import (
	"cmp"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// Several namespaces can place the same cluster-scoped object, such as a CRD that two releases contain.
// Those placements do not compete: a cluster keeps the object while any of them wants it there.

// namespacesOfLocked returns the namespaces that must be notified of an object.
func (t *term) namespacesOfLocked(id delta.ID) []string {
	if t.namespaces[id.Namespace] != nil {
		return []string{id.Namespace}
	}
	if id.Namespace == "" {
		return t.clusterScoped.UnsortedList()
	}
	return nil
}

// subscribeClusterScoped subscribes the namespace to cluster-scoped objects, if id is one.
func (n *scope) subscribeClusterScoped(id delta.ID) {
	if id.Namespace == "" {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.clusterScoped.Insert(n.name)
	}
}

// namespaceOf returns the namespace that manages a tombstone.
func namespaceOf(t *v1alpha1.Tombstone) string {
	ordered, _, _ := strings.Cut(t.Spec.Placement, "/")
	return cmp.Or(t.Spec.Object.Namespace, ordered, v1alpha1.NamespaceSystem)
}

// otherDecisions returns the decisions of other namespaces that place an object in a cluster.
func (n *scope) otherDecisions(id delta.ID, cluster string) []catalog.Entry {
	if id.Namespace != "" {
		return nil
	}
	return slices.DeleteFunc(n.catalog.About(id).Entries, func(e catalog.Entry) bool {
		_, has := v1alpha1.ShareOf(e.Placement.Status.Decisions, cluster)
		return !has || e.Placement.Namespace == n.name
	})
}

// wantedElsewhere reports whether one of those decisions will remain.
func (n *scope) wantedElsewhere(o *dropped, cluster string) bool {
	return slices.ContainsFunc(n.otherDecisions(catalog.IDOf(o.Object), cluster), func(e catalog.Entry) bool { return matches(e.Placement, o.template) })
}
