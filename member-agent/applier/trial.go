package applier

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/syncer/differ"
)

// trial is what the adoption of an object would change, as the end of a sentence. The
// API server is asked, once for each version of the object and of the order; it changes
// nothing.
func (a *Applier) trial(ctx context.Context, id identity, o order, wanted, live *unstructured.Unstructured) string {
	a.mu.Lock()
	last := a.outcomes[id]
	a.mu.Unlock()
	if change := last.object.GetChange(); change != "" && last.object.GetRevision() == o.seen.Revision &&
		last.object.GetVersion() == o.version && last.version == live.GetResourceVersion() {
		return change
	}
	adopted, err := a.cluster.apply(ctx, wanted, true)
	if err != nil {
		return "would fail: " + err.Error()
	}
	return changeOf(live, adopted)
}

// changeOf names the fields that differ, without their values, which may be secret.
func changeOf(before, after *unstructured.Unstructured) string {
	const most = 5
	var paths []string
	for _, part := range slices.Sorted(maps.Keys(after.Object)) {
		if part != "metadata" && part != "status" {
			paths = append(paths, differ.Paths(part, before.Object[part], after.Object[part])...)
		}
	}
	switch {
	case len(paths) == 0:
		return "changes only its labels and annotations"
	case len(paths) > most:
		return fmt.Sprintf("changes %s and %d more fields", strings.Join(paths[:most], ", "), len(paths)-most)
	}
	return "changes " + strings.Join(paths, ", ")
}
