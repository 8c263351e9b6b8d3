package procedure

import (
	"encoding/json"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// explicitWeights wraps a merge patch, which replaces a GlobalService's endpoints as a whole. The Go type omits
// a weight of 0, and the API server would default it to 1.
type explicitWeights struct{ client.Patch }

// Data implements client.Patch.
func (p explicitWeights) Data(object client.Object) ([]byte, error) {
	data, err := p.Patch.Data(object)
	g, ok := object.(*v1alpha1.GlobalService)
	if err != nil || !ok {
		return data, err
	}
	var patch map[string]any
	if err := json.Unmarshal(data, &patch); err != nil {
		return nil, err
	}
	field, _, _ := unstructured.NestedFieldNoCopy(patch, "spec", "endpoints")
	endpoints, _ := field.([]any)
	for i, endpoint := range endpoints {
		endpoint.(map[string]any)["weight"] = g.Spec.Endpoints[i].Weight
	}
	return json.Marshal(patch)
}
