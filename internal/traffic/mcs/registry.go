package mcs

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/internal/traffic/mcs/plan"
)

// subscriber is called with the registry's lock held, and must not block.
type subscriber interface {
	exportChanged(service cache.ObjectName)
	stateChanged(cluster string)
}

// registry has the exports of the Synced clusters. It is all that the clusters' syncers share, and is safe for concurrent use.
type registry struct {
	mu sync.Mutex
	// states is replaced on each change, because plans keep it.
	states      map[string]plan.State
	exports     map[cache.ObjectName]map[string]plan.Export
	subscribers map[subscriber]struct{}
}

func newRegistry() *registry {
	return &registry{states: map[string]plan.State{}, exports: map[cache.ObjectName]map[string]plan.Export{}, subscribers: map[subscriber]struct{}{}}
}

func (r *registry) subscribe(s subscriber) (unsubscribe func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.subscribers[s] = struct{}{}
	for service := range r.exports {
		s.exportChanged(service)
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.subscribers, s)
	}
}

// setState changes a cluster's state and replaces its exports in one step, so that no plan sees a
// Synced cluster with only some of its exports. It does nothing if the cluster has that state.
func (r *registry) setState(cluster string, state plan.State, exports map[cache.ObjectName]*plan.Export) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.states[cluster] == state {
		return
	}
	r.states = maps.Clone(r.states)
	if r.states[cluster] = state; state == plan.Absent {
		delete(r.states, cluster)
	}
	for service := range r.exports {
		r.publishLocked(cluster, service, nil)
	}
	for service, export := range exports {
		r.publishLocked(cluster, service, export)
	}
	for s := range r.subscribers {
		s.stateChanged(cluster)
	}
}

// publish sets an export of a Synced cluster. A nil export withdraws it.
func (r *registry) publish(cluster string, service cache.ObjectName, export *plan.Export) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.publishLocked(cluster, service, export)
}

func (r *registry) publishLocked(cluster string, service cache.ObjectName, export *plan.Export) {
	switch previous, existed := r.exports[service][cluster]; {
	case export == nil && !existed, reflect.DeepEqual(export, &previous):
		return
	case export == nil:
		if delete(r.exports[service], cluster); len(r.exports[service]) == 0 {
			delete(r.exports, service)
		}
	case r.exports[service] == nil:
		r.exports[service] = map[string]plan.Export{cluster: *export}
	default:
		r.exports[service][cluster] = *export
	}
	for s := range r.subscribers {
		s.exportChanged(service)
	}
}

func (r *registry) fleet(service cache.ObjectName) plan.Fleet {
	r.mu.Lock()
	defer r.mu.Unlock()
	return plan.Fleet{States: r.states, Exports: slices.Collect(maps.Values(r.exports[service]))}
}

func (r *registry) servicesIn(namespace string) (services []cache.ObjectName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for service := range r.exports {
		if service.Namespace == namespace {
			services = append(services, service)
		}
	}
	return services
}
