package controller

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// news is what has happened to a namespace since its last step. Placements are read at each step.
type news struct {
	// templates have changed.
	templates sets.Set[delta.ID]
	// lastWords are the marks of deleted templates, by their UID.
	lastWords map[types.UID]v1alpha1.Retention
	// tombstones are their events, in order.
	tombstones []catalog.Event
	// reported are the clusters with another outcome, by object.
	reported map[delta.ID]sets.Set[string]
	// kinds are served now, or no longer.
	kinds sets.Set[schema.GroupVersionKind]
	// Changed have: a cluster, its free capacity alone, the namespace's labels.
	clusters, capacity, labels bool
	// firstReport is true when a cluster has reported for the first time.
	firstReport bool
}

// hearAll takes in what the catalog had before the term.
func (t *term) hearAll() {
	for _, cluster := range t.catalog.Clusters() {
		t.hear(catalog.Event{Object: cluster})
	}
	for _, tombstone := range t.catalog.Tombstones() {
		t.hear(catalog.Event{Object: tombstone})
	}
	for _, p := range t.catalog.Placements() {
		t.hear(catalog.Event{Object: p})
	}
}

// hear brings an event to the namespaces that it concerns.
func (t *term) hear(e catalog.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if object, ok := e.Object.(metav1.Object); ok {
		t.clock = max(t.clock, catalog.Revision(object))
	}
	switch o := e.Object.(type) {
	case *v1alpha1.Placement:
		t.newsLocked(o.Namespace)
	case *v1alpha1.Tombstone:
		for name := range sets.New(t.homesLocked(catalog.IDOf(o.Spec.Object))...).Insert(homeOf(o)) {
			heard := t.newsLocked(name)
			heard.tombstones = append(heard.tombstones, e)
		}
	case *unstructured.Unstructured:
		for _, name := range t.homesLocked(e.Touched[0]) {
			heard := t.newsLocked(name)
			if heard.templates.Insert(e.Touched[0]); e.Deleted {
				heard.lastWords[o.GetUID()] = markOf(o)
			}
		}
	case *corev1.Namespace:
		if t.namespaces[o.Name] != nil {
			t.newsLocked(o.Name).labels = true
		}
	case *v1alpha1.Cluster:
		t.hearClusterLocked(o.Name)
	case schema.GroupVersionKind:
		t.tellAllLocked(func(heard *news) { heard.kinds.Insert(o) })
	}
}

// hearClusterLocked passes over what changes all the time and decides nothing, such as when the
// cluster was last heard.
func (t *term) hearClusterLocked(name string) {
	var before, now placement.Cluster
	t.clusters = slices.Clone(t.clusters)
	i, known := findCluster(t.clusters, name)
	if known {
		before = t.clusters[i]
		t.clusters = slices.Delete(t.clusters, i, i+1)
	}
	if cluster := t.catalog.Cluster(name); cluster != nil {
		now = placement.ClusterFrom(cluster)
		t.clusters = slices.Insert(t.clusters, i, now)
	}
	switch {
	case !sameButCapacity(before, now):
		t.tellAllLocked(func(heard *news) { heard.clusters = true })
	case !ptr.Equal(before.Free, now.Free):
		t.tellAllLocked(func(heard *news) { heard.capacity = true })
	}
}

func sameButCapacity(a, b placement.Cluster) bool {
	a.Free, b.Free = nil, nil
	return equality.Semantic.DeepEqual(a, b)
}

// hearReport takes the objects of which a cluster has reported otherwise than before.
func (t *term) hearReport(cluster string, ids []delta.ID, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		if id == burialID(id.Name) {
			if tombstone := t.catalog.Tombstone(id.Name); tombstone != nil {
				id = catalog.IDOf(tombstone.Spec.Object)
			}
		}
		for _, name := range t.homesLocked(id) {
			reported := t.newsLocked(name).reported
			if reported[id] == nil {
				reported[id] = sets.New[string]()
			}
			reported[id].Insert(cluster)
		}
	}
	if first {
		t.tellAllLocked(func(heard *news) { heard.firstReport = true })
	}
}

func (t *term) tellAllLocked(tell func(*news)) {
	for name := range t.namespaces {
		tell(t.newsLocked(name))
	}
}

// newsLocked asks for a step of a namespace, and returns the news of that step.
func (t *term) newsLocked(name string) *news {
	n := t.namespaces[name]
	if n == nil {
		n = newNamespace(t, name)
		t.namespaces[name] = n
	}
	if n.news == nil {
		n.news = &news{
			templates: sets.New[delta.ID](), lastWords: map[types.UID]v1alpha1.Retention{},
			reported: map[delta.ID]sets.Set[string]{}, kinds: sets.New[schema.GroupVersionKind](),
		}
		t.queue.AddAfter(name, gather)
	}
	return n.news
}
