package reconcile

import (
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// dependency identifies one object by its name, or several by a Selector.
type dependency struct {
	kind            schema.GroupVersionKind
	namespace, name string
}

// dependencies records what the last pass of each route has read.
type dependencies struct {
	mu      sync.Mutex
	readers map[dependency]map[string]bool
	read    map[string][]dependency
}

func newDependencies() *dependencies {
	return &dependencies{readers: map[dependency]map[string]bool{}, read: map[string][]dependency{}}
}

// add must precede the read, so that no change falls between the two.
func (d *dependencies) add(route string, on dependency) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.readers[on] == nil {
		d.readers[on] = map[string]bool{}
	}
	d.readers[on][route] = true
	d.read[route] = append(d.read[route], on)
}

func (d *dependencies) forget(route string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, on := range d.read[route] {
		if delete(d.readers[on], route); len(d.readers[on]) == 0 {
			delete(d.readers, on)
		}
	}
	delete(d.read, route)
}

func (d *dependencies) routes(on dependency) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.readers[on]))
}
