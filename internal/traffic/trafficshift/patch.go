package trafficshift

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// progressAnnotation on a GlobalService records the progress of a gradual weights hook, so that a retry can continue it.
const progressAnnotation = "tripod.dev/traffic-shift"

// Resume returns the unfinished shift with an ID. It returns nil if there is none, or if the weights were edited since.
func Resume(g *v1alpha1.GlobalService, id string) *Shift {
	s, n := &Shift{service: g}, len(g.Spec.Endpoints)
	if json.Unmarshal([]byte(g.Annotations[progressAnnotation]), s) != nil || s.ID != id {
		return nil
	}
	if len(s.Original) != n || len(s.Final) != n || len(s.Counted) != n || s.Step < 1 || s.Step >= s.Steps || !s.isAt(g, s.Step) {
		return nil
	}
	return s
}

// isAt is true if g has the weights of a step, and the mode and endpoints that the shift was planned for.
func (s *Shift) isAt(g *v1alpha1.GlobalService, step int) bool {
	endpoints := slices.Clone(s.service.Spec.Endpoints)
	for i, weight := range s.weightsAt(step) {
		endpoints[i].Weight = weight
	}
	return g.UID == s.service.UID && g.Spec.Mode == s.service.Spec.Mode && slices.Equal(g.Spec.Endpoints, endpoints)
}

// patch writes a step, and conflicts if g is stale. An update would omit a weight of 0, which would then default to 1.
func (s *Shift) patch(g *v1alpha1.GlobalService, step int) (client.Patch, error) {
	var operations []map[string]any
	set := func(path string, value any) {
		operations = append(operations, map[string]any{"op": "add", "path": path, "value": value})
	}
	set("/metadata/resourceVersion", g.ResourceVersion)
	for i, weight := range s.weightsAt(step) {
		set(fmt.Sprintf("/spec/endpoints/%d/weight", i), weight)
	}
	annotations := map[string]string{}
	maps.Copy(annotations, g.Annotations)
	delete(annotations, progressAnnotation)
	if s.ID != "" && step < s.Steps {
		next := *s
		next.Step = step
		progress, err := json.Marshal(next)
		if err != nil {
			return nil, err
		}
		annotations[progressAnnotation] = string(progress)
	}
	if !maps.Equal(annotations, g.Annotations) {
		set("/metadata/annotations", annotations)
	}
	text, err := json.Marshal(operations)
	return client.RawPatch(types.JSONPatchType, text), err
}
