package controller

import (
	"cmp"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// An object without a namespace can be placed from several namespaces, as a CRD that two releases
// have. Those placements do not compete: a cluster keeps the object while any of them wants it there.

// homesLocked are the namespaces that have to hear of an object.
func (t *term) homesLocked(id delta.ID) []string {
	if t.namespaces[id.Namespace] != nil {
		return []string{id.Namespace}
	}
	if id.Namespace == "" {
		return t.reaching.UnsortedList()
	}
	return nil
}

// reach has the namespace hear of objects without one from now on, if id is such an object.
func (n *namespace) reach(id delta.ID) {
	if id.Namespace == "" {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.reaching.Insert(n.name)
	}
}

// homeOf is the namespace that tends a tombstone.
func homeOf(t *v1alpha1.Tombstone) string {
	ordered, _, _ := strings.Cut(t.Spec.Placement, "/")
	return cmp.Or(t.Spec.Object.Namespace, ordered, v1alpha1.NamespaceSystem)
}

// elsewhere are the decisions of other namespaces that put an object into a cluster.
func (n *namespace) elsewhere(id delta.ID, cluster string) []catalog.Entry {
	if id.Namespace != "" {
		return nil
	}
	return slices.DeleteFunc(n.catalog.About(id).Entries, func(e catalog.Entry) bool {
		_, has := v1alpha1.ShareOf(e.Placement.Status.Decisions, cluster)
		return !has || e.Placement.Namespace == n.name
	})
}

// wantedElsewhere is true when one of those decisions is going to stand.
func (n *namespace) wantedElsewhere(o *dropped, cluster string) bool {
	return slices.ContainsFunc(n.elsewhere(catalog.IDOf(o.Object), cluster), func(e catalog.Entry) bool { return matches(e.Placement, o.template) })
}
