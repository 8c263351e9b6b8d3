package traffic

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// version orders the states of the hub.
type version struct {
	Incarnation uint64 `json:"incarnation"`
	Revision    int64  `json:"revision"`
}

func (v version) before(other version) bool {
	return cmp.Or(cmp.Compare(v.Incarnation, other.Incarnation), cmp.Compare(v.Revision, other.Revision)) < 0
}

// route is an immutable state of one GlobalService. Its JSON form is persisted.
type route struct {
	Version      version         `json:"version"`
	NamespaceUID types.UID       `json:"namespaceUID"`
	Service      json.RawMessage `json:"service"`

	service *v1alpha1.GlobalService
}

func (r *route) decode() error {
	r.service = &v1alpha1.GlobalService{}
	return json.Unmarshal(r.Service, r.service)
}

func (r *route) key() string { return r.service.Namespace + "/" + r.service.Name }

// equivalent ignores the revision, which also increases with every report of an agent.
func (r *route) equivalent(other *route) bool {
	return other != nil && r.Version.Incarnation == other.Version.Incarnation && r.NamespaceUID == other.NamespaceUID && bytes.Equal(r.Service, other.Service)
}

// batch holds all changes that one hub member has seen since its previous batch.
type batch struct {
	version  version
	snapshot bool
	// routes has nil for a route that was removed.
	routes map[string]*route
}

// table merges the streams of all hub members into the newest state. It is safe for concurrent use.
type table struct {
	mu sync.Mutex
	// version is that of the newest batch. Every stream starts with a snapshot and omits no change, so an
	// older batch has nothing to add, and a newer one has everything that the table lacks.
	version version
	routes  map[string]*route
}

// merge returns the keys of the routes that have changed.
func (t *table) merge(b batch) (changed []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b.version.before(t.version) {
		return nil
	}
	t.version = b.version
	keys := slices.Collect(maps.Keys(b.routes))
	if b.snapshot {
		keys = slices.AppendSeq(keys, maps.Keys(t.routes))
	}
	for _, key := range keys {
		// A route that was loaded after a restart can be newer than the batch.
		switch old, next := t.routes[key], b.routes[key]; {
		case next != nil && (old == nil || !next.Version.before(old.Version)):
			t.routes[key] = next
			if !next.equivalent(old) {
				changed = append(changed, key)
			}
		// Absence proves a deletion only within one incarnation: a restored hub may never have known the route.
		case next == nil && old != nil && old.Version.Incarnation == b.version.Incarnation && old.Version.before(b.version):
			delete(t.routes, key)
			changed = append(changed, key)
		}
	}
	return changed
}

func (t *table) get(key string) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.routes[key]
}

func (t *table) keys() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.routes))
}
