// Package traffic sends each agent the routes of its cluster, and collects the agents' reports. Every hub
// member does so from its own copy of the store, so delivery does not depend on the leader.
package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Config of a Feed. All fields are required.
type Config struct {
	// Source lists and watches a kind. Only Run calls it, because it blocks until the hub's store is running.
	Source      func(kind client.Object) (cache.ListerWatcher, error)
	Incarnation func() uint64
	// NamespaceUID returns the UID of a namespace of the hub, or "" if there is none.
	NamespaceUID func(ctx context.Context, name string) (types.UID, error)
	// Reported is called with the NAMESPACE/NAME of a GlobalService that has a new report. It must not block.
	Reported func(service string)
}

// Feed is safe for concurrent use.
type Feed struct {
	config Config

	mu sync.Mutex
	// routes is the exact state at revision, which is 0 until the first list.
	revision int64
	routes   map[string]*route
	// streams are keyed by cluster, oldest first.
	streams map[string][]*stream
}

// route is immutable.
type route struct {
	namespace string
	revision  int64
	clusters  []string
	encoded   []byte
}

// New returns a Feed that sends nothing until it is run.
func New(config Config) *Feed { return &Feed{config: config, streams: map[string][]*stream{}} }

// Run watches the GlobalServices until ctx ends. It uses a reflector, because an informer does not tell
// which revision its cache has reached.
func (f *Feed) Run(ctx context.Context) error {
	services, err := f.config.Source(&v1alpha1.GlobalService{})
	if err != nil {
		return fmt.Errorf("cannot watch the GlobalServices: %w", err)
	}
	cache.NewNamedReflector("routes", services, &v1alpha1.GlobalService{}, reflectorStore{f}, 0).RunWithContext(ctx)
	return ctx.Err()
}

// reflectorStore implements cache.ReflectorStore.
type reflectorStore struct{ *Feed }

func (s reflectorStore) Add(object any) error    { return s.change(object, false) }
func (s reflectorStore) Update(object any) error { return s.change(object, false) }
func (s reflectorStore) Delete(object any) error { return s.change(object, true) }
func (reflectorStore) Resync() error             { return nil }

func (s reflectorStore) change(object any, deleted bool) error {
	key, next, err := newRoute(object.(*v1alpha1.GlobalService))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	affected := next.clusters
	if old := s.routes[key]; old != nil {
		affected = slices.Concat(affected, old.clusters)
	}
	if s.revision, s.routes[key] = next.revision, next; deleted {
		delete(s.routes, key)
	}
	for _, cluster := range affected {
		for _, stream := range s.streams[cluster] {
			stream.dirty.Add(key)
		}
	}
	return nil
}

func (s reflectorStore) Replace(objects []any, resourceVersion string) error {
	revision, err := strconv.ParseInt(resourceVersion, 10, 64)
	if err != nil {
		return fmt.Errorf("cannot parse the resource version of the GlobalServices: %w", err)
	}
	routes := map[string]*route{}
	for _, object := range objects {
		key, r, err := newRoute(object.(*v1alpha1.GlobalService))
		if err != nil {
			return err
		}
		routes[key] = r
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revision, s.routes = revision, routes
	for _, stream := range slices.Concat(slices.Collect(maps.Values(s.streams))...) {
		stream.synced = false
		stream.dirty.Add()
	}
	return nil
}

func newRoute(g *v1alpha1.GlobalService) (key string, r *route, err error) {
	r = &route{namespace: g.Namespace, clusters: g.RoutedClusters()}
	if r.revision, err = strconv.ParseInt(g.ResourceVersion, 10, 64); err == nil && len(r.clusters) > 0 {
		r.encoded, err = json.Marshal(forAgents(g))
	}
	return g.Namespace + "/" + g.Name, r, err
}

// forAgents keeps only what routing depends on, so that an agent's proof causes no work in other clusters.
func forAgents(g *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	st := g.Status
	out := &v1alpha1.GlobalService{
		ObjectMeta: metav1.ObjectMeta{Namespace: g.Namespace, Name: g.Name, UID: g.UID, Generation: g.Generation},
		Spec:       g.Spec,
		Status: v1alpha1.GlobalServiceStatus{Active: st.Active, Silent: st.Silent, Epoch: st.Epoch, Suspended: st.Suspended,
			PoolerPause: st.PoolerPause, Keys: st.Keys},
	}
	for _, site := range st.Sites {
		// The loss of a center must not make agents store every route again while a failover waits for their API server.
		site.Lost = false
		out.Status.Sites = append(out.Status.Sites, site)
	}
	for _, c := range st.Clusters {
		out.Status.Clusters = append(out.Status.Clusters, v1alpha1.ClusterRoute{Cluster: c.Cluster, Addresses: c.Addresses, BackendReady: c.BackendReady})
	}
	return out
}
