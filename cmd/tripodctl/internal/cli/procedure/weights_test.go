package procedure

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestRemovingAnEndpointKeepsAWeightOfZero(t *testing.T) {
	g := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "a", Weight: 5}, {Cluster: "b"}}}}
	patch := explicitWeights{client.MergeFrom(g.DeepCopy())}
	g.Spec.Endpoints = g.Spec.Endpoints[1:]
	if data, err := patch.Data(g); err != nil || string(data) != `{"spec":{"endpoints":[{"address":"","cluster":"b","weight":0}]}}` {
		t.Errorf("got %s, %v", data, err)
	}
}
